import { StatementSync } from "node:sqlite";
import { expect, onTestFinished, test, vi } from "vitest";
import { createEmbeddedStore, openEmbeddedReader } from "#adapters/embedded/mod.ts";
import { powerController } from "#adapters/power/watcher.ts";
import { openStore } from "#config/wire/stores.ts";
import { createWorker, runController } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { storeController } from "#functions/monitoring/host/store.ts";
import { newPlace } from "./place.ts";

/** An idle instance without machines, on a disk whose commits are counted and can fail. */
async function startIdle(path) {
  const clock = createFakeTime({ turns: 8 }).clock();
  const store = await openStore({ kind: "embedded", path }, "test", clock);
  const disk = { commits: 0, fails: false };
  const { run } = StatementSync.prototype;
  const spy = vi.spyOn(StatementSync.prototype, "run").mockImplementation(function (...given) {
    if (this.sourceSQL === "COMMIT" && disk.fails) throw Object.assign(new Error("disk I/O error"), { errcode: 10 });
    if (this.sourceSQL === "COMMIT") disk.commits += 1;
    return run.apply(this, given);
  });
  onTestFinished(async () => {
    spy.mockRestore();
    clock.kill();
    await store.close();
  });
  const worker = createWorker({ site: "test", store, clock, functions: [], ports: {}, guards: () => [] });
  await worker.start();
  await clock.sleep(10_000);
  return { clock, disk, store, runtime: worker.runtime };
}

test("a lease is renewed without a commit, and a backup of the running instance sees it", async () => {
  const { clock, disk, runtime, store } = await startIdle(await newPlace());
  const before = await store.kv.get("leases", runtime.worker());
  disk.commits = 0;
  await clock.sleep(40_000);
  expect(disk.commits).toBe(0);
  expect(await Array.fromAsync(store.reader.entries("leases"))).toMatchObject([
    { key: before.key, value: { beat: before.value.beat + 10 } },
  ]);
});

test("the file keeps no lease, not even one of an earlier release", async () => {
  const path = await newPlace();
  const earlier = await createEmbeddedStore({ path, site: "test", diskSpace: { reserve: 0 } });
  await earlier.kv.put("leases", "dead", { beat: 7 }, 0);
  await earlier.close();
  const { runtime, store } = await startIdle(path);
  expect(await store.kv.list("leases")).toMatchObject([{ key: runtime.worker() }]);
  await store.close();
  await expect(store.kv.list("leases")).rejects.toMatchObject({ code: "LO_STORE_CLOSED" });
  const reader = openEmbeddedReader(path, "test");
  onTestFinished(reader.close);
  expect(await Array.fromAsync(reader.entries("leases"))).toEqual([]);
});

test("an idle instance reports a failing disk within 100 seconds", async () => {
  const { clock, disk, runtime, store } = await startIdle(await newPlace());
  runController(runtime, powerController({ power: {}, machines: () => [], runtime }));
  runController(runtime, storeController(runtime, "pi"));
  await clock.sleep(1000);
  disk.fails = true;
  await clock.sleep(100_000);
  expect(runtime.localProblems.all()).toMatchObject([{ kind: "store", why: expect.stringContaining("disk I/O error") }]);
  expect(await store.failed).toMatchObject({ code: "LO_STORE_FAILED" });
});
