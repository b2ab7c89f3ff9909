import { expect, test } from "vitest";
import { machine, minutes, nothing, startSite } from "./site.ts";

test("a machine that a repair has cut, and that is lost soon after, is not cut again without a person", async () => {
  const { box, done, pass, rests } = await startSite({ repair: "power-cycle" });
  box.sickness.begin("hung-runtime");
  await rests();
  await pass(5);
  box.hang();
  expect([(await rests(2)).reason, done().off]).toEqual([expect.stringContaining("already power-cycled it"), 1]);
});

test("a machine that is lost long after its repair is recovered", async () => {
  const { box, done, pass, rests } = await startSite({ repair: "power-cycle" });
  box.sickness.begin("hung-runtime");
  await rests();
  await pass(35);
  box.hang();
  expect([(await rests(2)).reason, done().off]).toEqual([expect.stringMatching(/^ok/), 2]);
});

test("a machine that a recovery has cut, and that is sick soon after, is not cut by its repair", async () => {
  const { box, done, pass, rests } = await startSite({ repair: "power-cycle" });
  box.hang();
  await rests();
  await pass(2);
  box.sickness.begin("hung-runtime");
  expect([(await rests(2)).reason, done().off]).toEqual([expect.stringMatching(/Try a reboot anyway\?$/), 1]);
});

test("a machine that stays silent after the reboot of its repair is recovered, with one cut", async () => {
  const { box, done, rig, serves } = await startSite({ repair: "reboot", gpus: 2 });
  box.sickness.begin("missing-gpus");
  await rig.until("it is rebooted", () => box.did.reboot === 1);
  await rig.clock.sleep(5000);
  box.hang();
  await rig.until("it serves", () => done().off > 0 && serves(), 20 * minutes);
  expect(done()).toMatchObject({ reboots: 1, off: 1 });
});

test("a machine that does not start after its cut is quarantined", async () => {
  const { box, done, machineEntries, pass } = await startSite({ repair: "power-cycle" });
  box.host.neverBoots = true;
  box.sickness.begin("hung-runtime");
  await pass(40);
  expect([done().off, (await machineEntries()).map(({ id }) => id)]).toEqual([1, [`quarantine/${machine}`]]);
});

test("repairs and recoveries use one budget", async () => {
  const { box, done, pass, rests, rig, runs } = await startSite({ repair: "restart" });
  box.hang();
  await rests();
  for (const _ of [1, 2]) {
    await pass(35);
    box.sickness.begin("dead-kubelet");
    await pass(10);
  }
  expect(done().restarts).toHaveLength(1);
  expect((await runs()).find(({ guard }) => guard === "budget")?.reason).toContain(`lightsout repair ${machine}`);
  expect(await rig.ended(await rig.say("repair-requested", { machine }))).toBe("ok");
});

test("many machines that are sick for one cause wait, also ten minutes longer, and a person's order does not", async () => {
  const { box, done, machineEntries, pass, rig } = await startSite({ repair: "power-cycle" }, ["w-02", "w-03", "w-04"]);
  const [second, third] = [rig.world.machine("w-02"), rig.world.machine("w-03")];
  for (const one of [box, second, third]) one.sickness.begin("hung-runtime");
  await pass(12);
  expect([box.did.cordon, second.did.cordon, third.did.cordon]).toEqual([0, 0, 0]);
  expect((await machineEntries()).map(({ id }) => id)).toEqual(["held/sick-storm"]);
  expect(await rig.ended(await rig.say("repair-requested", { machine: "w-02" }))).toBe("ok");
  third.sickness.mend();
  await pass(9);
  expect(done()).toEqual(nothing);
  await pass(8);
  expect([done().off, done(third)]).toEqual([1, nothing]);
});

test("a machine that has been sick for long does not block the repair of another", async () => {
  const { box, done, pass, rig } = await startSite({ repair: "power-cycle" }, [{ name: "w-02" }, "w-03"]);
  rig.world.machine("w-02").sickness.begin("hung-runtime");
  await pass(12);
  box.sickness.begin("hung-runtime");
  await rig.until("it is repaired", () => done().off === 1, 15 * minutes);
  expect(await rig.runtime.attention.all()).not.toContainEqual(expect.objectContaining({ id: "held/sick-storm" }));
});

test.each(["observe", "ask"] as const)("with trust %s nothing is done", async (trust) => {
  const { box, done, pass, runs } = await startSite({ repair: "reboot", trust });
  box.sickness.begin("hung-runtime");
  await pass(15);
  expect([done(), box.did.cordon]).toEqual([nothing, 0]);
  expect((await runs()).map(({ reason }) => reason)).toEqual([
    expect.stringMatching(trust === "ask" ? /May Lightsout repair it/ : /^observed/),
  ]);
});

test("a machine that goes silent while its repair asks is recovered", async () => {
  const { box, done, rests, rig, serves } = await startSite({ repair: "reboot" });
  box.sickness.begin("hung-runtime");
  await rests();
  box.hang();
  await rig.until("it serves", serves, 8 * minutes);
  expect(done().off).toBe(1);
});

test("a held machine is repaired after its release", async () => {
  const { box, done, pass, rig } = await startSite({ repair: "restart" });
  await rig.say("hold-requested", { scope: "machine", name: machine, reason: "work" });
  box.sickness.begin("dead-kubelet");
  await pass(12);
  expect(done()).toEqual(nothing);
  await rig.say("hold-released", { scope: "machine", name: machine });
  await pass(7);
  expect(done().restarts).toEqual(["kubelet"]);
});

test("a control plane is not repaired while etcd needs it", async () => {
  const { box, done, pass, rig, runs } = await startSite({ repair: "power-cycle", role: "control-plane" });
  await rig.say("hold-requested", { scope: "machine", name: "w-02", reason: "work" });
  rig.world.machine("w-02").press("off");
  box.sickness.begin("hung-runtime");
  await pass(12);
  expect([done(), (await runs()).map(({ guard }) => guard)]).toEqual([nothing, ["quorum"]]);
});

test("a machine with a faulty GPU and a hung runtime gets one run at a time, and one cut", async () => {
  const gpuFaults = { upTo: "cold-cycle", wait: "1m", soak: "10s", lemon: "3/30d" } as const;
  const { box, done, pass, rig, serves } = await startSite({ repair: "power-cycle", gpus: 2, gpuFaults });
  box.sickness.begin("hung-runtime");
  await pass(1);
  box.gpus.fail({ curedBy: "cold-cycle" });
  for (let minute = 0; minute < 30; minute += 1) {
    await pass(1);
    expect((await rig.worker.runs.open(machine)).length).toBeLessThanOrEqual(1);
  }
  expect([done().off, box.gpus.failed(), serves(), box.node.labels]).toEqual([1, 0, true, {}]);
});

test("a repair goes by the Node as it is, and not by a watch that is behind", async () => {
  const { box, done, order, pass, rests, rig } = await startSite({ gpus: 2 });
  box.sickness.begin("missing-gpus");
  await pass(8);
  const stale = rig.world.ports.cluster.seen();
  rig.world.ports.cluster.seen = () => stale;
  box.sickness.mend("missing-gpus");
  await order();
  expect([(await rests()).reason, done()]).toEqual([expect.stringContaining("nothing to repair"), nothing]);
});

test.for([
  ["wakes with the same sickness is not rebooted again", false, 1],
  ["wakes well and falls sick later is rebooted again", true, 2],
] as const)("a machine that sleeps after a reboot in vain and %s", async ([, isMended, reboots]) => {
  const pool = { minAt: () => 0, idle: "1d", airing: "30d", drain: false, node: "keep", by: "lightsout" } as const;
  const { box, done, pass, rests, rig } = await startSite({ repair: "reboot" }, undefined, { scale: new Map([["workers", pool]]) });
  const sicken = () => box.sickness.begin("startup-taint", { curedBy: "hands" });
  Object.assign(box, { pods: [], volumes: [] });
  sicken();
  await rests();
  expect(await rig.ended(await rig.say("sleep-requested", { machine }))).toBe("ok");
  await pass(120);
  expect(await rig.ended(await rig.say("wake-requested", { machine }))).toBe("ok");
  if (isMended) box.sickness.mend();
  await pass(40);
  if (isMended) sicken();
  await pass(20);
  expect(done().reboots).toBe(reboots);
});
