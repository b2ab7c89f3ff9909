import { expect, test } from "vitest";
import { attestedPowers } from "#adapters/power/attested.ts";
import { lastOf, lost, rack, seenToGo, shows, startRig, untouched } from "../rig.ts";

test("a machine that was switched off on purpose does not count as lost", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  const run = await rig.say("power-off-requested", { machine: "gpu-02", reason: "new fans" });
  expect(await rig.ended(run)).toBe("ok");
  await rig.clock.sleep(3_600_000);
  expect(await rig.runsOf("gpu-02")).toHaveLength(1);
  expect(await rig.runtime.incidents.of("gpu-02")).toBeUndefined();
});

test("a recovery does not switch on a machine that a person wants off", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, foundOff: "power-on" as const })) });
  const box = rig.world.machine("gpu-02");
  box.bmc.log = [{ severity: "critical", message: "AC lost", power: "ac-lost" }];
  await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02", reason: "new fans" }));
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain("alice requested power off (new fans), so node-lost may not power it on");
  expect(box.power()).toBe("off");
  expect(box.did.taint).toBe(0);
});

test("a person's power-off takes over a machine from its recovery", async () => {
  const rig = await startRig({ machines: rack, patience: "10m" });
  const recovery = await lost(rig);
  await rig.until("it waits", async () => (await rig.summary(recovery))?.status === "waiting");
  const off = await rig.say("power-off-requested", { machine: "gpu-02", hard: true });
  expect(await rig.ended(recovery)).toBe("superseded");
  expect(await rig.ended(off)).toBe("ok");
  expect(rig.world.machine("gpu-02").writes.map((write) => write.verb)).toEqual(["force-off"]);
});

test("a person's cordon is kept", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.node.unschedulable = true;
  const run = await lost(rig);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(box.node).toMatchObject({ unschedulable: true, cordonedBy: undefined });
  expect(await rig.ended(await rig.say("power-cycle", { machine: "gpu-02" }))).toBe("ok");
  expect(box.node).toMatchObject({ unschedulable: true, cordonedBy: undefined });
  expect(box.did).toMatchObject({ cordon: 0, uncordon: 0, off: 2, on: 2 });
});

test("a hold that is placed during a long drain stops the next act", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "web-0", owner: "ReplicaSet/web" }];
  rig.world.api.drainMs = 500_000;
  const run = await rig.say("power-cycle", { machine: "gpu-02" });
  await rig.until("it drains", () => box.did.drain === 1);
  await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "I have it open" }, { actor: "bob" });
  await shows(rig, run, "held by bob (machine gpu-02): I have it open");
  await rig.clock.sleep(3_600_000);
  expect(box.writes).toEqual([]);
  await rig.say("hold-released", { scope: "machine", name: "gpu-02" }, { actor: "bob" });
  expect(await rig.ended(run)).toBe("ok");
});

test("a drain that a PodDisruptionBudget blocks names the budget and asks, and no answer counts as a refusal", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.pods = [
    { name: "db-0", namespace: "shop", owner: "StatefulSet/db", blockedBy: "db-pdb" },
    { name: "web-0", owner: "ReplicaSet/web" },
  ];
  const run = await rig.say("power-off-requested", { machine: "gpu-02" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  expect((await rig.summary(run))?.reason).toBe(
    "Taking gpu-02 down risks an outage or data loss: the PodDisruptionBudget shop/db-pdb protects the availability of StatefulSet/db, and blocks the eviction of shop/db-0. The safest choice is to fix the cause, and the drain then continues by itself. Override the budget?",
  );
  expect(await rig.ended(run)).toBe("denied");
  expect(box.writes).toEqual([]);
  expect(box.pods.map((pod) => pod.name)).toEqual(["db-0"]);
  // It was not switched, so it serves again.
  expect(box.node).toMatchObject({ unschedulable: false, cordonedBy: undefined });
  expect(await rig.runtime.ledger.of("gpu-02")).not.toMatchObject({ quarantine: expect.anything() });
});

test("an approval from outside, or for the digest of another plan, decides nothing", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "ask" as const })) });
  const box = rig.world.machine("gpu-02");
  const run = await lost(rig);
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const asked = (await rig.journal(run)).find((entry) => entry.is === "asked");
  if (asked?.is !== "asked") throw new Error("nothing asked");
  const { step, nonce, digest } = asked;
  const right = { run, step, nonce, digest, approve: true };
  await expect(rig.say("approval-decided", right, { origin: "external" })).rejects.toThrow("only an operator may send approval-decided");
  await rig.say("approval-decided", { ...right, digest: "0000000000000000" });
  await rig.say("approval-decided", { ...right, nonce: "guessed" });
  await rig.say("approval-decided", { ...right, step: "ask: pet" });
  await rig.clock.sleep(3_600_000);
  expect(await rig.summary(run)).toMatchObject({ status: "asking" });
  expect(box.did).toEqual(untouched);
  await rig.say("approval-decided", right, { actor: "carol" });
  expect(await rig.ended(run)).toBe("ok");
  expect(await rig.lines(run)).toContain('decided "ask: trust" approved by carol');
});

for (const [name, by] of [
  ["freeze", "freeze"],
  ["STOP file", "file"],
] as const) {
  test(`${name} in the middle of a run: the run waits, keeps what it has set, and continues`, async () => {
    const rig = await startRig({ machines: rack });
    const box = rig.world.machine("gpu-02");
    const run = await lost(rig);
    await rig.until("it is off", () => box.did.off === 1);
    if (by === "file") rig.stopFile = "/run/lightsout/STOP";
    else await rig.say("freeze-requested", { reason: "hands off" }, { actor: "bob" });
    await shows(rig, run, by === "file" ? "the STOP file /run/lightsout/STOP exists" : "frozen by bob: hands off");
    await rig.clock.sleep(3 * 3_600_000);
    expect(box.writes).toHaveLength(1);
    expect(box.did).toMatchObject({ taint: 0, on: 0 });
    if (by === "file") rig.stopFile = undefined;
    else await rig.say("freeze-released", {});
    expect(await rig.ended(run)).toBe("ok");
    expect(box.did).toMatchObject({ off: 1, on: 1, taint: 1, untaint: 1 });
  });
}

test("a person is asked about pets, both declared ones and pods", async () => {
  const rig = await startRig({ machines: [...rack.slice(2), { name: "gpu-01", pet: true }, "gpu-02"] });
  for (const name of ["gpu-01", "gpu-02"]) rig.world.machine(name).pods = [{ name: "notebook", namespace: "ada", irreplaceable: "pet" }];
  const declared = await lost(rig, "gpu-01");
  await shows(rig, declared, "gpu-01 is declared a pet. Pets run on gpu-01: ada/notebook");
  const inhabited = await lost(rig, "gpu-02");
  await shows(rig, inhabited, "Pets run on gpu-02: ada/notebook");
  await rig.answer(inhabited, true);
  expect(await rig.ended(inhabited)).toBe("ok");
  await rig.answer(declared, false);
  expect(await rig.ended(declared)).toBe("denied");
  expect(rig.world.machine("gpu-01").did).toEqual(untouched);
});

test("a guard's question ends when its reason does: the pet has left the machine", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "notebook", namespace: "ada", irreplaceable: "pet" }];
  const run = await lost(rig, "gpu-02");
  await shows(rig, run, "Pets run on gpu-02");
  box.pods = [];
  expect([await rig.ended(run), box.did.off, box.isReady()]).toEqual(["ok", 1, true]);
});

test("a yes to stop one pet does not cover another one that starts before the machine goes down", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "notebook", namespace: "ada", irreplaceable: "pet" }];
  const run = await rig.say("power-off-requested", { machine: "gpu-02" });
  await shows(rig, run, "gpu-02 still runs: ada/notebook");
  await rig.say("freeze-requested", { reason: "hands off" }, { actor: "bob" });
  await rig.answer(run, true);
  await shows(rig, run, "frozen by bob: hands off");
  box.pods = [...box.pods, { name: "thesis", namespace: "bob", irreplaceable: "pet" }];
  await rig.say("freeze-released", {});
  await shows(rig, run, "Pets run on gpu-02: ada/notebook, bob/thesis");
  expect(box.did.off).toBe(0);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.lines(run)).filter((line) => line.startsWith("asked"))).toHaveLength(2);
});

test("another program's hint does not begin the recovery again that a person has ended", async () => {
  const rig = await startRig({ machines: rack });
  const run = await lost(rig);
  await rig.say("run-cancel-requested", { run, reason: "I look at its console" });
  expect(await rig.ended(run)).toBe("cancelled");
  const hint = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  expect(await rig.ended(hint)).toBe("refused");
  expect(await lastOf(rig, hint)).toMatch(
    /an operator stopped its recovery .*I look at its console.* To recover it: lightsout recover gpu-02/,
  );
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("trust observe: everything is decided and shown, and nothing is done", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "observe" as const })) });
  const box = rig.world.machine("gpu-02");
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("observed");
  expect(await lastOf(rig, run)).toMatch(/would cordon gpu-02.* power-cycle it.*trust is observe/);
  for (const type of ["power-off-requested", "power-cycle"]) {
    expect(await rig.ended(await rig.say(type, { machine: "gpu-03" }))).toBe("observed");
  }
  expect(box.did).toEqual(untouched);
  expect(rig.world.machine("gpu-03").did).toEqual(untouched);
  for (const machine of ["gpu-02", "gpu-03"]) expect((await rig.runtime.ledger.of(machine)).quarantine).toBeUndefined();
});

test("trust ask: a recovery asks, and a person's own request does not", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "ask" as const })) });
  const run = await lost(rig);
  await shows(rig, run, "Automatic actions on gpu-02 need approval: its trust is ask");
  await rig.answer(run, true, "carol");
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.lines(run)).filter((line) => line.startsWith("asked"))).toHaveLength(1);
  expect(await rig.ended(await rig.say("power-cycle", { machine: "gpu-03" }))).toBe("ok");
});

test("an order to switch power without a person's name is refused with how to send it, and nothing of it is stored", async () => {
  const rig = await startRig({ machines: rack });
  for (const type of ["power-off-requested", "power-cycle", "power-on-requested"]) {
    await expect(rig.say(type, { machine: "gpu-02" }, { origin: "external" })).rejects.toMatchObject({
      code: "LO_EVENT_FORBIDDEN",
      message: `only an operator may send ${type}`,
      hint: expect.stringMatching(/^Send it as an operator: with a token over HTTP \(POST \/v1\/events\), .*Accepted here: .*node-lost/),
    });
  }
  expect(await rig.runtime.ledger.of("gpu-02")).toEqual({ machine: "gpu-02" });
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("trust auto, which an operator sets over the configuration's observe, starts the next round of an open incident", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "observe" as const })), watch: true });
  await rig.clock.sleep(120_000);
  rig.world.machine("gpu-02").hang();
  await rig.until("it was observed", async () => (await rig.runsOf("gpu-02"))[0]?.status === "finished");
  await rig.say("trust-changed", { scope: "machine", name: "gpu-02", trust: "auto" });
  await rig.until("the next round", async () => (await rig.runsOf("gpu-02")).length === 2);
  const [, second] = await rig.runsOf("gpu-02");
  expect(await rig.ended(second?.run ?? "")).toBe("ok");
  await rig.clock.sleep(60_000);
  expect((await rig.runtime.incidents.of("gpu-02"))?.state).toBe("closed");
});

test("trust ask: a recovery asks even if a person sent the event", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "ask" as const })) });
  rig.world.machine("gpu-02").hang();
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { actor: "alice" });
  await shows(rig, run, "Automatic actions on gpu-02 need approval: its trust is ask");
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("a plan shows where the run would stop, and does nothing", async () => {
  const { planEvent } = await import("#events");
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "observe" as const })) });
  const box = rig.world.machine("gpu-02");
  const plans = await planEvent(rig.runtime, {
    type: "power-cycle",
    data: { machine: "gpu-02" },
    origin: "operator",
    source: "test",
    actor: "alice",
  });
  expect(plans.map((plan) => plan.function)).toEqual(["power-cycle"]);
  expect(plans[0]?.stops).toContain("trust is observe");
  expect(plans[0]?.steps.map(({ step }) => step)).toContain("power on");
  expect(box.did).toEqual(untouched);
  expect(await Array.fromAsync(rig.worker.runs.newest())).toEqual([]);
});

test("a machine without a BMC that a person has attested to be off is switched on by that person, and then serves again", async () => {
  const rig = await startRig({ machines: [{ name: "pc-01", withoutBmc: true }, "pc-02", "pc-03", "pc-04", "pc-05"] });
  const box = rig.world.machine("pc-01");
  const { settings } = rig.runtime;
  const powers = { ...rig.world.ports.power };
  const attestation = (machine: string) => settings.attestation(machine, rig.clock.now());
  const word = attestedPowers({ powers, attestation, life: async () => undefined, end: async () => undefined });
  Object.assign(rig.world.ports.power, word);
  const [since, until] = [0, 86_400_000].map((ms) => new Date(rig.clock.now() + ms).toISOString()) as [string, string];
  await settings.setAttestation("pc-01", { by: "alice", reason: "unplugged", since, until });
  box.press("off", 0, true);
  await rig.clock.sleep(120_000);
  const run = await lost(rig, "pc-01");
  await shows(rig, run, "Bring it back?");
  await rig.answer(run, true);
  await shows(rig, run, "pc-01 has no BMC: power it on manually");
  box.press("on", 0, true);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined });
});

test("power-on of a machine without a BMC asks a person to switch it on", async () => {
  const rig = await startRig({ machines: [{ name: "pc-01", withoutBmc: true }] });
  const run = await rig.say("power-on-requested", { machine: "pc-01" });
  await shows(rig, run, "pc-01 has no BMC: power it on manually");
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
});
