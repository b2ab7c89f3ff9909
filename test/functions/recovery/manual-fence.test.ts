import { describe, expect, onTestFinished, test } from "vitest";
import { checkAttestation } from "#config/wire/attested.ts";
import { manualFenceOf } from "#events";
import remove from "#functions/install/remove.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import recover from "#functions/recovery/recover.ts";
import { assemble } from "../assemble.ts";
import { serves } from "../power/outlets/mains-site.ts";
import { lastOf, lost, rack, seenToGo, shows, startRig, untouched } from "../rig.ts";

const machine = "gpu-02";
const minutes = 60_000;
const noBmc = { withoutBmc: true };
const darkBmc = {};
const database = { name: "db-0", owner: "StatefulSet/db", hasClaims: true, volumes: ["pvc-1"] };
const web = { name: "web", owner: "Deployment/web" };

async function start(facts: object = noBmc) {
  const machines = rack.slice(0, 5).map((name) => ({ name, ...(name === machine && facts) }));
  const rig = await startRig({ machines, functions: [nodeLost, recover, powerOff, powerOn, remove] });
  const box = rig.world.machine(machine);
  Object.assign(box, { pods: [database, web], volumes: ["pvc-1"] });
  box.bmc.silent = !("switchedBy" in facts);
  for (const outlet of box.outlets) outlet.silent = true;
  const fence = async () => manualFenceOf(await rig.runtime.incidents.of(machine));
  const reaches = (stage?: string, withinMs = 10 * minutes) =>
    rig.until(`stage ${stage}`, async () => (await fence())?.stage === stage, withinMs);
  const attestation = () => ({ machine, reason: "unplugged", until: new Date(rig.clock.now() + 240 * minutes).toISOString() });
  const confirm = () => rig.say("off-attested", attestation());
  const unplugAndConfirm = () => {
    box.press("off");
    return confirm();
  };
  const expectReturn = async (run: string) => {
    box.press("on");
    await rig.until("it serves", () => serves(box), 10 * minutes);
    expect([await rig.ended(run), box.node.taintedAt, await fence(), rig.world.violations()]).toEqual(["ok", undefined, undefined, []]);
    expect((await rig.runtime.ledger.of(machine)).quarantine).toBeUndefined();
  };
  return { rig, box, fence, reaches, attestation, confirm, unplugAndConfirm, expectReturn };
}

async function startAsked(facts?: object) {
  const site = await start(facts);
  const run = await lost(site.rig);
  await site.reaches("unplug");
  return { ...site, run };
}

async function startFenced(facts?: object) {
  const site = await startAsked(facts);
  await site.unplugAndConfirm();
  await site.reaches("plug-in");
  return site;
}

test.each([
  ["no BMC", { ...noBmc, trust: "ask", pet: true }, "no-bmc"],
  ["a dark BMC", { trust: "ask" }, "silent-bmc"],
  ["a dark plug", { ...noBmc, outlets: 1 }, "silent-outlets"],
  ["a dark BMC and dark outlets", { outlets: 2 }, "silent-outlets"],
  ["no BMC, as a control plane", { ...noBmc, role: "control-plane" }, "no-bmc"],
  ["a failed wake", { switchedBy: "wol", foundOff: "power-on" }, "failed-wake"],
])("with %s, one confirmation frees the pods, and the machine returns with no further command", async (_, facts, cause) => {
  const { box, expectReturn, fence, reaches, rig, run, unplugAndConfirm } = await startAsked(facts);
  expect(await fence()).toEqual({ stage: "unplug", cause, run, pods: ["default/db-0"] });
  await unplugAndConfirm();
  await rig.until("it is tainted", () => box.did.taint === 1, minutes);
  expect((await fence())?.stage).toBe("confirmed");
  await reaches("plug-in");
  expect([box.pods, box.volumes]).toEqual([[], []]);
  await expectReturn(run);
  expect((await rig.journal(run)).filter(({ is }) => is === "asked")).toEqual([]);
  expect(box.writes.map(({ verb }) => verb)).toEqual(cause === "failed-wake" ? ["power-on"] : []);
});

test("the wait for the repair outlasts the attestation and the run's timeout, and holds back no other recovery", async () => {
  const { expectReturn, rig, run } = await startFenced();
  const entries = (await rig.journal(run)).length;
  const stored = await rig.runtime.store.kv.list("incidents");
  await rig.pass(5 * 60);
  expect(await rig.runtime.store.kv.list("incidents")).toEqual(stored);
  expect(await rig.journal(run)).toHaveLength(entries);
  await lost(rig, "gpu-03");
  await rig.until("the other machine is back", () => serves(rig.world.machine("gpu-03")), 10 * minutes);
  await expectReturn(run);
});

test("a machine that an operator has just fenced makes no mass failure of the next hang", async () => {
  const { rig } = await startFenced();
  const run = await lost(rig, "gpu-03");
  await rig.pass(5);
  expect((await rig.journal(run)).filter(({ guard }) => guard === "storm")).toEqual([]);
  expect(rig.world.machine("gpu-03").did.off).toBe(1);
});

test("a dead machine can be confirmed instead of woken", async () => {
  const { box, expectReturn, reaches, rig, unplugAndConfirm } = await start({ switchedBy: "wol" });
  const run = await lost(rig);
  await shows(rig, run, "Wake it now?");
  await reaches("unplug");
  await unplugAndConfirm();
  await reaches("plug-in");
  expect([box.volumes, box.writes]).toEqual([[], []]);
  await expectReturn((await rig.runsOf(machine)).at(-1).run);
});

test("the ordinary recovery continues if the BMC responds again", async () => {
  const { box, reaches, rig, run } = await startAsked(darkBmc);
  box.bmc.silent = false;
  await reaches(undefined, minutes);
  expect([await rig.ended(run), box.did.off, box.did.on]).toEqual(["ok", 1, 1]);
});

test("recover starts a machine that stays off after it is plugged in", async () => {
  const { box, rig } = await startFenced(darkBmc);
  box.bmc.silent = false;
  const run = await rig.say("recovery-requested", { machine });
  await rig.answer(run, true);
  expect([await rig.ended(run), serves(box)]).toEqual(["ok", true]);
});

test("power on starts such a machine too", async () => {
  const { box, fence, rig } = await startFenced(darkBmc);
  box.bmc.silent = false;
  const run = await rig.say("power-on-requested", { machine });
  expect([await rig.ended(run), serves(box), box.node.taintedAt, await fence()]).toEqual(["ok", true, undefined, undefined]);
});

test("a fenced machine can be retired, and its volumes stay free", async () => {
  const { box, reaches, rig } = await startFenced();
  await rig.say("node-retired", { machine, reason: "beyond repair" });
  await reaches(undefined, minutes);
  expect([box.did.untaint, box.node.unschedulable]).toEqual([0, true]);
});

test("a fenced machine can be removed after its confirmation has expired, with a new one", async () => {
  const { box, confirm, rig } = await startFenced();
  await rig.pass(250);
  await confirm();
  const removal = await rig.say("removal-requested", { machine });
  await rig.answer(removal, true);
  expect([await rig.ended(removal), box.node.exists]).toEqual(["ok", false]);
});

test("a cancelled recovery withdraws its request", async () => {
  const { reaches, rig, run } = await startAsked();
  await rig.say("run-cancel-requested", { run });
  await reaches(undefined, minutes);
  expect((await rig.runtime.incidents.of(machine))?.fenceRequest).toBeUndefined();
});

describe("nobody is asked to unplug the machine", () => {
  test.each([
    ["if no pod waits for a fence", ({ box }) => Object.assign(box, { pods: [web], volumes: [] })],
    ["during a flash", ({ rig }) => rig.ports.restrictions.flashes.start(machine, { name: "BIOS", run: "earlier" })],
    ["in a mass failure", ({ rig }) => ["gpu-01", "gpu-03"].map((name) => rig.world.machine(name).isolate())],
  ])("%s", async (_, prepare) => {
    const site = await start(darkBmc);
    await prepare(site);
    await lost(site.rig);
    await site.reaches("check");
    await site.rig.pass(10);
    expect((await site.rig.runtime.incidents.of(machine))?.fenceRequest).toBeUndefined();
  });

  test("while it may be booting", async () => {
    const { reaches, rig, run } = await startAsked();
    await rig.ports.history.noteLife(machine, { lease: "renewed once" }, minutes);
    await shows(rig, run, "for it to boot");
    await reaches(undefined, 0);
    await reaches("unplug");
  });
});

describe("a confirmation frees nothing", () => {
  test.each([noBmc, darkBmc])("while the machine responds (%j)", async (facts) => {
    const { box, confirm, rig } = await startAsked(facts);
    rig.world.ports.os.signsOfLife = async () => [{ service: "kubelet", answered: true, seen: "ok" }];
    await confirm();
    expect(await checkAttestation(machine, rig.ports, rig.clock)).toMatchObject({ counts: false });
    await confirm();
    await rig.pass(2);
    expect([box.did, await rig.ports.manualFences.attestation(machine)]).toEqual([untouched, undefined]);
  });

  const scope = { scope: "machine", name: machine };
  test.each([
    ["a hold", ["hold-requested", { ...scope, reason: "repairs" }], ["hold-released", scope]],
    ["a freeze", ["freeze-requested", { reason: "audit" }], ["freeze-released", {}]],
    ["observe", ["trust-changed", { ...scope, trust: "observe" }], ["trust-changed", { ...scope, trust: "ask" }]],
  ] as const)("during %s, and must be repeated after ten minutes", async (_, [block, blockData], [unblock, unblockData]) => {
    const { box, confirm, reaches, rig, unplugAndConfirm } = await startAsked(darkBmc);
    await rig.say(block, blockData);
    await unplugAndConfirm();
    await rig.pass(10);
    await rig.say(unblock, unblockData);
    await reaches("unplug", minutes);
    await rig.pass(2);
    expect(box.did).toMatchObject({ cordon: 0, taint: 0 });
    await confirm();
    await rig.until("it is tainted", () => box.did.taint === 1, minutes);
  });

  test("if it expires between the cordon and the taint", async () => {
    const { box, confirm, expectReturn, reaches, rig, run, unplugAndConfirm } = await startAsked();
    const { cluster } = rig.world.ports;
    const { cordon } = cluster;
    cluster.cordon = async (...given) => {
      cluster.cordon = cordon;
      const whose = await cordon(...given);
      await rig.say("freeze-requested", { reason: "audit" });
      return whose;
    };
    await unplugAndConfirm();
    await rig.pass(11);
    await rig.say("freeze-released", {});
    await reaches("unplug");
    expect(box.did).toMatchObject({ cordon: 1, uncordon: 1, taint: 0 });
    await confirm();
    await reaches("plug-in");
    await expectReturn(run);
  });

  test("in another incident", async () => {
    const { box, reaches, rig, unplugAndConfirm } = await startAsked();
    rig.stopFile = "STOP";
    await unplugAndConfirm();
    await seenToGo(rig);
    rig.stopFile = undefined;
    await reaches("unplug", minutes);
    await rig.pass(2);
    expect(box.did).toMatchObject({ cordon: 0, taint: 0 });
  });

  test("if a program sends it", async () => {
    const { attestation, box, rig, run } = await startAsked();
    await rig.worker.accept({ type: "off-attested", data: attestation(), origin: "operator", source: "ci", actor: "ci", isProgram: true });
    await shows(rig, run, "Bring it back?");
    expect(box.did.taint).toBe(0);
  });

  test("once the machine may be plugged in, but stays valid for a removal", async () => {
    const { box, rig } = await startFenced();
    box.node.taintedAt = undefined;
    const run = await rig.say("power-off-requested", { machine, hard: true, fence: true });
    await rig.ended(run);
    expect([await lastOf(rig, run), box.did.taint]).toEqual([expect.stringContaining("has lapsed"), 1]);
    const removal = await rig.say("removal-requested", { machine });
    await rig.answer(removal, true);
    expect([await rig.ended(removal), box.node.exists]).toEqual(["ok", false]);
  });
});

test("a machine that was confirmed off but kept running loses its taint, and is quarantined", async () => {
  const { box, confirm, reaches, rig } = await start();
  box.isolate();
  await rig.pass(1);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine }, { origin: "external" });
  await reaches("unplug");
  await confirm();
  await reaches("plug-in");
  box.isolate(false);
  expect([await rig.ended(run), box.node.taintedAt]).toEqual(["failed", undefined]);
  expect((await rig.runtime.ledger.of(machine)).quarantine?.reason).toContain("was confirmed off, but kept running");
});

test.for([
  ["unplug", noBmc],
  ["confirmed", darkBmc],
  ["plug-in", { switchedBy: "wol", foundOff: "power-on" }],
] as const)("the next revision of the recovery continues from the stage %s", async ([stage, facts]) => {
  const { box, expectReturn, reaches, rig, run, unplugAndConfirm } = await startAsked(facts);
  if (stage !== "unplug") await unplugAndConfirm();
  await reaches(stage);
  await rig.worker.stop();
  const sent = box.writes.length;
  const functions = [{ ...nodeLost, revision: nodeLost.revision + 1 }];
  const { worker } = assemble({ store: rig.runtime.store, clock: rig.clock, world: rig.world, functions });
  onTestFinished(() => worker.stop());
  await worker.start();
  await rig.pass(7);
  if (stage === "unplug") await unplugAndConfirm();
  await reaches("plug-in");
  expect([box.volumes, box.did.taint, box.writes.length]).toEqual([[], 1, sent]);
  await expectReturn(run);
});

describe.each([
  ["without a BMC", noBmc, "power it on manually"],
  ["with a dead BMC", darkBmc, "power-on"],
])("the sequence in the manual of 0.7.0, %s,", (_, facts, waitsFor) => {
  const withdrawal = { machine, reason: "plugged in again" };

  async function startAttested() {
    const site = await start(facts);
    await site.unplugAndConfirm();
    const run = await lost(site.rig);
    await shows(site.rig, run, "Bring it back?");
    expect(site.box.did.taint).toBe(0);
    await site.rig.answer(run, true);
    await shows(site.rig, run, waitsFor);
    expect([site.box.volumes, await site.fence()]).toEqual([[], undefined]);
    return { ...site, run };
  }

  test("works with an attestation that answers no request", async () => {
    const { expectReturn, rig, run } = await startAttested();
    await rig.say("attestation-ended", withdrawal);
    await expectReturn(run);
  });

  test("works with one that answers a request", async () => {
    const { expectReturn, rig, run } = await startFenced(facts);
    await rig.say("attestation-ended", withdrawal);
    await expectReturn(run);
  });

  test("is finished by the next revision of the recovery", async () => {
    const { expectReturn, reaches, rig, run } = await startAttested();
    await rig.worker.stop();
    const functions = [{ ...nodeLost, revision: nodeLost.revision + 1 }];
    const { worker } = assemble({ store: rig.runtime.store, clock: rig.clock, world: rig.world, functions });
    onTestFinished(() => worker.stop());
    await worker.start();
    await reaches("plug-in");
    await expectReturn(run);
  });
});
