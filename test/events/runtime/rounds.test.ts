import { expect, onTestFinished, test } from "vitest";
import {
  type Act,
  clusterSeen,
  createMemoryStore,
  createWorker,
  DeniedError,
  type EventStore,
  emitRound,
  type FunctionSpec,
  type Guard,
  nextRounds,
  nodeLost,
  RefusedError,
  runFinished,
  startRounds,
  TerminalError,
} from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { toyFunction } from "./toy.ts";

const recovery = (): FunctionSpec =>
  toyFunction(async ({ step }) => step.sleep("recover", "10m"), { id: "recover", on: nodeLost as never, acts: [] });

async function rig(workers = 1, functions: readonly FunctionSpec[] = [recovery()], guards: readonly Guard[] = []) {
  const time = createFakeTime();
  const clock = time.clock();
  onTestFinished(() => clock.kill());
  const store: EventStore = createMemoryStore({ clock });
  const all = await Promise.all(
    Array.from({ length: workers }, async () => {
      const worker = createWorker({ site: "test", store, clock, functions, ports: { box: undefined }, guards: () => guards });
      await worker.start();
      const stop = await startRounds(worker.runtime, worker.runs);
      onTestFinished(async () => {
        await stop();
        await worker.stop();
      });
      return worker;
    }),
  );
  const [worker] = all;
  if (!worker) throw new Error("no worker");
  const { runtime, runs } = worker;
  const rounds = async () =>
    (await store.log.read("events", ">"))
      .map((record) => record.data as unknown as { type: string; data: { round?: number } })
      .filter((event) => event.type === "node-lost")
      .map((event) => event.data.round);
  const say = (type: string, data: unknown) => worker.accept({ type, data, origin: "operator", source: "test", actor: "alice" });
  const lose = async (machine = "m1") => {
    const incident = await runtime.incidents.open(machine, "lost", clock.now());
    await emitRound(runtime, incident);
    return incident;
  };
  return { clock, store, worker, runtime, runs, rounds, say, lose, all };
}

const finished = 700_000;

for (const [type, data] of [
  ["hold-released", { scope: "machine", name: "m1" }],
  ["freeze-released", {}],
  ["trust-changed", { scope: "pool", name: "workers", trust: "auto" }],
] as const) {
  test(`promise 3: a release or a change of trust starts the next round of an open incident that no run works on (${type})`, async () => {
    const { clock, rounds, say, lose, runs } = await rig();
    await lose();
    await clock.sleep(finished);
    await say(type, data);
    await clock.sleep(5000);
    expect(await rounds()).toEqual([1, 2]);
    expect(await Array.fromAsync(runs.newest())).toHaveLength(2);
  });
}

test("promise 3: no round starts while a run works on the incident", async () => {
  const { clock, rounds, say, lose } = await rig();
  await lose();
  await clock.sleep(60_000);
  await say("freeze-released", {});
  await say("hold-released", { scope: "all", name: "all" });
  await clock.sleep(5000);
  expect(await rounds()).toEqual([1]);
});

test("promise 3: a closed incident gets no more rounds", async () => {
  const { clock, rounds, say, lose, runtime } = await rig();
  await lose();
  await clock.sleep(finished);
  await runtime.incidents.close("m1", clock.now());
  await say("freeze-released", {});
  await clock.sleep(5000);
  expect(await rounds()).toEqual([1]);
});

test("promise 3: the end of a recovery does not start another round, but the end of another function's run does", async () => {
  const { clock, rounds, lose, runtime } = await rig();
  await lose();
  await clock.sleep(finished);
  expect(await rounds()).toEqual([1]);
  await runtime.bus.publish(runFinished, { run: "r", function: "power-cycle", machine: "m1", status: "ok" }, { id: "x", source: "test" });
  await clock.sleep(5000);
  expect(await rounds()).toEqual([1, 2]);
});

test("promise 3: many workers that see the same release start only one round", async () => {
  const { clock, rounds, say, lose, runs } = await rig(4);
  await lose("m1");
  await lose("m2");
  await clock.sleep(finished);
  await say("freeze-released", {});
  await clock.sleep(60_000);
  expect((await rounds()).sort()).toEqual([1, 1, 2, 2]);
  expect(await Array.fromAsync(runs.newest())).toHaveLength(4);
});

test("promise 3: if a worker dies before it emits a round, the round is emitted later and not skipped", async () => {
  const { clock, rounds, lose, runtime, runs } = await rig();
  await lose();
  await clock.sleep(finished);
  await runtime.incidents.nextRound("m1");
  await nextRounds(runtime, runs);
  await clock.sleep(5000);
  expect(await rounds()).toEqual([1, 2]);
});

test("promise 3: a round that is emitted twice is one run, even hours apart", async () => {
  const { clock, lose, runtime, runs } = await rig();
  const incident = await lose();
  await emitRound(runtime, incident);
  await clock.sleep(5 * 3_600_000);
  await emitRound(runtime, incident);
  await clock.sleep(60_000);
  expect(await Array.fromAsync(runs.newest())).toHaveLength(1);
});

/** A recovery that ends at once, as it is told. */
const ending = (how: () => Promise<void> | void): FunctionSpec =>
  toyFunction(async ({ step }) => step.run("look", async () => how(), { attempts: 1 }), { id: "recover", on: nodeLost as never });

const minutes = (count: number) => count * 60_000;

const fail = (): never => {
  throw new TerminalError("the kubelet still answers");
};

test("promise 3: a recovery that did nothing is retried less and less often, and the incident shows why it failed", async () => {
  const { clock, rounds, lose, runtime } = await rig(3, [ending(fail)]);
  await lose();
  await clock.sleep(minutes(4));
  expect(await rounds()).toEqual([1]);
  await clock.sleep(minutes(2));
  expect(await rounds()).toEqual([1, 2]);
  await clock.sleep(minutes(8));
  expect(await rounds()).toEqual([1, 2]);
  await clock.sleep(minutes(2));
  expect(await rounds()).toEqual([1, 2, 3]);
  await clock.sleep(minutes(12 * 60));
  // The pause doubles with each round.
  expect((await rounds()).length).toBeLessThan(10);
  expect((await runtime.incidents.of("m1"))?.last).toMatchObject({
    why: "its recovery ended with status failed: the kubelet still answers",
  });
});

test("promise 3: a refused round is tried again", async () => {
  const refuse = () => {
    throw new RefusedError("held until noon");
  };
  const { clock, rounds, lose } = await rig(1, [ending(refuse)]);
  await lose();
  await clock.sleep(minutes(11));
  expect(await rounds()).toEqual([1, 2]);
});

test("promise 3: after a person has refused the recovery, no round starts until a person wants the machine again", async () => {
  const deny = () => {
    throw new DeniedError("refused by alice");
  };
  const { clock, rounds, lose, say, runtime, runs } = await rig(1, [ending(deny)]);
  await lose();
  await clock.sleep(minutes(300));
  expect(await rounds()).toEqual([1]);
  await say("trust-changed", { scope: "machine", name: "m1", trust: "auto" });
  await say("freeze-released", {});
  await say("hold-released", { scope: "machine", name: "m2" });
  // As a worker does that has just started.
  await nextRounds(runtime, runs);
  await clock.sleep(5000);
  expect(await rounds()).toEqual([1]);
  expect(await runtime.incidents.of("m1")).toMatchObject({ state: "open", ended: { why: "denied: refused by alice" } });
  expect(await runtime.attention.all()).toEqual([]);
  await say("hold-released", { scope: "machine", name: "m1" });
  await clock.sleep(5000);
  expect(await rounds()).toEqual([1, 2]);
});

test("promise 3: a guard that holds the recovery back is asked again without starting a run", async () => {
  const hold = { on: false };
  const guard: Guard = {
    name: "hold",
    check: async () => (hold.on ? { says: "refuse", reason: "held until Friday" } : { says: "allow", reason: "not held" }),
  };
  const refused = toyFunction(
    async ({ step }) => {
      await step.run("look", async () => {
        if (hold.on) throw new RefusedError("held until Friday");
      });
    },
    { id: "recover", on: nodeLost as never },
  );
  const { clock, rounds, lose } = await rig(1, [refused], [guard]);
  hold.on = true;
  await lose();
  await clock.sleep(minutes(24 * 60));
  expect(await rounds()).toEqual([1]);
  hold.on = false;
  await clock.sleep(minutes(6));
  expect(await rounds()).toEqual([1, 2]);
});

test("promise 3: a round that acted on its machine is not retried automatically", async () => {
  let off = false;
  const act: Act = {
    machine: "m1",
    verb: "force-off",
    observe: async () => ({ is: off ? "done" : "not-done", seen: off ? "off" : "on" }),
    async perform(permit) {
      await permit.gate();
      off = true;
      return "204";
    },
    settle: "30s",
    undo: "turn it on by hand",
  };
  const acted = toyFunction(
    async ({ step }) => {
      await step.act("off", act);
      fail();
    },
    { id: "recover", on: nodeLost as never },
  );
  const { clock, rounds, lose, runs } = await rig(1, [acted]);
  await lose();
  await clock.sleep(minutes(300));
  expect((await Array.fromAsync(runs.newest()))[0]?.reason).toContain("still answers");
  expect(await rounds()).toEqual([1]);
});

test("promise 3: a cluster that answers again starts a round, but a flapping cluster does not start many", async () => {
  const { clock, rounds, lose, runtime } = await rig(1, [ending(fail)]);
  await clock.sleep(minutes(4));
  await lose();
  await clock.sleep(minutes(5.5));
  for (let flap = 0; flap < 20; flap += 1) {
    await runtime.bus.publish(clusterSeen, { reachable: flap % 2 === 0, detail: "" }, { id: `seen ${flap}`, source: "test" });
    await clock.sleep(1000);
  }
  // Its own look, every five minutes, comes half a minute later.
  expect(await rounds()).toEqual([1, 2]);
});

test("promise 3: a machine that is meant to be off, or is quarantined, gets no more rounds", async () => {
  const { clock, rounds, lose, runtime, say } = await rig(1, [ending(fail)]);
  await lose("m1");
  await lose("m2");
  await runtime.ledger.change("m1", (now) => ({ ...now, want: "off" }));
  await runtime.ledger.change("m2", (now) => ({ ...now, quarantine: { reason: "used up", run: "r", since: "now" } }));
  await clock.sleep(60_000);
  await say("freeze-released", {});
  for (const machine of ["m1", "m2"]) {
    const said = { run: `r-${machine}`, function: "power-off", machine, status: "ok" } as const;
    await runtime.bus.publish(runFinished, said, { id: said.run, source: "test" });
  }
  await clock.sleep(minutes(300));
  expect(await rounds()).toEqual([1, 1]);
  await say("hold-released", { scope: "machine", name: "m2" });
  await clock.sleep(5000);
  expect(await rounds()).toEqual([1, 1, 2]);
});

test("promise 3: the end of a run on one machine starts no round for another machine", async () => {
  const { clock, rounds, lose, runtime } = await rig();
  await lose("m1");
  await clock.sleep(finished);
  await runtime.bus.publish(runFinished, { run: "r", function: "power-cycle", machine: "m2", status: "ok" }, { id: "x", source: "test" });
  await clock.sleep(5000);
  expect(await rounds()).toEqual([1]);
});

test("promise 3: after a stop no more rounds start", async () => {
  const time = createFakeTime();
  const clock = time.clock();
  onTestFinished(() => clock.kill());
  const store = createMemoryStore({ clock });
  const worker = createWorker({ site: "test", store, clock, functions: [ending(fail)], ports: { box: undefined }, guards: () => [] });
  await worker.start();
  onTestFinished(() => worker.stop());
  const stop = await startRounds(worker.runtime, worker.runs);
  await emitRound(worker.runtime, await worker.runtime.incidents.open("m1", "lost", clock.now()));
  await clock.sleep(60_000);
  await stop();
  await clock.sleep(minutes(300));
  expect(await Array.fromAsync(worker.runs.newest())).toHaveLength(1);
});

test("promise 3: a loss that was seen while another program's recovery ran gets exactly one round after that recovery", async () => {
  const well = toyFunction(async ({ step }) => step.sleep("recover", "10m"), { id: "recover", on: nodeLost as never });
  const { clock, rounds, worker, runs, runtime } = await rig(1, [well]);
  await worker.accept({ type: "node-lost", data: { machine: "m1" }, origin: "external", source: "monitoring" });
  await clock.sleep(60_000);
  await runtime.incidents.open("m1", "lost", clock.now());
  await clock.sleep(minutes(14));
  expect(await rounds()).toEqual([undefined]);
  await clock.sleep(minutes(300));
  expect(await rounds()).toEqual([undefined, 1]);
  expect(await Array.fromAsync(runs.newest())).toHaveLength(2);
});

test("promise 3: a cancellation that is recorded late ends neither a recovery that a person has requested since nor a later loss", async () => {
  const { clock, lose, runtime, say } = await rig(1, [ending(fail)]);
  const { incidents } = runtime;
  await lose();
  const cancelled = { at: clock.now(), position: await runtime.bus.position() };
  await clock.sleep(1000);
  await say("hold-released", { scope: "machine", name: "m1" });
  await incidents.end("m1", "cancelled: by alice", cancelled);
  expect(await incidents.of("m1")).not.toHaveProperty("ended");
  await incidents.close("m1", clock.now());
  await clock.sleep(1000);
  await incidents.open("m1", "lost again", clock.now());
  await incidents.end("m1", "cancelled: by alice", cancelled);
  expect(await incidents.of("m1")).toMatchObject({ state: "open", reason: "lost again" });
  expect(await incidents.of("m1")).not.toHaveProperty("ended");
});

test("a recovery that a person ends before the loss is noticed stays ended for that loss, and for no other", async () => {
  const { clock, runtime } = await rig(1, [ending(fail)]);
  const { incidents } = runtime;
  const healthyAt = clock.now();
  const cancel = async () => {
    await clock.sleep(1000);
    await incidents.end("m1", "cancelled: by alice", { at: clock.now(), position: await runtime.bus.position() });
  };
  const lose = async (since: number) => {
    await clock.sleep(1000);
    return incidents.open("m1", "lost", clock.now(), { healthyAt: since });
  };
  await cancel();
  expect(await incidents.of("m1")).toMatchObject({ state: "closed" });
  expect(await lose(healthyAt)).toMatchObject({ state: "open", ended: { why: "cancelled: by alice" } });
  await incidents.close("m1", clock.now());
  expect(await lose(healthyAt)).not.toHaveProperty("ended");
  await incidents.close("m1", clock.now());
  await cancel();
  await incidents.resume("m1");
  expect(await lose(healthyAt)).not.toHaveProperty("ended");
  await incidents.close("m1", clock.now());
  await cancel();
  await clock.sleep(1000);
  expect(await lose(clock.now())).not.toHaveProperty("ended");
});
