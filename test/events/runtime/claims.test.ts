import { expect, test } from "vitest";
import { z } from "zod";
import { createMemoryStore, defineEvent, type EventStore, journalSubject, type Precedence } from "#events";
import { createClaims } from "#events/runs/claims.ts";
import { createRig, type Rig, storeThrough } from "./rig.ts";
import { nudged, pressed, toyFunction, turn } from "./toy.ts";

const cordon = { kind: "cordon", machine: "box", undo: "kubectl uncordon box" } as const;

const taken = defineEvent("box-taken", { schema: z.object({ machine: z.string() }), key: (data) => data.machine });
/** Holds the box until it is nudged. */
const holder = toyFunction(
  async ({ step }) => {
    await step.run("look", () => 1);
    await step.waitFor("nudge", nudged, { within: "1h" });
  },
  { id: "holder" },
);
const contender = toyFunction(async ({ step, ports }) => void (await step.act("off", turn(ports.box, "off"))), {
  id: "contender",
  on: taken as never,
});
const spawn = (rig: Rig, ...functions: ReturnType<typeof toyFunction>[]) => rig.spawn({ functions, events: [nudged as never] });

test("promise 15: a machine has one run at a time, across functions and workers: the second waits, names the first, and continues as soon as it ends", async () => {
  const rig = createRig();
  const { worker } = await spawn(rig, holder, contender);
  await spawn(rig, holder, contender);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(holder, id, "waiting");
  const second = await rig.send(taken, { machine: "box" });
  await rig.untilLine(contender, second, "held");
  const reason = `box is busy with holder (run ${rig.run(holder, id)})`;
  expect((await rig.lines(contender, second)).at(-1)).toBe(`held "claim": ${reason}`);
  await rig.clock.sleep(601_000);
  expect(await worker.runs.get(rig.run(contender, second))).toMatchObject({ status: "waiting", reason, nextWake: expect.any(String) });
  expect(rig.box.writes).toEqual([]);
  const freed = rig.clock.now();
  await rig.send(nudged, { machine: "box", n: 0 });
  await rig.untilLine(contender, second, "finished ok");
  expect((await rig.entries(contender, second)).find((entry) => entry.is === "intent")?.at).toBe(freed);
});

test("promise 15: runs on different machines do not wait for each other", async () => {
  const rig = createRig();
  await spawn(rig, holder);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(holder, id, "waiting");
  const elsewhere = await rig.send(pressed, { machine: "another" });
  await rig.untilLine(holder, elsewhere, "waiting");
});

test("promise 15: a function without acts claims no machine", async () => {
  const rig = createRig();
  const watching = { ...holder, acts: [] };
  const { worker } = await spawn(rig, watching);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(watching, id, "waiting");
  expect(await worker.runtime.claims.holder("box")).toBeUndefined();
});

test("promise 15: only its own run releases a claim", async () => {
  const claims = createClaims(createMemoryStore());
  const claim = (run: string) => ({ run, function: "f", subject: `f.${run}` });
  expect(await claims.take("box", claim("a"))).toEqual({ mine: true });
  expect(await claims.take("box", claim("a"))).toEqual({ mine: true });
  expect(await claims.take("box", claim("b"))).toEqual({ mine: false, holder: claim("a") });
  await claims.release("box", "b");
  expect(await claims.holder("box")).toEqual(claim("a"));
  expect(await claims.pass("box", "b", claim("c"))).toBe(false);
  expect(await claims.pass("box", "a", claim("c"))).toBe(true);
  await claims.release("box", "a");
  expect(await claims.holder("box")).toEqual(claim("c"));
  await claims.release("box", "c");
  expect(await claims.holder("box")).toBeUndefined();
});

const clearing = toyFunction(async ({ step }) => void (await step.run("uncordon", () => 1, { clears: "cordon" })), {
  id: "clearing",
  on: taken as never,
});

/** A worker whose process dies just before the call that `at` names. */
const dyingBefore = (rig: Rig, at: (call: string, data: unknown) => boolean, kill: () => void): EventStore =>
  storeThrough(rig.store, async (call, data, work) => {
    if (!at(call, data)) return work();
    kill();
    return new Promise(() => undefined);
  });

const leaving = toyFunction(
  async ({ step }) => {
    await step.run("cordon", () => 1, { leaves: cordon });
    throw new Error("gave up");
  },
  { id: "leaving" },
);

test("promise 15 and 18: a waiting run frees the claim of a finished run, after it has recorded what that run left behind", async () => {
  const rig = createRig();
  const kill = () => dead.kill();
  // It dies after its last entry and before its ledger and its claim.
  const dead: Awaited<ReturnType<typeof rig.spawn>> = await rig.spawn({
    functions: [leaving],
    store: dyingBefore(rig, (call, data) => call === "put ledger" && (data as { quarantine?: object }).quarantine !== undefined, kill),
  });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(leaving, id, "finished failed: gave up");
  const next = await rig.spawn({ functions: [clearing] });
  expect(await next.worker.runtime.claims.holder("box")).toMatchObject({ function: "leaving" });
  const second = await rig.send(taken, { machine: "box" });
  await rig.untilLine(clearing, second, "finished ok");
  expect(await rig.lines(clearing, second)).toContain("inherited cordon");
  const { quarantine } = await next.worker.runtime.ledger.of("box");
  expect(quarantine).toMatchObject({ reason: "leaving ended with status failed: gave up", run: rig.run(leaving, id) });
  expect(await rig.store.log.subjects("events", "*.machine-quarantined.>")).toHaveLength(1);
});

test("promise 15: a claim whose run never began is freed", async () => {
  const rig = createRig();
  const orphan = { run: "nobody", function: "gone", subject: journalSubject("gone", "nobody") };
  await createClaims(rig.store).take("box", orphan);
  await spawn(rig, contender);
  const id = await rig.send(taken, { machine: "box" });
  await rig.untilLine(contender, id, "finished ok");
});

test("promise 15: a worker that wakes up after another run has claimed its machine writes nothing into the ledger", async () => {
  const rig = createRig();
  let freeze: (() => void) | undefined;
  const thawed = Promise.withResolvers<void>();
  const first = await rig.spawn({
    functions: [leaving],
    store: storeThrough(rig.store, async (call, data, work) => {
      if (call === "put ledger" && (data as { quarantine?: object }).quarantine) {
        freeze?.();
        await thawed.promise;
      }
      return work();
    }),
  });
  freeze = first.freeze;
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(leaving, id, "finished");
  await rig.clock.sleep(1000);
  const next = await spawn(rig, clearing, leaving);
  const second = await rig.send(taken, { machine: "box" });
  await rig.untilLine(clearing, second, "finished ok");
  await next.worker.idle();
  await next.worker.accept({ type: "hold-released", data: { scope: "machine", name: "box" }, origin: "operator", source: "cli" });
  const before = await next.worker.runtime.ledger.of("box");
  expect(before.left).toBeUndefined();
  first.thaw();
  thawed.resolve();
  await rig.clock.sleep(600_000);
  const after = await next.worker.runtime.ledger.of("box");
  expect({ left: after.left, quarantine: after.quarantine }).toEqual({ left: undefined, quarantine: undefined });
});

/** Marks the machine, acts, and holds it until it is nudged. */
const low = toyFunction(
  async ({ step, ports }) => {
    await step.run("cordon", () => 1, { leaves: cordon });
    await step.act("off", turn(ports.box, "off"));
    await step.waitFor("nudge", nudged, { within: "10h" });
  },
  { id: "low", timeout: "10h" },
);
/** Takes the machine over and repairs it. */
const high = toyFunction(
  async ({ step, ports }) => {
    await step.act("on", turn(ports.box, "on"));
    await step.run("uncordon", () => step.self.inherited.length, { clears: "cordon" });
  },
  { id: "high", on: taken as never },
);
const goes =
  (first: string, second: string): Precedence =>
  (by, holder) =>
    by.function === first && holder.function === second;
const both = { functions: [low, high], events: [nudged as never], precedence: goes("high", "low") };
const superseded = (rig: Rig, by: string) => `finished superseded: high (run ${rig.run(high, by)}) took over box`;

test("promise 15: a run with precedence ends the other run at its next step, and takes over its machine and its marks", async () => {
  const rig = createRig();
  const { worker } = await rig.spawn(both);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(low, id, "waiting");
  const taking = await rig.send(taken, { machine: "box" });
  await rig.untilLine(high, taking, "finished ok");
  expect((await rig.lines(low, id)).at(-1)).toBe(superseded(rig, taking));
  expect(await rig.lines(high, taking)).toContain("inherited cordon");
  expect(await rig.lines(high, taking)).toContain('done "uncordon" 1');
  await worker.idle();
  const { left, quarantine } = await worker.runtime.ledger.of("box");
  expect({ left, quarantine }).toEqual({ left: undefined, quarantine: undefined });
});

test("promise 15: a power order that still waits ends when a later, opposite one has got the machine", async () => {
  const order = (intends: "on" | "off") =>
    defineEvent(`box-wanted-${intends}`, { schema: pressed.schema, key: ({ machine }) => machine, intends });
  const on = toyFunction(async ({ step, ports }) => void (await step.act("on", turn(ports.box, "on"))), {
    id: "on",
    on: order("on") as never,
  });
  const off = { ...low, on: order("off") as never };
  // The claim of the earlier order is slow, so the later one gets the machine first.
  const rig: Rig = createRig({
    wrap: (store) =>
      storeThrough(store, async (call, data, work) => {
        if (call === "put claims" && (data as { function: string }).function === "on") await rig.clock.sleep(10_000);
        return work();
      }),
  });
  await rig.spawn({ functions: [on, off], events: [nudged as never], precedence: goes("low", "on") });
  const earlier = await rig.send(on.on, { machine: "box" });
  await rig.send(off.on, { machine: "box" });
  await rig.untilLine(on, earlier, "finished superseded");
  expect(rig.box.writes).toHaveLength(1);
});

test("promise 15: without precedence no run takes over, neither a lower from a higher one nor between equals", async () => {
  const rig = createRig();
  await rig.spawn({ ...both, precedence: goes("low", "somebody else") });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(low, id, "waiting");
  const taking = await rig.send(taken, { machine: "box" });
  await rig.clock.sleep(3_600_000);
  expect((await rig.lines(low, id)).at(-1)).toBe('waiting "nudge"');
  await rig.send(nudged, { machine: "box", n: 0 });
  await rig.untilLine(high, taking, "finished ok");
});

test("promise 15: an act in progress is followed to its outcome before another run gets the machine", async () => {
  const rig = createRig({ faults: { latencyMs: 8000 } });
  await rig.spawn(both);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(low, id, "intent");
  const taking = await rig.send(taken, { machine: "box" });
  await rig.untilLine(high, taking, "finished ok");
  expect((await rig.lines(low, id)).slice(-2)).toEqual(['outcome "off" done: off', superseded(rig, taking)]);
  expect(rig.box.did).toEqual({ on: 1, off: 1 });
});

test("promise 15 and 21: after an act with an unknown outcome, the next run on the machine waits until the effect must be visible", async () => {
  const rig = createRig({ faults: { latencyMs: 5000 } });
  const first = await rig.spawn(both);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.until(() => rig.box.writes.length > 0);
  first.kill();
  // The higher run is there before anybody has taken the lower one over.
  const taking = await rig.send(taken, { machine: "box" });
  const { worker } = await rig.spawn(both);
  await rig.untilLine(high, taking, 'held "settle"');
  const began = rig.clock.mono();
  expect((await rig.lines(low, id)).at(-1)).toBe(superseded(rig, taking));
  await rig.untilLine(high, taking, "finished ok");
  const [, second] = rig.box.writes;
  expect(second).toMatchObject({ verb: "power-on", run: rig.run(high, taking) });
  expect((second?.at ?? 0) - began).toBeGreaterThanOrEqual(14_000);
  await worker.idle();
  expect((await worker.runtime.ledger.of("box")).unsettled).toBeUndefined();
});

test("promise 12: a run that is taken over records the outcome of its act even if it may no longer write to the ledger", async () => {
  let full = false;
  const wrap = (store: EventStore) =>
    storeThrough(store, async (call, _, work) => {
      if (full && call === "put ledger") throw new Error("the disk is full");
      return work();
    });
  const rig = createRig({ faults: { latencyMs: 5000 }, wrap });
  const first = await rig.spawn({ functions: [contender], events: [taken as never] });
  const id = await rig.send(taken, { machine: "box" });
  await rig.until(() => rig.box.writes.length > 0);
  first.kill();
  full = true;
  const { worker } = await rig.spawn({ functions: [contender], events: [taken as never] });
  await rig.untilLine(contender, id, 'outcome "off" done');
  full = false;
  await rig.untilLine(contender, id, "finished ok");
  await worker.idle();
  expect(rig.box.writes).toHaveLength(1);
});

test("promise 15: a parked run can be taken over like a run between two steps", async () => {
  const rig = createRig({ faults: { ignores: 2 } });
  await rig.spawn(both);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(low, id, "parked");
  const taking = await rig.send(taken, { machine: "box" });
  await rig.untilLine(high, taking, "finished ok");
  expect((await rig.lines(low, id)).at(-1)).toBe(superseded(rig, taking));
  expect(await rig.lines(high, taking)).toContain("inherited cordon");
});

test("promise 15: three workers compete for one machine and one of them dies: every event runs once, one at a time", async () => {
  const rig = createRig();
  let inside = 0;
  const crowded: string[] = [];
  const turnAround = toyFunction(async ({ step, ports }) => {
    await step.act("off", turn(ports.box, "off"));
    await step.run("alone", async () => {
      inside += 1;
      if (inside > 1) crowded.push(step.self.run);
      await rig.clock.sleep(3000);
      inside -= 1;
    });
    await step.act("on", turn(ports.box, "on"));
  });
  const lives = await Promise.all(
    [1, 2, 3].map((offset) => rig.spawn({ functions: [turnAround], clock: rig.time.clock({ wallOffsetMs: offset * 60_000 }) })),
  );
  const ids = await Promise.all(Array.from({ length: 9 }, () => rig.send(pressed, { machine: "box" })));
  await rig.until(() => rig.box.writes.length >= 5);
  lives[1]?.kill();
  for (const id of ids) await rig.untilLine(turnAround, id, "finished ok");
  expect(crowded).toEqual([]);
  expect(rig.box.did).toEqual({ on: 9, off: 9 });
  expect(rig.box.writes.map((write) => write.verb)).toEqual(Array.from({ length: 18 }, (_, n) => (n % 2 ? "power-on" : "force-off")));
  expect(new Set(rig.box.writes.map((write) => write.run)).size).toBe(9);
});
