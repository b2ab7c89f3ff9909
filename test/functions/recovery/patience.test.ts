import { expect, test } from "vitest";
import { createRecords, hardwareRecord, milliseconds } from "#events";
import { explainMachine } from "#functions/operator/why.ts";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { learnPatience } from "#functions/shared/rules/recovery/patience.ts";
import { rack, startRig, untouched } from "../rig.ts";

const name = "gpu-02";
const GiB = 2 ** 30;

/** A site without a written patience. With `bootSeconds`, the machine has passed a drill with a boot of that length. */
async function site(bootSeconds?: number, options: Partial<Parameters<typeof startRig>[0]> = {}) {
  const rig = await startRig({
    machines: rack.slice(0, 6),
    watch: true,
    functions: [nodeLost, drill, powerCycle],
    written: {},
    ...options,
  });
  const box = rig.world.machine(name);
  const pass = (seconds: number) => rig.clock.sleep(seconds * 1000);
  Object.assign(box.host, { memory: 64 * GiB, bootMs: (bootSeconds ?? 30) * 1000 });
  if (bootSeconds !== undefined) {
    const run = await rig.say("drill-requested", { machine: name, forceOff: false });
    await rig.answer(run, true);
    expect(await rig.ended(run)).toBe("ok");
  }
  await pass(60);
  const cuts = () => box.writes.filter(({ verb }) => verb === "force-off");
  const sources = { ports: rig.ports, runtime: rig.runtime, runs: rig.worker.runs };
  return {
    rig,
    box,
    pass,
    cuts,
    patience: () => milliseconds(rig.ports.inventory.patience(name)) / 1000,
    why: () => explainMachine(name, { ...sources, guardsOver: () => [], frozen: async () => undefined, drills: false, arms: undefined }),
    /** The seconds from now until the power is cut. */
    async untilCut() {
      const from = rig.clock.mono();
      await rig.until("it is cut", () => cuts().length > 0);
      return ((cuts()[0]?.at ?? 0) - from) / 1000;
    },
  };
}

/** The last lease is up to 10 s older than the failure. */
const around = (seconds: number) =>
  expect.toSatisfy((found: number) => found >= seconds - 11 && found <= seconds + 3, `about ${seconds} s`);

test.each([
  ["nothing is measured", undefined, {}, 300],
  ["it boots quickly", 20, {}, 90],
  ["it has five minutes of POST", 320, {}, 439],
  ["its patience is written", 320, { patience: "100s", written: { patience: "100s" } }, 100],
  ["only a long bootTime is written", undefined, { written: { bootTime: "8m" } }, 630],
] as const)("a machine that hangs is cut when its patience is over, from its last sign of life: %s", async (_, boot, options, seconds) => {
  const { box, patience, untilCut } = await site(boot, { machines: rack.map((name) => ({ name, bootTime: "10m" })), ...options });
  expect(patience()).toEqual(around(seconds + 2));
  box.hang();
  expect(await untilCut()).toEqual(around(patience()));
});

test.each([10, 35, 48, 60, 75, 90, 120, 200, 290, 420, 850])(
  "a machine that boots in %i s is never cut when it restarts by itself",
  async (boot) => {
    const { box, pass, rig } = await site(boot, { machines: rack.slice(0, 3).map((name) => ({ name, bootTime: "10m" })) });
    const before = { ...box.did };
    // Quick restarts come first, and each begins at another time between two leases.
    for (const how of ["kexec", "kexec", "firmware", "kexec", "firmware"] as const) {
      box.panic(10_000, how);
      await pass(10 + boot);
      await rig.until("it is back", () => box.isReady());
      await pass(23 + (10 - ((rig.clock.mono() / 1000) % 10)) + (how === "kexec" ? 0 : 6));
    }
    expect(box.did).toEqual(before);
    expect(await rig.runtime.incidents.of(name)).not.toMatchObject({ state: "open" });
  },
);

test("the longest recent cold boot counts, and no number of kexec boots shortens it", async () => {
  const { box, pass, patience, rig } = await site(200);
  const learned = patience();
  box.host.bootMs = 60_000;
  for (let count = 0; count < 11; count += 1) {
    box.goDown("kexec");
    await pass(60);
  }
  const cycle = async () => {
    await rig.ended(await rig.say("power-cycle", { machine: name }));
    await pass(5);
  };
  await cycle();
  expect(patience()).toBe(learned);
  for (let count = 0; count < 4; count += 1) await cycle();
  expect(patience()).toEqual(around(116));
});

test("other memory or firmware ends what was learned, until a cold boot is measured again", async () => {
  const { box, pass, patience, rig } = await site(20);
  const flash = async (bios: string) => {
    await createRecords(rig.runtime.store.kv, "seen").change(hardwareRecord.key(name), () => ({ firmware: { bios }, faults: [] }));
    await pass(1);
  };
  const restartWith = async (memory: number) => {
    box.goDown("firmware");
    await pass(5);
    box.host.memory = memory;
    await pass(60);
  };
  await flash("2.1");
  await restartWith(64 * GiB - 4096);
  expect(patience()).toBe(90);
  await flash("2.2");
  expect(patience()).toBe(300);
  await rig.ended(await rig.say("power-cycle", { machine: name }));
  await pass(5);
  expect(patience()).toBe(90);
  await restartWith(512 * GiB);
  expect(patience()).toBe(300);
});

test.each([
  [[1, 56], 0, 105],
  [[56, 18, 1], 0, 1380],
  [[56], 0, 1530],
  [[1, 40], 30, 3030],
])("a boot that has waited for something else is no measure: boots of %j minutes, bootTime %d", (took, bootTime, seconds) => {
  const boots = took.map((minutes) => ({ tookMs: minutes * 60_000 }));
  expect(learnPatience(boots, {}, bootTime * 60_000)).toBe(seconds * 1000);
});

test("a slow machine does not get less time because its firmware has changed", () => {
  expect(learnPatience([{ tookMs: 600_000, hardware: { bios: "1" } }], { bios: "2" })).toBe(780_000);
});

test.each([
  [{}, 390],
  [{ patience: "100s", written: { patience: "100s" } }, 100],
] as const)("a Node that has announced a shutdown gets five minutes more, unless its patience is written", async (options, seconds) => {
  const { box, pass, untilCut } = await site(20, options);
  box.host.sick = "node is shutting down";
  await pass(15);
  box.hang();
  expect(await untilCut()).toEqual(around(seconds));
});

test.each<[string, (box: Awaited<ReturnType<typeof site>>["box"], shows: boolean) => unknown]>([
  ["its BMC shows a start", (box, booting) => Object.assign(box.bmc, { activity: { firmwareUpdate: false, booting, raw: "POST" } })],
  ["its kubelet answers", (box, kubeletAnswers) => Object.assign(box.host, { kubeletAnswers })],
  ["its BMC has no power either", (box, silent) => Object.assign(box.bmc, { silent })],
])("the wait begins again after %s", async (_, show) => {
  const { box, pass, untilCut } = await site(20);
  box.hang();
  await pass(60);
  show(box, true);
  await pass(200);
  show(box, false);
  const seconds = await untilCut();
  expect(seconds).toBeGreaterThanOrEqual(90);
  expect(seconds).toBeLessThanOrEqual(110);
});

test("a machine that a watchdog resets late in the wait gets its time to boot", async () => {
  const { box, cuts, pass } = await site(40);
  box.hang();
  await pass(70);
  box.press("off");
  box.press("on", 1);
  await pass(600);
  expect([cuts(), box.isReady()]).toEqual([[], true]);
});

test("a machine in a boot loop is cut in the end", async () => {
  const { box, cuts, pass } = await site(20);
  box.hang();
  for (let turn = 0; turn < 20 && cuts().length === 0; turn += 1) {
    box.bmc.activity = { firmwareUpdate: false, booting: turn % 2 === 1, raw: "POST" };
    await pass(60);
  }
  expect(cuts()).toHaveLength(1);
});

test("a recovery that was held back does not cut a machine that has been back since, and now restarts by itself", async () => {
  const { box, cuts, pass, rig } = await site(150);
  await rig.say("freeze-requested", { reason: "the network" });
  box.isolate();
  await pass(3600);
  box.isolate(false);
  await pass(15);
  box.panic(10_000);
  await pass(50);
  await rig.say("freeze-released", {});
  await pass(600);
  expect([cuts(), box.isReady()]).toEqual([[], true]);
});

test("a report by another program, before the machine failed, does not shorten its wait", async () => {
  const { box, pass, rig, untilCut } = await site(20);
  await rig.say("node-lost", { machine: name }, { origin: "external" });
  await pass(40);
  box.hang();
  expect(await untilCut()).toSatisfy((seconds: number) => seconds >= 80 && seconds <= 105);
});

test("a machine that was off for hours and is wanted on again gets its whole patience", async () => {
  const { box, pass, rig } = await site(100);
  await rig.runtime.ledger.change(name, (now) => ({ ...now, want: "off" }));
  box.press("off");
  await pass(3600);
  box.press("on");
  await rig.runtime.ledger.change(name, (now) => ({ ...now, want: "on" }));
  await pass(300);
  const [run] = (await rig.runsOf(name)).filter((one) => one.function === "node-lost");
  expect((await rig.lines(run?.run ?? "")).join()).not.toContain("asked");
  expect(run?.reason).toBe("ok");
});

test("meanwhile why says that the machine is silent, and when Lightsout acts; also in the grace period", async () => {
  const { box, pass, rig, untilCut, why } = await site();
  box.hang();
  await pass(60);
  expect((await why()).answer).toMatch(
    /^It has not responded for 1m.*If it stays unresponsive, Lightsout recovers it in [34]m.*lightsout recover gpu-02$/,
  );
  const promised = (Date.parse((await why()).silence?.until ?? "") - rig.clock.now()) / 1000;
  expect(await untilCut()).toBeCloseTo(promised, -1);

  const other = await site();
  other.rig.world.api.reachable = false;
  other.box.hang();
  await other.pass(100);
  other.rig.world.api.reachable = true;
  await other.pass(20);
  expect((await other.why()).answer).toMatch(/^It has not responded for (19|20)s.*recovers it in 4m 4[01]s/);
  expect(other.box.did).toEqual(untouched);
  expect(await other.untilCut()).toEqual(around(280));
});

test("where a probe takes three seconds, no probe repeats the one before it", async () => {
  const { box, rig, untilCut } = await site(18);
  const { os } = rig.world.ports;
  const { signsOfLife } = os;
  os.signsOfLife = (machine) => rig.clock.sleep(3000).then(() => signsOfLife(machine));
  box.pods = [{ name: "db-0", owner: "StatefulSet/db" }];
  const failedAt = rig.clock.mono();
  box.hang();
  const cutAfter = await untilCut();
  await rig.until("it is tainted", () => box.node.taintedAt !== undefined);
  const taintedAfter = ((box.node.taintedAt ?? 0) - failedAt) / 1000;
  // One probe ends the wait, and one comes before the cut.
  expect(cutAfter).toBeLessThanOrEqual(90 + 2 * 3 + 2);
  expect(taintedAfter).toBeLessThanOrEqual(cutAfter + 2 + 10 + 2 * 3);
});
