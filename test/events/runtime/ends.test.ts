import { expect, test } from "vitest";
import { createMemoryStore, createRuns, type EventStore, RefusedError, runResumeRequested } from "#events";
import { crashEverywhere } from "#events/testing/mod.ts";
import { createRig, storeThrough } from "./rig.ts";
import { createBox, nudged, pressed, says, toyFunction, turn } from "./toy.ts";

const cordon = { kind: "cordon", machine: "box", undo: "kubectl uncordon box" } as const;
const failing = toyFunction(async ({ step }) => {
  await step.run("cordon", () => 1, { leaves: cordon });
  throw new Error("gave up");
});

test("promise 19: a failed run is finished completely, wherever its worker dies: its machine is quarantined and its claim released", async () => {
  const stores: EventStore[] = [];

  const histories = await crashEverywhere(
    failing,
    {
      world: (clock) => createBox(clock),
      ports: (box) => ({ box: box.port }),
      data: { machine: "box" },
      store(clock) {
        const store = createMemoryStore({ clock });
        stores.push(store);
        return store;
      },
    },
    ({ status }) => expect(status).toBe("failed"),
  );
  expect(histories.length).toBeGreaterThan(15);
  for (const store of stores) {
    const { log, kv } = store;
    expect(await log.read("dead", ">")).toHaveLength(1);
    expect(await log.read("events", "std.machine-quarantined.>")).toHaveLength(1);
    expect(await log.read("events", "std.run-finished.>")).toHaveLength(1);
    expect(await kv.list("claims")).toEqual([]);
    expect((await kv.list("ledger"))[0]?.value).toMatchObject({
      quarantine: { reason: "toy ended with status failed: gave up" },
      left: { obligations: [cordon] },
    });
    expect((await Array.fromAsync(createRuns(store).newest())).map(({ status }) => status)).toEqual(["finished"]);
  }
});

test("promise 19: finishing a run again, long after the store forgot its ids, does nothing twice", async () => {
  const rig = createRig();
  const id = await rig.send(pressed, { machine: "box" });
  for (let death = 0; death < 3; death += 1) {
    const life: { kill?: () => void } = {};
    const dying = storeThrough(rig.store, async (call, data, work) => {
      if (call !== "put runs" || (data as { status?: string }).status !== "finished") return work();
      life.kill?.();
      return new Promise(() => undefined);
    });
    life.kill = (await rig.spawn({ functions: [failing], store: dying })).kill;
    await rig.clock.sleep(600_000);
  }
  const last = await rig.spawn({ functions: [failing] });
  await rig.until(async () => (await last.worker.runs.get(rig.run(failing, id)))?.status === "finished");
  expect(await rig.store.log.read("dead", ">")).toHaveLength(1);
  expect((await rig.lines(failing, id)).filter((line) => line.startsWith("finished"))).toHaveLength(1);
});

test("promise 20: if the store refuses a result as too big, the run ends with a reason that fits, and releases its machine", async () => {
  const most = 100_000;
  const rig = createRig({
    wrap: (store) =>
      storeThrough(store, async (_, data, work) => {
        if (JSON.stringify(data ?? null).length <= most) return work();
        throw new RefusedError("the server takes less", { code: "LO_STORE_TOO_BIG" });
      }),
  });
  const long = "x".repeat(2 * most);
  const answers = toyFunction(async ({ step }) => void (await step.run("read it all", () => long)), { id: "answers" });
  const explains = toyFunction(
    async ({ step }) => {
      await step.run("cordon", () => 1, { leaves: cordon });
      throw new Error(long);
    },
    { id: "explains" },
  );
  const { worker } = await rig.spawn({ functions: [answers, explains] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(answers, id, 'finished failed: the result of step "read it all" is too big to store: the server takes less');
  await rig.untilLine(explains, id, "finished failed: xxx");
  await worker.idle();
  expect(await worker.runtime.claims.holder("box")).toBeUndefined();
  expect((await worker.runtime.ledger.of("box")).quarantine?.reason.length).toBeLessThan(2100);
});

test("promise 20: every unfinished run always shows a reason and, unless it is parked, when it will check again", async () => {
  const rig = createRig({ faults: { ignores: 1, latencyMs: 3000 } });
  let open = false;
  const long = toyFunction(
    async ({ step, ports }) => {
      await step.run("slow", () => rig.clock.sleep(3000));
      let failures = 2;
      await step.run("shaky", () => {
        if (failures-- > 0) throw new Error("not yet");
      });
      await step.waitFor("nudge", nudged, { within: "2m" });
      await step.act("off", turn(ports.box, "off"));
      await step.sleep("nap", "1m");
      await step.until("probe", async () => false as const, { every: "10s", within: "1m" });
      await step.approve("sure", { ask: "Sure?", plan: null, within: "5m" });
    },
    { timeout: "10h" },
  );
  const storm = says("storm", async () => (open ? { says: "allow", reason: "" } : { says: "wait", reason: "storm" }));
  const life = await rig.spawn({ functions: [long], guards: [storm], events: [nudged as never] });
  const ids = [await rig.send(pressed, { machine: "box" }), await rig.send(pressed, { machine: "box" })];
  const seen = new Set<string>();
  const silent: unknown[] = [];
  for (let n = 0; n < 8000; n += 1) {
    await rig.clock.sleep(250);
    if (n === 2000) open = true;
    if (n === 2400) life.kill();
    if (n === 2420) await rig.spawn({ functions: [long], guards: [storm], events: [nudged as never] });
    for await (const summary of createRuns(rig.store).newest()) {
      const { status, reason, nextWake } = summary;
      seen.add(status);
      if (status !== "finished" && (!reason || (!nextWake && status !== "parked"))) silent.push(summary);
    }
  }
  expect(silent).toEqual([]);
  expect([...seen].sort()).toEqual(["asking", "finished", "queued", "running", "waiting"]);
  for (const id of ids) expect((await rig.lines(long, id)).at(-1)).toContain("finished denied");
});

const day = 86_400_000;
/** Simulated days pass faster when workers renew their leases rarely. */
const leases = { ttlMs: day / 2, heartbeatMs: day / 8 };

test("promise 8: finished runs are deleted completely after the retention time, and leave a record that still refuses a replay", async () => {
  const rig = createRig();
  const runs: string[] = [];
  const quick = toyFunction(async ({ step }) => void (await step.run("ran", () => void runs.push("ran"))), { acts: [] });
  const { worker } = await rig.spawn({ functions: [quick], keep: { finishedMs: 3 * day }, leases });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(quick, id, "finished ok");
  await rig.clock.sleep(2.9 * day);
  expect(await rig.lines(quick, id)).toHaveLength(3);
  expect(await worker.runs.get(rig.run(quick, id))).toMatchObject({ status: "finished" });
  await rig.clock.sleep(0.2 * day);
  expect(await rig.lines(quick, id)).toEqual(["finished ok"]);
  expect(await Array.fromAsync(worker.runs.newest())).toEqual([]);

  await rig.send(pressed, { machine: "box" }, { id });
  expect(await worker.accept({ type: "box-pressed", data: { machine: "box" }, origin: "external", source: "test", id })).toMatchObject({
    repeated: true,
  });
  await worker.stop();
  const next = await rig.spawn({ functions: [quick] });
  await rig.clock.sleep(600_000);
  expect(runs).toEqual(["ran"]);
  expect(await Array.fromAsync(next.worker.runs.newest())).toEqual([]);
});

test("promise 8: a year after its end nothing is left of a run, but an unfinished run is kept", async () => {
  const rig = createRig({ faults: { ignores: 2 } });
  const quick = toyFunction(async ({ step }) => void (await step.run("ran", () => undefined)), { id: "quick", acts: [] });
  const acting = toyFunction(async ({ step, ports }) => void (await step.act("off", turn(ports.box, "off"))));
  await rig.spawn({ functions: [quick, acting], keep: { finishedMs: day, lastEntryMs: 5 * day }, leases });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(acting, id, "parked");
  await rig.clock.sleep(4.9 * day);
  expect(await rig.lines(quick, id)).toEqual(["finished ok"]);
  await rig.clock.sleep(0.2 * day);
  expect(await rig.lines(quick, id)).toEqual([]);
  expect((await rig.lines(acting, id)).at(-1)).toContain("parked");
});

test("promise 8: dead letters are deleted when they are old, and the oldest are deleted when there are too many", async () => {
  const rig = createRig();
  await rig.spawn({ functions: [], keep: { lettersMs: 3 * day, letters: 4 }, leases });
  const write = (text: string) => rig.store.log.append("dead", text, { reason: text, event: {} });
  const left = async () => (await rig.store.log.read("dead", ">")).map(({ subject }) => subject);
  for (const text of ["a", "b", "c"]) await write(text);
  await rig.clock.sleep(2 * day);
  for (const text of ["d", "e"]) await write(text);
  await rig.clock.sleep(0.1 * day);
  expect(await left()).toEqual(["b", "c", "d", "e"]);
  await rig.clock.sleep(day);
  expect(await left()).toEqual(["d", "e"]);
  await rig.clock.sleep(2 * day);
  expect(await left()).toEqual([]);
  await write("f");
  await rig.clock.sleep(0.1 * day);
  expect(await left()).toEqual(["f"]);
});

test("promise 8: the journal of an unfinished run never expires", async () => {
  const rig = createRig({ faults: { ignores: 2 } });
  const acting = toyFunction(async ({ step, ports }) => void (await step.act("off", turn(ports.box, "off"))));
  const { worker } = await rig.spawn({ functions: [acting], keep: { finishedMs: day }, leases });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(acting, id, "parked");
  const before = await rig.lines(acting, id);
  await rig.clock.sleep(4 * day);
  expect(await rig.lines(acting, id)).toEqual(before);
  await rig.send(runResumeRequested, { run: rig.run(acting, id), step: "off", word: "happened" }, { actor: "ana" });
  await rig.untilLine(acting, id, "finished ok");
  await rig.clock.sleep(0.9 * day);
  expect((await rig.lines(acting, id)).length).toBeGreaterThan(before.length);
  expect((await Array.fromAsync(worker.runs.newest()))[0]?.status).toBe("finished");
});

test("the index forgets after a day a run that never started", async () => {
  const rig = createRig();
  const { worker } = await rig.spawn({ functions: [], leases });
  const at = new Date(rig.clock.now()).toISOString();
  await worker.runs.begin({
    run: "ghost",
    function: "toy",
    key: "box",
    subject: "toy.ghost",
    event: { type: "box-pressed", id: "x", source: "test" },
    worker: "dead",
    status: "queued",
    reason: "accepted",
    nextWake: at,
    startedAt: at,
    updatedAt: at,
    obligations: [],
  });
  await rig.clock.sleep(0.9 * day);
  expect(await Array.fromAsync(worker.runs.newest())).toHaveLength(1);
  await rig.clock.sleep(0.2 * day);
  expect(await Array.fromAsync(worker.runs.newest())).toEqual([]);
});

test.each([[{ a: 1 }], [7], [true], [["a"]]])("a run ends if its handler returns %j instead of text", async (value) => {
  const rig = createRig();
  const returns = toyFunction(async () => value);
  const { worker } = await rig.spawn({ functions: [returns] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(returns, id, "finished ok");
  await worker.idle();
  expect(await worker.runtime.claims.holder("box")).toBeUndefined();
});

test("a run fails if the result of a step is not JSON", async () => {
  const rig = createRig();
  const counts = toyFunction(async ({ step }) => void (await step.run("count", () => ({ bytes: 10n }))));
  await rig.spawn({ functions: [counts] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(counts, id, 'finished failed: the result of step "count" cannot be stored: Do not know how to serialize a BigInt');
});
