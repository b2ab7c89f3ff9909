import { expect, test } from "vitest";
import { createMemoryStore, createRuns, createSlot, type RunSummary, systemClock } from "#events";
import { createReservations } from "#events/runs/reservations.ts";

/** Runs of ten machines that finished one after the other, a minute apart, and what a reader of them reads. */
async function history(count: number) {
  const store = createMemoryStore({ clock: systemClock });
  const read: number[] = [];
  const runs = createRuns({
    ...store,
    log: {
      ...store.log,
      async read(...given) {
        const records = await store.log.read(...given);
        read.push(records.length);
        return records;
      },
      subjects: () => Promise.reject(new Error("all runs are searched")),
    },
  });
  const summary = (index: number): RunSummary => {
    const at = new Date(index * 60_000).toISOString();
    return {
      ...{ run: `run-${index}`, function: "power-cycle", key: `m${index % 10}`, subject: `power-cycle.run-${index}`, worker: "w" },
      ...{ event: { type: "power-cycle", id: String(index), source: "test" }, status: "finished", reason: "ok", obligations: [] },
      ...{ startedAt: at, updatedAt: at },
    };
  };
  for (let index = 0; index < count; index += 1) await runs.finish(summary(index));
  return { runs, store, summary, amount: () => read.reduce((sum, one) => sum + one, 0) };
}

test("the newest runs of a machine are found without reading the old ones", async () => {
  const { amount, runs } = await history(5000);
  const found: string[] = [];
  for await (const { run } of runs.newest("m3")) {
    if (found.push(run) === 3) break;
  }
  expect(found).toEqual(["run-4993", "run-4983", "run-4973"]);
  expect((await runs.since(4970 * 60_000, "m3")).map(({ run }) => run)).toEqual(found);
  expect(await runs.get("run-13", "m3")).toMatchObject({ run: "run-13" });
  expect(amount()).toBeLessThan(500);
});

test("all runs of a machine are found, each once, and runs that have not finished come first", async () => {
  const { runs } = await history(5000);
  const [last] = await runs.since(0, "m3");
  if (!last) throw new Error("there is no run");
  await runs.begin({ ...last, run: "under-way", status: "running" });
  const all = (await Array.fromAsync(runs.newest("m3"))).map(({ run }) => run);
  expect(all).toEqual(["under-way", ...Array.from({ length: 500 }, (_, index) => `run-${4993 - 10 * index}`)]);
  expect(await runs.unfinished("under-way")).toMatchObject({ status: "running" });
  expect(await runs.unfinished("run-13")).toBeUndefined();
});

test("a slot is taken from a finished run without a search among all runs", async () => {
  const { runs, store, summary } = await history(1);
  const slot = createSlot("etcd", { reservations: createReservations(store, 60_000), runs, now: () => 0 });
  await runs.begin({ ...summary(1), status: "running" });
  expect([await slot.take("run-0"), await slot.take("run-1"), await slot.take("run-2")]).toEqual([undefined, undefined, "run-1"]);
});

test("the open runs of a machine are found after the index was lost and written again", async () => {
  const { runs, store, summary } = await history(0);
  for (let index = 0; index < 20; index += 1) await runs.begin({ ...summary(index), status: "running" });
  expect(await runs.open("m1")).toHaveLength(2);
  Object.assign(store.kv, createMemoryStore({ clock: systemClock }).kv);
  await runs.begin({ ...summary(21), status: "running" });
  expect(await runs.open("m1")).toMatchObject([{ run: "run-21" }]);
});
