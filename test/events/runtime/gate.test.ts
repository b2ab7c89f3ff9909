import { expect, test } from "vitest";
import { type EventStore, type Guard, runCancelRequested } from "#events";
import type { FakeClock } from "#events/testing/mod.ts";
import { createRig, type Life, type Rig, storeThrough } from "./rig.ts";
import { cycle, pressed, toyFunction, turn } from "./toy.ts";

/** Off, in one attempt. */
const off = toyFunction(async ({ step, ports }) => {
  await step.act("off", turn(ports.box, "off", { timeout: "20s", settle: "30s" }), { attempts: 1 });
});

/** A clock whose wall can be moved while its monotonic time goes on. */
function movable(clock: FakeClock): FakeClock & { move(ms: number): void } {
  let moved = 0;
  return {
    ...clock,
    now: () => clock.now() + moved,
    move(ms) {
      moved += ms;
    },
  };
}

/** A worker to which something happens while it writes its first intents: between its last look at the store and the request. */
async function disturbed(disturb: (clock: ReturnType<typeof movable>) => unknown, times = 1): Promise<Rig> {
  let left = times;
  let clock: ReturnType<typeof movable> | undefined;
  const wrap = (store: EventStore) =>
    storeThrough(store, async (_, data, work) => {
      const answer = await work();
      if (clock && (data as { is?: string } | undefined)?.is === "intent" && left-- > 0) await disturb(clock);
      return answer;
    });
  const rig = createRig({ wrap });
  clock = movable(rig.time.clock());
  await rig.spawn({ functions: [off], clock });
  return rig;
}

const late: [name: string, why: string, disturb: Parameters<typeof disturbed>[0]][] = [
  [
    "late on the monotonic clock, while the wall clock stands still",
    "6s have passed since the action was recorded",
    async (clock) => {
      await clock.sleep(6000);
      clock.move(-6000);
    },
  ],
  [
    "late on the wall clock, while the monotonic clock stands still",
    "1m have passed since the action was recorded",
    (clock) => clock.move(60_000),
  ],
  ["the system clock was set back", "the system clock was set back after the action was recorded", (clock) => clock.move(-60_000)],
];
for (const [name, why, disturb] of late) {
  test(`promise 10: a late request is not sent, and does not count as an attempt (${name})`, async () => {
    const rig = await disturbed(disturb);
    const id = await rig.send(pressed, { machine: "box" });
    await rig.untilLine(off, id, "finished ok");
    expect((await rig.lines(off, id)).slice(1, 5)).toEqual([
      'intent "off" force-off #1',
      `outcome "off" not-done: box: force-off: not sent: ${why}`,
      'intent "off" force-off #2',
      'outcome "off" done: off',
    ]);
    expect(rig.box.writes).toHaveLength(1);
  });
}

test("an act that is too late again and again for a quarter of an hour is shown to a person, with what is slow", async () => {
  const rig = await disturbed((clock) => clock.sleep(6000), Number.POSITIVE_INFINITY);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "parked");
  const lines = await rig.lines(off, id);
  expect(lines.at(-1)).toBe(
    'parked "off": force-off could not be sent for 15m: box: force-off: not sent: 6s have passed since the action was recorded',
  );
  expect(lines.filter((line) => line.startsWith("intent")).length).toBeGreaterThan(20);
  expect(rig.box.writes).toEqual([]);
});

test("promise 10: a device that takes long to be ready still gets its request, immediately after the intent", async () => {
  const rig = createRig({ faults: { readyMs: () => 15_000 } });
  await rig.spawn({ functions: [off] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "finished ok");
  expect((await rig.lines(off, id)).slice(1)).toEqual(['intent "off" force-off #1', 'outcome "off" done: off', "finished ok"]);
});

test("a device that is not ready within the act's time does not use up an attempt", async () => {
  let slow = 4;
  const rig = createRig({ faults: { readyMs: () => (slow-- > 0 ? 60_000 : 0) } });
  await rig.spawn({ functions: [off] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "finished ok");
  expect((await rig.lines(off, id))[1]).toBe('outcome "off" not-done: not sent: the device was not ready in time (no result in 20s)');
  expect(rig.box.writes).toHaveLength(1);
});

test("a mass outage: sixty machines with slow BMCs and two slots are all switched, and no person is asked", async () => {
  const rig = createRig();
  const boxes = new Map(Array.from({ length: 60 }, (_, index) => [`box-${index}`, { on: true, writes: 0 }]));
  const cut = toyFunction(async ({ step, event }) => {
    const { machine } = event.data;
    const box = boxes.get(machine);
    if (!box) throw new Error(`no ${machine}`);
    const look = async () => {
      await rig.clock.sleep(3000);
      return { is: box.on ? "not-done" : "done", seen: box.on ? "on" : "off" } as const;
    };
    await step.act("off", {
      ...{ machine, verb: "force-off", observe: look, settle: "60s", undo: "press its button" },
      async perform(permit) {
        await rig.clock.sleep(8000);
        await permit.gate();
        box.writes += 1;
        box.on = false;
        return "204";
      },
    });
  });
  await rig.spawn({ functions: [cut], slots: 2 });
  const ids = await Promise.all([...boxes.keys()].map((machine) => rig.send(pressed, { machine })));
  for (const id of ids) await rig.untilLine(cut, id, "finished ok");
  expect([...boxes.values()].map(({ writes }) => writes)).toEqual(Array.from({ length: 60 }, () => 1));
});

test("promise 14: a run that waited long for a slot asks the guards again before it acts", async () => {
  const rig = createRig();
  let asked = 0;
  const { worker } = await rig.spawn({
    functions: [off],
    slots: 1,
    guards: [
      {
        name: "counting",
        async check() {
          // The slot is taken after the act has looked and before it is performed.
          if (asked === 0) void worker.runtime.slots.with("std", () => rig.clock.sleep(20_000));
          asked += 1;
          return { says: "allow", reason: "" };
        },
      },
    ],
  });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "finished ok");
  expect(asked).toBe(2);
  expect((await rig.lines(off, id)).slice(1, 3)).toEqual(['intent "off" force-off #1', 'outcome "off" done: off']);
});

/** A freeze as the guards know it: asked before the act and in its gate. */
function frozenBy(life: () => Life | undefined): Guard {
  const check = async () => {
    const freeze = await life()?.worker.runtime.settings.freeze();
    return freeze ? ({ says: "wait", reason: `frozen: ${freeze.reason}` } as const) : ({ says: "allow", reason: "" } as const);
  };
  return { name: "freeze", check, atGate: check };
}

test("promise 10: an act that is frozen while the device gets ready is sent after the freeze, in the same attempt", async () => {
  const rig = createRig({ faults: { readyMs: () => 10_000 } });
  let life: Life | undefined;
  life = await rig.spawn({ functions: [off], guards: [frozenBy(() => life)] });
  const { settings } = life.worker.runtime;
  const id = await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(5000);
  await settings.setFreeze({ reason: "hands in the rack", by: "ana", since: "now" });
  await rig.untilLine(off, id, "hands in the rack");
  await rig.clock.sleep(3_600_000);
  expect(rig.box.writes).toEqual([]);
  await settings.setFreeze(undefined);
  await rig.untilLine(off, id, "finished ok");
  expect((await rig.lines(off, id)).slice(1)).toEqual([
    'held "off": freeze: frozen: hands in the rack',
    'intent "off" force-off #1',
    'outcome "off" done: off',
    "finished ok",
  ]);
});

test("promise 10: nothing is sent for a run that was ended, even if its worker does not know yet", async () => {
  const deaf = (store: EventStore): EventStore => ({ ...store, log: { ...store.log, follow: async () => async () => undefined } });
  const rig = createRig({ faults: { readyMs: () => 10_000 } });
  await rig.spawn({ functions: [off], store: deaf(rig.store) });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(5000);
  await rig.send(runCancelRequested, { run: rig.run(off, id) });
  await rig.untilLine(off, id, "finished cancelled");
  expect(rig.box.writes).toEqual([]);
});

test("promise 10: nothing is sent while the store does not answer, and the act is sent when the store is back", async () => {
  const away = { is: false };
  const wrap = (store: EventStore) =>
    storeThrough(store, async (_, __, work) => {
      if (away.is) throw new Error("no responders");
      return work();
    });
  const rig = createRig({ wrap, faults: { readyMs: () => 10_000 } });
  await rig.spawn({ functions: [off] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(5000);
  away.is = true;
  await rig.clock.sleep(60_000);
  expect(rig.box.writes).toEqual([]);
  away.is = false;
  await rig.untilLine(off, id, "finished ok");
  expect(rig.box.writes).toHaveLength(1);
  expect((await rig.lines(off, id))[1]).toContain("could not check in the event store whether the action is still allowed: no responders");
});

test("promise 10: an act of several writes passes the gate before each write, and not after the deadline", async () => {
  const rig = createRig();
  const gates: string[] = [];
  const spec = toyFunction(async ({ step, ports }) => {
    await step.act(
      "off",
      turn(ports.box, "off", {
        timeout: "20s",
        settle: "30s",
        perform: async (permit) => {
          const answer = await ports.box.press(permit);
          for (const wait of [2000, 2000, 2000]) {
            await rig.clock.sleep(wait);
            await permit.gate().then(
              () => gates.push("open"),
              () => gates.push("closed"),
            );
          }
          return answer;
        },
      }),
    );
  });
  await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(spec, id, "finished ok");
  expect(gates).toEqual(["open", "open", "closed"]);
});

test("promise 12: after an intent without an outcome, the next worker waits a full settle time on its own clock, checks the machine, and never performs the act", async () => {
  for (const wallOffsetMs of [-600_000, 600_000]) {
    const rig = createRig({ faults: { latencyMs: 7000 } });
    const spec = toyFunction(async ({ step, ports }) => void (await step.act("off", turn(ports.box, "off"))));
    const first = await rig.spawn({ functions: [spec] });
    const id = await rig.send(pressed, { machine: "box" });
    await rig.until(() => rig.box.writes.length > 0);
    first.kill();
    await rig.spawn({ functions: [spec], clock: rig.time.clock({ wallOffsetMs }) });
    await rig.untilLine(spec, id, "resumed");
    const resumed = rig.clock.mono();
    await rig.untilLine(spec, id, "finished ok");
    expect(rig.clock.mono() - resumed).toBeGreaterThanOrEqual(14_000);
    expect((await rig.lines(spec, id)).slice(1)).toEqual([
      'intent "off" force-off #1',
      "fenced",
      'resumed "off"',
      'outcome "off" done: off',
      "finished ok",
    ]);
    expect(rig.box.writes).toHaveLength(1);
  }
});

for (const [what, end, intents] of [
  ["it did not happen", "finished ok", 2],
  ["its outcome is unknown", "parked", 1],
] as const) {
  test(`promise 12: a resumed act is retried only if it did not happen, and parks the run if that is unknown (${what})`, async () => {
    let silent = false;
    const rig = createRig({ faults: end === "parked" ? { silent: () => silent } : { ignores: 1 } });
    const spec = toyFunction(async ({ step, ports }) => void (await step.act("off", turn(ports.box, "off"))));
    const first = await rig.spawn({ functions: [spec] });
    const id = await rig.send(pressed, { machine: "box" });
    await rig.until(() => rig.box.writes.length > 0);
    first.kill();
    silent = true;
    await rig.spawn({ functions: [spec] });
    await rig.untilLine(spec, id, end);
    expect((await rig.lines(spec, id)).filter((line) => line.startsWith("intent"))).toHaveLength(intents);
  });
}

test("promise 7 and 10: a virtual machine that is paused while its intent is written sends nothing after its successor has finished", async () => {
  const rig = createRig();
  let life: Life | undefined;
  const store = storeThrough(rig.store, async (_, data, work) => {
    const answer = await work();
    if ((data as { is?: string } | undefined)?.is === "intent" && rig.box.writes.length === 0) life?.freeze({ guest: true });
    return answer;
  });
  life = await rig.spawn({ functions: [cycle], store });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(10_000);
  expect(rig.box.writes).toEqual([]);
  await rig.spawn({ functions: [cycle] });
  await rig.untilLine(cycle, id, "finished ok");
  life.thaw();
  await rig.clock.sleep(120_000);
  expect(rig.box.writes.map(({ verb }) => verb)).toEqual(["force-off", "power-on"]);
  expect(rig.box.state).toBe("on");
});
