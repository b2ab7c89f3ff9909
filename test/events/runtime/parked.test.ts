import { expect, test } from "vitest";
import { type LedgerEntry, runCancelRequested, runResumeRequested, UnsupportedError } from "#events";
import { createRig, type Rig } from "./rig.ts";
import { pressed, toyFunction, turn } from "./toy.ts";

const cordon = { kind: "cordon", machine: "box", undo: "kubectl uncordon box" } as const;
const spec = toyFunction(async ({ step, ports }) => {
  await step.run("cordon", () => 1, { leaves: cordon });
  await step.act("off", turn(ports.box, "off"));
  await step.run("uncordon", () => 1, { clears: "cordon" });
});

type ResumeDecision = "happened" | "did-not-happen" | "abandon";
const say = (rig: Rig, id: string, word: ResumeDecision, { step = "off", ...about }: { step?: string; id?: string } = {}) =>
  rig.send(runResumeRequested, { run: rig.run(spec, id), step, word }, { actor: "ana", ...about });

/** A rig whose run has parked: the box ignored both attempts. */
async function parked(ignores = 2) {
  const rig = createRig({ faults: { ignores } });
  const life = await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(spec, id, "parked");
  await life.worker.idle();
  return { rig, id, ...life };
}

const eventsOf = async (rig: Rig, type: string) =>
  (await rig.store.log.read("events", `*.${type}.>`)).map((record) => (record.data as { data: Record<string, unknown> }).data);

test("promise 20: a parked run is reported with its undo commands, and shows why it waits", async () => {
  const { rig, id, worker } = await parked();
  const undo = ["turn the box on by hand", "kubectl uncordon box"];
  const reason = "force-off had no effect after 2 attempts (last seen: on; device response: 204)";
  expect(await eventsOf(rig, "run-parked")).toEqual([
    { run: rig.run(spec, id), function: "toy", machine: "box", step: "off", reason, undo },
  ]);
  const shown = await worker.runs.get(rig.run(spec, id));
  expect(shown).toMatchObject({ status: "parked", step: "off", reason, obligations: [cordon] });
  expect(shown?.nextWake).toBeUndefined();
  await rig.clock.sleep(86_400_000);
  expect(rig.box.writes).toHaveLength(2);
});

test("promise 15: a parked run keeps its machine", async () => {
  const { rig, id } = await parked();
  const second = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(spec, second, `held "claim": box is busy with toy (run ${rig.run(spec, id)})`);
});

test("parked: after happened the run continues without repeating the act", async () => {
  const { rig, id } = await parked();
  await say(rig, id, "happened");
  await rig.untilLine(spec, id, "finished ok");
  expect((await rig.lines(spec, id)).slice(-5)).toEqual([
    'word "off" happened by ana',
    'outcome "off" done: ana says: happened',
    "cleared cordon",
    'done "uncordon" 1',
    "finished ok",
  ]);
  expect(rig.box.writes).toHaveLength(2);
});

test("parked: after did-not-happen the run tries again, with all its attempts", async () => {
  const { rig, id } = await parked(3);
  await say(rig, id, "did-not-happen");
  await rig.untilLine(spec, id, "finished ok");
  expect(rig.box.writes).toHaveLength(4);
});

test("parked: a run that is parked a second time needs a new decision", async () => {
  const { rig, id } = await parked(4);
  await say(rig, id, "did-not-happen", { id: "first" });
  await rig.until(() => rig.box.writes.length === 4);
  await rig.clock.sleep(600_000);
  await say(rig, id, "did-not-happen", { id: "first" });
  await rig.clock.sleep(600_000);
  expect((await rig.lines(spec, id)).at(-1)).toContain("parked");
  await say(rig, id, "happened");
  await rig.untilLine(spec, id, "finished ok");
});

test("parked: abandon ends the run as cancelled, releases the machine, and hands its marks to the next run", async () => {
  const { rig, id, worker } = await parked();
  await say(rig, id, "abandon");
  await rig.untilLine(spec, id, "finished cancelled: abandoned by ana");
  await worker.idle();
  const { claims, ledger } = worker.runtime;
  expect(await ledger.of("box")).toMatchObject({ left: { obligations: [cordon] } });
  expect((await ledger.of("box")).quarantine).toBeUndefined();
  expect(await claims.holder("box")).toBeUndefined();
});

test("parked: a decision for another step, or a second decision, is ignored", async () => {
  const { rig, id } = await parked(9);
  await say(rig, id, "happened", { step: "uncordon" });
  await rig.clock.sleep(60_000);
  expect((await rig.lines(spec, id)).at(-1)).toContain("parked");
  await say(rig, id, "did-not-happen");
  await say(rig, id, "happened");
  await rig.until(() => rig.box.writes.length === 4);
  await rig.clock.sleep(600_000);
  const lines = await rig.lines(spec, id);
  expect(lines.filter((line) => line.startsWith("word"))).toEqual(['word "off" did-not-happen by ana']);
  expect(lines.at(-1)).toContain("parked");
});

test("parked: a decision given while no worker ran is applied once by the next worker", async () => {
  const { rig, id, kill } = await parked();
  kill();
  await say(rig, id, "happened");
  await rig.clock.sleep(600_000);
  await rig.spawn({ functions: [spec] });
  await rig.spawn({ functions: [spec] });
  await rig.untilLine(spec, id, "finished ok");
  expect((await rig.lines(spec, id)).filter((line) => line.startsWith("word"))).toHaveLength(1);
});

test("parked: a decision given at the moment of parking is applied", async () => {
  for (let turns = 0; turns < 60; turns += 3) {
    const rig = createRig({ faults: { ignores: 2 } });
    const id = await rig.send(pressed, { machine: "box" });
    // The person's decision and the parking are only microtasks apart, one more in every round.
    await rig.store.log.follow("journal", ">", 0, async ({ data }) => {
      if ((data as { is?: string }).is !== "parked") return;
      for (let turn = 0; turn < turns; turn += 1) await Promise.resolve();
      await say(rig, id, "happened");
    });
    await rig.spawn({ functions: [spec] });
    await rig.untilLine(spec, id, "finished ok");
    expect((await rig.lines(spec, id)).filter((line) => line.startsWith("word"))).toHaveLength(1);
  }
});

test("parked: a cancellation ends the run", async () => {
  const { rig, id } = await parked();
  await rig.send(runCancelRequested, { run: rig.run(spec, id) }, { actor: "ana" });
  await rig.untilLine(spec, id, "finished cancelled: by ana");
});

test.each(["cancelled", "abandoned", "cancelled while no worker ran"])(
  "parked, and its function was removed: after %s by a person the run ends, its machine is free and its marks are handed on",
  async (how) => {
    const { rig, id, kill } = await parked();
    const run = rig.run(spec, id);
    kill();
    const end = () => (how === "abandoned" ? say(rig, id, "abandon") : rig.send(runCancelRequested, { run }, { actor: "ana" }));
    if (how.endsWith("ran")) await end();
    const next = toyFunction(async ({ step }) => void (await step.run("uncordon", () => 1, { clears: "cordon" })), { id: "next" });
    const { worker } = await rig.spawn({ functions: [next] });
    const { attention, claims, ledger } = worker.runtime;
    if (!how.endsWith("ran")) {
      await rig.until(async () => (await attention.all()).some(({ commands }) => commands.includes(`lightsout cancel ${run}`)));
      expect((await claims.holder("box"))?.run).toBe(run);
      await end();
    }
    await rig.until(async () => (await worker.runs.get(run))?.status === "finished", 30_000);
    expect((await rig.lines(spec, id)).at(-1)).toMatch(/^finished cancelled: (abandoned )?by ana$/);
    expect(await claims.holder("box")).toBeUndefined();
    expect(await ledger.of("box")).toMatchObject({ left: { run, obligations: [cordon] } });
    expect(await attention.all()).toEqual([]);
    const after = await rig.send(pressed, { machine: "box" });
    await rig.untilLine(next, after, "finished ok");
    await worker.idle();
    expect(await ledger.of("box")).not.toHaveProperty("left");
  },
);

/** What the ledger says of the box after a run of this handler has ended. */
async function after(handler: Parameters<typeof toyFunction>[0], options: Parameters<typeof toyFunction>[1] = {}) {
  const rig = createRig();
  const leaving = toyFunction(handler, options);
  const { worker } = await rig.spawn({ functions: [leaving] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(leaving, id, "finished");
  await worker.idle();
  const { left, quarantine }: LedgerEntry = await worker.runtime.ledger.of("box");
  return {
    left: left?.obligations,
    quarantine: quarantine?.reason,
    told: await eventsOf(rig, "machine-quarantined"),
    run: rig.run(leaving, id),
  };
}

test("promise 18: a run that ends with its own marks still set quarantines the machine and says how to undo them", async () => {
  const { left, quarantine, told, run } = await after(async ({ step }) => void (await step.run("cordon", () => 1, { leaves: cordon })));
  expect(left).toEqual([cordon]);
  expect(quarantine).toBe("toy ended with status ok: ok");
  expect(told).toEqual([{ machine: "box", reason: "toy ended with status ok: ok", run, undo: ["kubectl uncordon box"] }]);
});

test("promise 18: marks that a run leaves on purpose when it ends well are handed to the next run, without a quarantine", async () => {
  const handler: Parameters<typeof toyFunction>[0] = async ({ step }) => void (await step.run("cordon", () => 1, { leaves: cordon }));
  expect(await after(handler, { keeps: ["cordon"] })).toMatchObject({ left: [cordon], quarantine: undefined, told: [] });
  const failing: typeof handler = async (context) => {
    await handler(context);
    throw new Error("gave up");
  };
  expect(await after(failing, { keeps: ["cordon"] })).toMatchObject({
    left: [cordon],
    quarantine: "toy ended with status failed: gave up",
  });
});

test("promise 18: marks that a run took over and did not touch are passed on again and again, and still name the run that set them", async () => {
  const rig = createRig();
  const setting = toyFunction(async ({ step }) => void (await step.run("cordon", () => 1, { leaves: cordon })), { keeps: ["cordon"] });
  const passing = toyFunction(async ({ step }) => step.sleep("look", "1s"), { id: "passing" });
  const first = await rig.spawn({ functions: [setting] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(setting, id, "finished ok");
  await first.worker.stop();
  const { worker } = await rig.spawn({ functions: [passing] });
  for (let passes = 0; passes < 20; passes += 1) {
    await rig.untilLine(passing, await rig.send(pressed, { machine: "box" }), "finished ok");
    await worker.idle();
    const { left, quarantine } = await worker.runtime.ledger.of("box");
    expect([left?.obligations, quarantine]).toEqual([[{ ...cordon, run: rig.run(setting, id) }], undefined]);
  }
});

test("promise 18: marks that were removed are not passed on", async () => {
  const done = await after(async ({ step }) => {
    await step.run("cordon", () => 1, { leaves: cordon });
    await step.run("uncordon", () => 1, { clears: "cordon" });
  });
  expect(done).toMatchObject({ left: undefined, quarantine: undefined, told: [] });
});

test("promise 18: a machine that a person had cordoned stays cordoned", async () => {
  const handler: Parameters<typeof toyFunction>[0] = async ({ step }) => {
    await step.run("cordon", () => ({ wasCordoned: true }), { leaves: cordon, leftNothing: (result) => result.wasCordoned });
  };
  expect(await after(handler)).toMatchObject({ left: undefined, quarantine: undefined, told: [] });
});

test("promise 18: an act that was refused before anything was sent leaves no mark and no quarantine", async () => {
  const override = { kind: "boot-override", machine: "box", undo: "ipmitool chassis bootdev none" } as const;
  const perform = async (): Promise<never> => {
    throw new UnsupportedError("box", "boot-once", "no network boot");
  };
  const ended = await after(async ({ step, ports }) => void (await step.act("arm", turn(ports.box, "off", { leaves: override, perform }))));
  expect(ended).toMatchObject({ left: undefined, quarantine: undefined, told: [] });
  const twice = await after(async ({ step, ports }) => {
    await step.run("armed before", () => 1, { leaves: override });
    await step.act("arm", turn(ports.box, "off", { leaves: override, perform }));
  });
  expect(twice).toMatchObject({ left: [override], quarantine: expect.stringContaining("no network boot") });
});

test("promise 18: a mark is recorded before the work that may set it, so that a crash in between does not lose it", async () => {
  const rig = createRig();
  let kill: () => void = () => undefined;
  const dying = toyFunction(async ({ step }) => {
    await step.run("cordon", () => kill(), { leaves: cordon });
  });
  const first = await rig.spawn({ functions: [dying] });
  kill = first.kill;
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(dying, id, "obliged");
  await rig.send(runCancelRequested, { run: rig.run(dying, id) }, { actor: "ana" });
  const { worker } = await rig.spawn({ functions: [dying] });
  await rig.untilLine(dying, id, "finished cancelled");
  await worker.idle();
  expect((await worker.runtime.ledger.of("box")).left?.obligations).toEqual([cordon]);
});
