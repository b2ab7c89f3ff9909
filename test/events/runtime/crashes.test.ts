import { expect, test } from "vitest";
import { defineEvent, type FunctionSpec, runCancelRequested, runResumeRequested, type Step } from "#events";
import type { SiteRecords } from "#events/attention/site.ts";
import { problemsOfWaits } from "#events/attention/waits.ts";
import { crashedStep } from "#events/runs/interruptions.ts";
import { RunLostError } from "#events/runs/journal.ts";
import { createRuns } from "#events/runs/runs.ts";
import { createRig, type Life, type Rig } from "./rig.ts";
import { cycle, nudged, pressed, says, type ToyPorts, toyFunction, turn } from "./toy.ts";

const never = () => new Promise<never>(() => undefined);
const hang = (step: Step) => step.run("hang", never, { timeout: "50m" });
type Spawned = Parameters<Rig["spawn"]>[0];

/** Restarts the worker whenever `crash` has ended it, as a supervisor does. */
function supervise(rig: Rig, options: Omit<Spawned, "functions"> = {}) {
  let life: Life | undefined;
  const supervisor = {
    crashes: 0,
    isFixed: false,
    async crash(): Promise<true> {
      if (supervisor.isFixed) return true;
      supervisor.crashes += 1;
      life?.kill();
      life = undefined;
      return never();
    },
    async runFor(minutes: number, ...functions: FunctionSpec[]): Promise<void> {
      for (let seconds = 0; seconds < minutes * 60; seconds += 5) {
        life ??= await rig.spawn({ ...options, functions });
        await rig.clock.sleep(5000);
      }
    },
  };
  return supervisor;
}

/** Lets five workers run for a minute each, and ends them. */
async function fiveLives(rig: Rig, options: Spawned, end: (life: Life) => unknown = (life) => life.kill()): Promise<void> {
  for (let lives = 0; lives < 5; lives += 1) {
    const life = await rig.spawn(options);
    await rig.clock.sleep(60_000);
    await end(life);
  }
}

const statusOf = async (rig: Rig, spec: FunctionSpec, id: string) => (await createRuns(rig.store).get(rig.run(spec, id)))?.status;
const parkings = async (rig: Rig, spec: FunctionSpec, id: string) => (await rig.entries(spec, id)).filter(({ is }) => is === "parked");
const records = async (rig: Rig) => (await rig.store.kv.list("seen")).filter(({ key }) => key.startsWith("executing."));

type Poison = (crash: () => Promise<true>, step: Step, box: ToyPorts["box"]) => Promise<unknown>;
const cordon = { kind: "cordon", machine: "box", undo: "uncordon" } as const;

test.for<[string, number, Poison]>([
  ["its handler", 3, (crash) => crash()],
  ["a step", 3, (crash, step) => step.run("work", crash)],
  ["a step that records its cleanup at each replay", 3, (crash, step) => step.run("work", crash, { leaves: cordon })],
  ["an act, before its gate", 3, (crash, step, box) => step.act("off", turn(box, "off", { perform: crash as never }))],
  ["the observation before an act", 3, (crash, step, box) => step.act("off", turn(box, "off", { before: crash as never }))],
  ["a probe", 4, (crash, step) => step.until("probe", crash, { every: "5s", within: "30s" })],
])("promise 22: a run that crashes its worker in %s parks", async ([, crashes, poison]) => {
  const rig = createRig();
  const supervisor = supervise(rig);
  const spec = toyFunction(async ({ ports, step }) => void (await poison(supervisor.crash, step, ports.box)));
  const id = await rig.send(pressed, { machine: "box" });
  await supervisor.runFor(5, spec);
  expect([supervisor.crashes, await statusOf(rig, spec, id), await records(rig)]).toEqual([crashes, "parked", []]);
});

test("promise 22: a resumed run gets three more tries, and sends no act twice", async () => {
  const rig = createRig();
  const supervisor = supervise(rig);
  const spec = toyFunction(async ({ ports: { box }, step }) => {
    const observe = async () => {
      if (rig.box.writes.length > 0) await supervisor.crash();
      return turn(box, "off").observe(AbortSignal.any([]));
    };
    await step.act("off", turn(box, "off", { observe }));
  });
  const id = await rig.send(pressed, { machine: "box" });
  const resume = () => rig.send(runResumeRequested, { run: rig.run(spec, id), step: crashedStep, word: "did-not-happen" });
  await supervisor.runFor(5, spec);
  await resume();
  await supervisor.runFor(5, spec);
  expect([supervisor.crashes, (await parkings(rig, spec, id)).length]).toEqual([8, 2]);
  supervisor.isFixed = true;
  await resume();
  await supervisor.runFor(1, spec);
  expect([(await rig.lines(spec, id)).at(-1), rig.box.writes.length]).toEqual(["finished ok", 1]);
});

test.for(["cancel", "abandon", "stop"])("to %s does not call the function of a run that crashes have parked", async (how) => {
  const rig = createRig();
  const supervisor = supervise(rig);
  const spec = toyFunction(async () => void (await supervisor.crash()), { acts: [] });
  const id = await rig.send(pressed, { machine: "box" });
  const run = rig.run(spec, id);
  await rig.until(async () => {
    await supervisor.runFor(0.05, spec);
    return supervisor.crashes === 3;
  });
  await fiveLives(rig, { functions: [spec] }, async ({ worker }) => {
    if (how === "cancel") await rig.send(runCancelRequested, { run });
    if (how === "abandon") await rig.send(runResumeRequested, { run, step: crashedStep, word: "abandon" });
    await rig.clock.sleep(1000);
    await worker.stop();
  });
  expect([supervisor.crashes, await statusOf(rig, spec, id)]).toEqual([3, how === "stop" ? "parked" : "finished"]);
});

test("a run that is parked with its machine off is urgent, and says how to power it on", async () => {
  const rig = createRig();
  const supervisor = supervise(rig);
  const spec = toyFunction(async ({ event, ports, step }) => {
    if (event.data.machine === "box") await step.act("off", turn(ports.box, "off"));
    await step.run("work", supervisor.crash);
  });
  for (const machine of ["box", "other"]) {
    await rig.send(pressed, { machine });
    await supervisor.runFor(3, spec);
  }
  const none = new Map();
  const site = { runs: await createRuns(rig.store).open(), holds: [], ledger: none, incidents: none, power: none, placeOf: () => ({}) };
  const problems = problemsOfWaits(site as unknown as SiteRecords).toSorted((one, other) => one.what.localeCompare(other.what));
  expect(problems.map(({ severity, what }) => `${severity}: ${what}`)).toEqual([
    expect.stringMatching(
      /^urgent: toy of box is paused, and box is off: Lightsout crashed 3 times.*cancel \w+, then lightsout power on box$/,
    ),
    expect.stringMatching(/^normal: toy of other is paused: .*resume \w+ did-not-happen/),
  ]);
});

const slowly = (rig: Rig) => async () => {
  await rig.clock.sleep(2000);
  return { is: "not-done", seen: "on" } as const;
};

test.for<[string, (step: Step, rig: Rig) => Promise<unknown>]>([
  ["sleeps", (step) => step.sleep("nap", "50m")],
  ["waits for an event", (step) => step.waitFor("nudge", nudged, { within: "50m" })],
  ["waits for approval", (step) => step.approve("ask", { ask: "May I?", plan: {}, within: "50m" })],
  ["is between two probes", (step) => step.until("probe", async () => false, { every: "10m", within: "50m" })],
  ["waits for the effect of an act", (step, rig) => step.act("off", turn(rig.box.port, "off", { settle: "10m" }))],
])("promise 22: a run that %s does not park", async ([, wait]) => {
  const rig = createRig({ faults: { ignores: 1 } });
  const spec = toyFunction(async ({ step }) => void (await wait(step, rig)));
  const id = await rig.send(pressed, { machine: "box" });
  await fiveLives(rig, { functions: [spec], events: [nudged] });
  expect((await rig.entries(spec, id)).flatMap((entry) => (entry.is === "fenced" ? entry.crashes : []))).toEqual([0, 0, 0, 0]);
});

test("promise 22: runs that wait for a guard, a machine or a slot outlast the run that crashes their worker", async () => {
  const rig = createRig();
  const supervisor = supervise(rig, { guards: [says("hold", async () => ({ says: "wait", reason: "held" }))], slots: 1 });
  // The crashes come while its machine is being observed.
  const held = toyFunction(async ({ ports, step }) => void (await step.act("off", turn(ports.box, "off", { before: slowly(rig) }))));
  const poison = toyFunction(async ({ step }) => void (await step.run("work", () => rig.clock.sleep(1000).then(supervisor.crash))), {
    ...{ id: "poison", on: nudged as never, acts: [], own: "added" },
  });
  const waiting = [await rig.send(pressed, { machine: "box" }), await rig.send(pressed, { machine: "box" })];
  await supervisor.runFor(1, held, poison);
  const both = [await rig.send(nudged, { machine: "a", n: 0 }), await rig.send(nudged, { machine: "b", n: 0 })];
  await supervisor.runFor(5, held, poison);
  for (const id of waiting) expect(await statusOf(rig, held, id)).toBe("waiting");
  for (const id of both) expect(await statusOf(rig, poison, id)).toBe("parked");
  // The run that waited for the slot was given its own three tries.
  expect(supervisor.crashes).toBe(6);
});

test("promise 22: progress between the crashes starts the count again", async () => {
  const rig = createRig();
  const spec = toyFunction(async ({ step }) => {
    for (let part = 0; part < 20; part += 1) await step.run(`part ${part}`, () => rig.clock.sleep(25_000));
  });
  const id = await rig.send(pressed, { machine: "box" });
  await fiveLives(rig, { functions: [spec] });
  await rig.spawn({ functions: [spec] });
  await rig.until(async () => (await statusOf(rig, spec, id)) === "finished", 600_000);
  expect(await records(rig)).toEqual([]);
});

test("promise 22: a run that its living worker gives up and takes again does not park", async () => {
  const rig = createRig();
  let calls = 0;
  const spec = toyFunction(async ({ step }) => {
    await step.run("work", () => (++calls < 6 ? Promise.reject(new RunLostError(step.self.run)) : undefined));
  });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.spawn({ functions: [spec] });
  await rig.untilLine(spec, id, "finished ok");
  expect([calls, await parkings(rig, spec, id)]).toEqual([6, []]);
});

test("promise 22: a lost lease is no crash", async () => {
  const rig = createRig();
  const spec = toyFunction(({ step }) => hang(step));
  const id = await rig.send(pressed, { machine: "box" });
  await rig.spawn({ functions: [spec] });
  for (let losses = 0; losses < 5; losses += 1) {
    await rig.clock.sleep(30_001);
    for (const { key, revision } of await rig.store.kv.list("leases")) await rig.store.kv.delete("leases", key, revision);
  }
  await rig.clock.sleep(30_000);
  expect((await rig.lines(spec, id)).slice(1)).toEqual(Array(5).fill("fenced"));
});

test("promise 22: clean stops do not count", async () => {
  const rig = createRig();
  const spec = toyFunction(({ step }) => step.run("hang", never, { timeout: "70s" }));
  const id = await rig.send(pressed, { machine: "box" });
  await fiveLives(rig, { functions: [spec] }, ({ worker }) => worker.stop());
  expect((await rig.lines(spec, id)).slice(1).join(" ")).toMatch(/^released( fenced released){4}$/);
});

test.for(["added", "replacement", "caused"] as const)("promise 17: forty hanging steps (%s) delay no other function", async (kind) => {
  const rig = createRig();
  const relayed = defineEvent("box-relayed", { origin: "external", schema: pressed.schema, key: pressed.key });
  const relay = toyFunction(({ event, step }) => step.emit("relay", relayed, event.data), {
    id: "relay",
    on: nudged as never,
    acts: [],
    own: "added",
  });
  let hangs = 0;
  const stuck = toyFunction(
    ({ step }) => {
      hangs += 1;
      return hang(step);
    },
    { id: "stuck", on: relayed as never, acts: [], ...(kind !== "caused" && { own: kind }) },
  );
  await rig.spawn({ functions: [cycle, relay, stuck] });
  for (let count = 0; count < 40; count += 1) await rig.send(nudged, { machine: `m${count}`, n: 0 });
  await rig.until(() => hangs === 40, 60_000);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(10_000);
  expect((await rig.lines(cycle, id)).at(-1)).toBe("finished ok");
});

test("promise 17: the runs of a function whose slots are full do not hold up later events", async () => {
  const rig = createRig();
  const added = toyFunction(({ step }) => hang(step), { id: "added", on: nudged as never, acts: [], own: "added" });
  await rig.spawn({ functions: [cycle, added], slots: 1 });
  for (let count = 0; count < 100; count += 1) await rig.send(nudged, { machine: `m${count}`, n: 0 });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(10_000);
  expect((await rig.lines(cycle, id)).at(-1)).toBe("finished ok");
});

test("promise 17: after a crash, the runs of added functions are taken over last", async () => {
  const rig = createRig();
  const added = toyFunction(({ step }) => hang(step), { id: "added", on: nudged as never, acts: [], own: "added" });
  const functions = [added, toyFunction(({ step }) => hang(step))];
  const { kill } = await rig.spawn({ functions });
  for (let count = 0; count < 10; count += 1) await rig.send(nudged, { machine: `m${count}`, n: 0 });
  await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(30_000);
  kill();
  const taken: string[] = [];
  await rig.spawn({ functions, log: { fact: (run) => void taken.push(run.function), note: () => undefined } });
  await rig.until(() => taken.length === 11);
  expect(taken[0]).toBe("toy");
});
