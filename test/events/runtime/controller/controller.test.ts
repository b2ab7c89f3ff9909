import { expect, onTestFinished, test } from "vitest";
import { type Controller, controllerHealth, createMemoryStore, runController } from "#events";
import { createFakeTime } from "#functions/testing/mod.ts";

const minutes = 60_000;
const never = () => new Promise<never>(() => undefined);

function start(parts: Partial<Controller>) {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const notes: string[] = [];
  const runtime = { clock, store, worker: () => "m", log: { note: (_, message) => notes.push(message) } };
  const usual = { name: "test", task: "count", runsOn: "all", everyMs: 5000, reconcile: async () => undefined } as const;
  const running = runController(runtime, { ...usual, ...parts });
  onTestFinished(() => clock.kill());
  return { ...runtime, notes, running, pass: (count: number) => time.clock().sleep(count * minutes), state: () => running.health().state };
}

test("failures back off, are logged once, count after five minutes, and end with a success", async () => {
  let rounds = 0;
  let isBroken = true;
  const { clock, notes, pass, running, state } = start({
    async reconcile() {
      rounds += 1;
      if (isBroken) throw new Error("disk full");
    },
  });
  await pass(1);
  // After 0, 5, 15, 35 and 55 seconds.
  expect([rounds, state()]).toEqual([5, "retrying"]);
  await pass(5);
  expect(running.health()).toMatchObject({ state: "failing", lastSuccessAt: undefined, failure: { why: "disk full" } });
  isBroken = false;
  await pass(1);
  expect(state()).toBe("ok");
  expect(clock.now() - running.health().lastSuccessAt).toBeLessThanOrEqual(5000);
  expect(notes).toEqual(["cannot count: disk full", "the test controller has recovered"]);
});

test("a round of hours over 10,000 machines is no hang, and one that fails stops no other", async () => {
  let done = 0;
  const machines = Array.from({ length: 10_000 }, (_, index) => index);
  const read = async (machine: number) => {
    await Promise.resolve();
    await pass(0.25);
    if (machine === 9000) throw new Error("a bug");
    done += 1;
  };
  const { pass, state } = start({ retryMs: minutes, everyMs: minutes, reconcile: ({ each }) => each(machines, 16, read) });
  await pass(120);
  expect(state()).toBe("ok");
  await pass(37);
  expect([done, state()]).toEqual([9999, "retrying"]);
});

test("a paused process is no hang", async () => {
  const { clock, notes, pass, state } = start({ firstAfterMs: 1, reconcile: () => clock.sleep(3 * minutes) });
  await pass(1);
  clock.stop();
  await pass(60);
  clock.resume();
  await pass(1);
  expect([state(), notes]).toEqual(["ok", []]);
});

test("a round that hangs is aborted and restarted, and does not block a stop", async () => {
  const signals: AbortSignal[] = [];
  const rig = start({ reconcile: ({ signal }) => signals.push(signal) && never() });
  await rig.pass(7);
  expect([rig.state(), signals.map(({ aborted }) => aborted)]).toEqual(["hung", [true, false]]);
  await rig.running();
  expect(controllerHealth(rig)).toEqual([]);
});

test("background work that keeps failing counts although other work succeeds, until it is no longer tried", async () => {
  let keys = ["bad", "good"];
  const write = async (key: string) => (key === "bad" ? Promise.reject(new Error("refused")) : undefined);
  const { pass, state } = start({ reconcile: async ({ track }) => void keys.map((key) => track(key, () => write(key))) });
  await pass(6);
  expect(state()).toBe("failing");
  keys = ["good"];
  await pass(7);
  expect(state()).toBe("ok");
});

test("a subscription that fails is retried, and wakes the controller once it works", async () => {
  let attempts = 0;
  let rounds = 0;
  let wake: () => void;
  const { pass } = start({
    everyMs: 60 * minutes,
    async watch(context) {
      if (++attempts < 3) throw new Error("not yet");
      wake = context.wake;
      return () => undefined;
    },
    reconcile: async () => void rounds++,
  });
  await pass(5);
  wake();
  await pass(1);
  expect([attempts, rounds]).toEqual([3, 2]);
});

test("a new controller takes over soon after the previous leader has gone, not after its interval", async () => {
  const { pass, state, store } = start({ runsOn: "leader", everyMs: 60 * minutes });
  await pass(0.05);
  expect(state()).toBe("standby");
  await store.kv.put("leases", "m", {}, 0);
  await pass(0.1);
  expect(state()).toBe("ok");
});

test("only the leader reconciles, and it keeps its role while the store is down", async () => {
  const calls: string[] = [];
  const { pass, state, store } = start({
    runsOn: "leader",
    everyMs: 60 * minutes,
    leaderCheckMs: () => 5000,
    lead: () => calls.push("lead") && (() => calls.push("end")),
    reconcile: async () => void calls.push("round"),
  });
  await pass(1);
  expect([state(), calls]).toEqual(["standby", []]);
  await store.kv.put("leases", "m", {}, 0);
  await pass(1);
  const { list } = store.kv;
  store.kv.list = () => Promise.reject(new Error("down"));
  await pass(1);
  expect(calls).toEqual(["lead", "round"]);
  store.kv.list = list;
  await store.kv.put("leases", "a", {}, 0);
  await pass(1);
  expect([state(), calls]).toEqual(["standby", ["lead", "round", "end"]]);
});
