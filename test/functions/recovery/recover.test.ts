import { expect, test } from "vitest";
import { planEvent } from "#events";
import powerOff from "#functions/power/power-off.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import recover from "#functions/recovery/recover.ts";
import recoverEach from "#functions/recovery/recover-each.ts";
import { lastOf, lost, type Rig, rack, seenToGo, shows, startRig, untouched } from "../rig.ts";

const functions = [nodeLost, recover, recoverEach, powerOff];
/** So many that four may be lost without a storm. */
const fleet = Array.from({ length: 40 }, (_, index) => `gpu-${String(index + 1).padStart(2, "0")}`);

/** Three of ten machines hang at once, which is a storm, and their recoveries are held back. */
async function storm(): Promise<Rig> {
  const rig = await startRig({ machines: rack, watch: true, functions });
  await rig.clock.sleep(120_000);
  for (const name of rack.slice(0, 3)) rig.world.machine(name).hang();
  await rig.until("all are missed", async () => (await Array.fromAsync(rig.worker.runs.newest())).length === 3);
  const [run] = await rig.runsOf("gpu-01");
  await shows(rig, run?.run ?? "", "too many machines in the fleet stopped responding at once");
  return rig;
}

test("during a storm a person can have one machine recovered, and the others keep waiting", async () => {
  const rig = await storm();
  const run = await rig.say("recovery-requested", { machine: "gpu-01" });
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machine("gpu-01").did).toMatchObject({ off: 1, on: 1, cordon: 1, uncordon: 1, taint: 1, untaint: 1 });
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
  const [held] = await rig.runsOf("gpu-01");
  expect(held).toMatchObject({ function: "node-lost", status: "finished" });
});

test("several machines are recovered one after another up to the first failure, and the result names what was done and what was not", async () => {
  const rig = await storm();
  rig.world.machine("gpu-02").host.neverBoots = true;
  const run = await rig.say("recoveries-requested", { machines: ["gpu-01", "gpu-02", "gpu-03"] });
  await rig.until("the first is cut", () => rig.world.machine("gpu-01").did.off === 1);
  expect(rig.world.machine("gpu-02").did.off).toBe(0);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toMatch(/gpu-02: failed: .*did not rejoin.* Recovered: gpu-01\. Not started: gpu-03/);
  expect(rig.world.machine("gpu-03").did).toEqual(untouched);
});

test("whoever cancels the recovery of several machines cancels the one that waits too, but not one that is already switched off", async () => {
  const rig = await storm();
  const waits = await rig.say("recoveries-requested", { machines: ["gpu-01", "gpu-02"] });
  await rig.say("hold-requested", { scope: "machine", name: "gpu-01", reason: "I look at it" });
  await rig.until("it waits", async () => (await rig.runsOf("gpu-01")).some(({ function: name }) => name === "recover"));
  await rig.say("run-cancel-requested", { run: waits, reason: "it is the switch" });
  await rig.until("both have ended", async () => (await rig.runsOf("gpu-01")).every(({ status }) => status === "finished"));
  await rig.say("hold-released", { scope: "machine", name: "gpu-01" });
  await rig.clock.sleep(1_800_000);
  expect(rig.world.machine("gpu-01").writes).toEqual([]);

  const cuts = await rig.say("recoveries-requested", { machines: ["gpu-02"] });
  await rig.until("it is cut", () => rig.world.machine("gpu-02").did.off === 1);
  await rig.say("run-cancel-requested", { run: cuts });
  await rig.until("it is back", () => rig.world.machine("gpu-02").up());
});

test("while a person holds the machine that is recovered first, the others that were lost with it do not wait", async () => {
  const rig = await startRig({ machines: rack, watch: true, functions });
  await rig.clock.sleep(120_000);
  const boxes = [rig.world.machine("gpu-01"), rig.world.machine("gpu-02")];
  for (const box of boxes) box.hang();
  await rig.until("one is cut", () => boxes.some((box) => box.did.off === 1));
  const first = boxes.find((box) => box.did.off === 1);
  await rig.say("hold-requested", { scope: "machine", name: first?.name, reason: "I look at its power supply" });
  await rig.until("the other is back", () => boxes.some((box) => box !== first && box.did.on === 1 && box.up()));
  expect(first?.did.on).toBe(0);
});

test("a machine that comes back by itself before its turn does not count as a failure", async () => {
  const rig = await storm();
  const run = await rig.say("recoveries-requested", { machines: ["gpu-01", "gpu-02"] });
  await rig.until("the first is cut", () => rig.world.machine("gpu-01").did.off === 1);
  rig.world.machine("gpu-02").press("off");
  rig.world.machine("gpu-02").press("on", 1000);
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machine("gpu-02").writes).toEqual([]);
});

test("a storm is one entry on the list of what needs a person, and ends ten minutes after all machines are back", async () => {
  const rig = await startRig({
    machines: rack.map((name, index) => ({ name, domains: [index < 5 ? "switch:a" : "switch:b"] })),
    watch: true,
  });
  await rig.clock.sleep(120_000);
  const cut = rack.slice(0, 4).map((name) => rig.world.machine(name));
  for (const box of cut) box.isolate();
  const entries = () => rig.runtime.attention.all();
  await rig.until("all four are told", async () => (await entries())[0]?.machines.length === 4);
  expect(await entries()).toEqual([
    {
      id: "storm/the fleet",
      kind: "storm",
      help: "lightsout help problem storm",
      actions: expect.arrayContaining([{ verb: "recover", target: "gpu-01" }]),
      advice: expect.arrayContaining([expect.objectContaining({ text: "lightsout recover", readOnly: true })]),
      hands: expect.stringContaining("Check the switches and the power that these machines share"),
      severity: "urgent",
      what: "4 of 10 machines in the fleet stopped responding at once, which suggests a network problem. Recovery is paused",
      why: "4 of them share switch:a, which has 5 machines",
      machines: rack.slice(0, 4),
      down: true,
      commands: ["lightsout recover", "lightsout recover gpu-01", 'lightsout hold gpu-01 --for 1d --reason "out of service"'],
      since: expect.any(String),
    },
  ]);
  for (const box of cut) box.isolate(false);
  await rig.clock.sleep(9 * 60_000);
  expect(await entries()).toMatchObject([{ id: "storm/the fleet", severity: "normal", machines: [] }]);
  await rig.clock.sleep(3 * 60_000);
  expect(await entries()).toEqual([]);
});

test("a plan during a storm says what would be done, and does nothing", async () => {
  const rig = await storm();
  const incoming = { type: "recovery-requested", data: { machine: "gpu-01" }, origin: "operator", source: "test", actor: "alice" } as const;
  const [plan] = await planEvent(rig.runtime, incoming);
  expect(plan?.function).toBe("recover");
  expect(plan?.stops).toBeUndefined();
  expect(plan?.steps.map(({ step }) => step)).toEqual(
    expect.arrayContaining(["cordon", "power off", "taint it out of service", "power on"]),
  );
  // The machine is still on, so this check would refuse if the plan made it.
  expect(plan?.steps).toContainEqual(expect.objectContaining({ step: "read Off a second time", what: "assumes that it passes" }));
  expect(rig.world.machine("gpu-01").did).toEqual(untouched);
});

test.each<[string, (rig: Rig) => Promise<unknown>, string]>([
  ["a hold", (rig) => rig.say("hold-requested", { scope: "machine", name: "gpu-01", reason: "fans" }), "held by alice"],
  [
    "a person who wants the machine off",
    (rig) => rig.runtime.ledger.change("gpu-01", (now) => ({ ...now, want: "off", by: "bob", why: "new fans" })),
    "bob requested power off (new fans)",
  ],
])("an order to recover does not override %s", async (_, say, why) => {
  const rig = await storm();
  await say(rig);
  const run = await rig.say("recovery-requested", { machine: "gpu-01" });
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain(why);
  expect(rig.world.machine("gpu-01").did).toEqual(untouched);
});

test("an order to recover overrides a used-up budget, and uses none", async () => {
  const rig = await startRig({ machines: rack, functions });
  for (let round = 0; round < 2; round += 1) expect(await rig.ended(await lost(rig))).toBe("ok");
  await shows(rig, await lost(rig), "gpu-02's budget is used up");
  expect(await rig.ended(await rig.say("recovery-requested", { machine: "gpu-02" }))).toBe("ok");
  expect(rig.world.machine("gpu-02").did.on).toBe(3);
  expect(await rig.runtime.reservations.uses("machine/gpu-02")).toHaveLength(2);
});

test("an order to recover a machine that was power-cycled a moment ago does not power-cycle it again", async () => {
  const rig = await startRig({ machines: rack, functions });
  rig.world.machine("gpu-02").host.bootMs = 120_000;
  await lost(rig);
  const box = rig.world.machine("gpu-02");
  await rig.until("it is on its way back", () => box.did.on === 1);
  const run = await rig.say("recovery-requested", { machine: "gpu-02" });
  await rig.ended(run);
  await rig.until("it serves", () => box.up());
  expect(box.writes.map(({ verb }) => verb)).toEqual(["force-off", "power-on"]);
});

test("two machines lost within minutes: the second is not touched before the first is back and proven", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  const [one, other] = [rig.world.machine("gpu-01"), rig.world.machine("gpu-02")];
  one.hang();
  other.hang();
  const first = () => [one, other].find((box) => box.did.cordon > 0);
  await rig.until("one is begun with", first);
  const begunWith = first()?.name;
  const second = begunWith === one.name ? other : one;
  const [waiting] = await rig.runsOf(second.name);
  await shows(rig, waiting?.run ?? "", `${begunWith}, which failed at the same time, is being recovered first`);
  expect(await rig.ended(waiting?.run ?? "")).toBe("ok");
  const [proven] = await rig.runsOf(begunWith ?? "");
  const back = (await rig.journal(proven?.run ?? "")).findLast((entry) => entry.is === "done" && entry.step === "uncordon");
  const begun = (await rig.journal(waiting?.run ?? "")).find((entry) => entry.is === "intent");
  expect(begun?.at).toBeGreaterThanOrEqual(back?.at ?? Number.POSITIVE_INFINITY);
});

test("two machines lost within minutes: if the first does not come back, a person decides about the second", async () => {
  const rig = await startRig({ machines: rack, watch: true, functions });
  await rig.clock.sleep(120_000);
  const boxes = [rig.world.machine("gpu-01"), rig.world.machine("gpu-02")];
  for (const box of boxes) {
    box.host.neverBoots = true;
    box.hang();
  }
  await rig.until("one is cut", () => boxes.some((box) => box.did.off === 1));
  const second = boxes.find((box) => box.did.off === 0);
  const [waiting] = await rig.runsOf(second?.name ?? "");
  await shows(rig, waiting?.run ?? "", `did not come back (run`);
  await rig.clock.sleep(6 * 3_600_000);
  expect(second?.did).toEqual(untouched);
  Object.assign(second?.host ?? {}, { neverBoots: false });
  expect(await rig.ended(await rig.say("recovery-requested", { machine: second?.name }))).toBe("ok");
});

test("an order to recover a machine whose Node was deleted after the loss recovers it", async () => {
  const rig = await storm();
  rig.world.machine("gpu-01").node.exists = false;
  const run = await rig.say("recovery-requested", { machine: "gpu-01" });
  await rig.until("it is started anew", () => rig.world.machine("gpu-01").did.on === 1, 5 * 60_000);
  expect(await rig.ended(run)).toBe("ok");
});

test("an order to recover a machine after a power failure asks nothing if its owner allows it to be switched on", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, foundOff: "power-on" as const })), functions });
  const box = rig.world.machine("gpu-02");
  box.press("off");
  box.bmc.log = [{ at: new Date(rig.clock.now()).toISOString(), severity: "critical", message: "AC lost", power: "ac-lost" }];
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  expect(await rig.ended(await rig.say("recovery-requested", { machine: "gpu-02" }))).toBe("ok");
});

test("machines lost within minutes: if the first does not come back, the others wait for a person, even for days", async () => {
  const rig = await startRig({ machines: fleet, watch: true });
  await rig.clock.sleep(120_000);
  const boxes = fleet.slice(0, 3).map((name) => rig.world.machine(name));
  for (const box of boxes) {
    box.host.neverBoots = true;
    box.hang();
  }
  await rig.clock.sleep(3_600_000);
  // A jump of the clock replaces two days of waiting.
  rig.clock.set(48 * 3_600_000);
  await rig.clock.sleep(3_600_000);
  expect(boxes.map((box) => box.did.off).toSorted()).toEqual([0, 0, 1]);
});

test("machines lost within minutes: a machine that comes back before its power is cut proves nothing for the others", async () => {
  const rig = await startRig({ machines: fleet, watch: true });
  await rig.clock.sleep(120_000);
  const boxes = fleet.slice(0, 4).map((name) => rig.world.machine(name));
  const idle = { firmwareUpdate: false, raw: "idle" };
  for (const box of boxes) {
    // The machine that is cordoned first then shows a sign of life, so its power is not cut.
    const isFirst = () => box.did.cordon > 0 && boxes.every((other) => other === box || other.did.cordon === 0);
    Object.defineProperty(box.bmc, "activity", { get: () => (isFirst() ? { firmwareUpdate: true, raw: "updating BIOS" } : idle) });
    box.host.neverBoots = true;
    box.hang();
  }
  const first = () => boxes.find((box) => box.did.cordon > 0);
  await rig.until("one is begun with", first);
  const back = first();
  await rig.clock.sleep(60_000);
  expect(back?.writes).toEqual([]);
  Object.assign(back?.host ?? {}, { neverBoots: false });
  back?.press("off");
  back?.press("on", 1000);
  await rig.clock.sleep(3_600_000);
  expect(back?.isReady()).toBe(true);
  expect(boxes.flatMap((box) => box.writes.filter(({ verb }) => verb === "force-off"))).toHaveLength(1);
});
