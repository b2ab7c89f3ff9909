import { expect, test } from "vitest";
import { type Rig, rack, startRig } from "../rig.ts";

const off = (rig: Rig, machine = "gpu-02", data: object = {}) => rig.say("power-off-requested", { machine, ...data });
const sent = (rig: Rig, machine = "gpu-02") => rig.world.machine(machine).writes.map(({ verb }) => verb);

test("a machine is drained, then switched off by its own Talos, and its BMC only reports that it is off", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  expect(await rig.ended(await off(rig))).toBe("ok");
  expect(box.did).toMatchObject({ drain: 1, shutdown: 1, off: 1 });
  expect(sent(rig)).toEqual([]);
  expect(box.power()).toBe("off");
});

test.each([
  ["does not answer", (rig: Rig) => Object.assign(rig.world.machine("gpu-02").system.faults, { silent: true })],
  ["belongs to another cluster", (rig: Rig) => Object.assign(rig.world.machine("gpu-02").system.faults, { foreign: true })],
  [
    "allows only reading",
    (rig: Rig) => Object.assign(rig.world.ports.talos, { credential: () => ({ expiresAt: 0, roles: ["os:reader"] }) }),
  ],
])("if its Talos %s, the BMC asks the operating system to shut down", async (_, make) => {
  const rig = await startRig({ machines: rack });
  make(rig);
  expect(await rig.ended(await off(rig))).toBe("ok");
  expect(sent(rig)).toEqual(["power-off"]);
  expect(rig.world.machine("gpu-02").did.shutdown).toBe(0);
});

test("a power cut is always done by the BMC, whatever the state of Talos", async () => {
  const rig = await startRig({ machines: rack });
  expect(await rig.ended(await off(rig, "gpu-02", { hard: true }))).toBe("ok");
  expect(sent(rig)).toEqual(["force-off"]);
  expect(rig.world.machine("gpu-02").did.shutdown).toBe(0);
});

test("a shutdown that another sequence locks out is reported to a person, and the power is not cut", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.system.faults.sequences = { end: "lost", seen: "none of its events was seen" };
  const run = await off(rig);
  expect(await rig.ended(run)).toBe("parked");
  expect((await rig.lines(run)).join("\n")).toContain("shutting-down acknowledged");
  expect(sent(rig)).toEqual([]);
  expect(box.power()).toBe("on");
});

test("a system that does not shut down in time: a person is asked, and the power is not cut", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.system.faults.sequences = { end: "done", seen: "" };
  const run = await off(rig);
  expect(await rig.ended(run)).toBe("parked");
  expect((await rig.lines(run)).join("\n")).toContain("still power On after the shutdown request (timeout 5m)");
  expect(sent(rig)).toEqual([]);
});

test("a control plane transfers the leadership of etcd before it goes off, with and without --hard", async () => {
  const trio = ["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const }));
  for (const hard of [false, true]) {
    const rig = await startRig({ machines: trio, etcd: true });
    const leader = rig.world.etcd.leader()?.machine ?? "";
    const run = await off(rig, leader, { hard });
    expect(await rig.ended(run)).toBe("ok");
    expect((await rig.lines(run)).join("\n")).toMatch(/hand on the leadership of etcd" "transferred to cp-0[23]"/);
    expect(rig.world.violations()).toEqual([]);
  }
});

test("the power of a hung control plane is cut even if its etcd never answers", async () => {
  const rig = await startRig({
    machines: ["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const })),
    etcd: true,
  });
  const { talos } = rig.world.ports;
  const { of } = talos;
  const hung = (machine: string) => ({
    ...of(machine),
    etcd: { ...of(machine).etcd, forfeitLeadership: () => new Promise<never>(() => undefined) },
  });
  Object.assign(talos, { of: hung });
  expect(await rig.ended(await off(rig, "cp-02", { hard: true }))).toBe("ok");
  expect(sent(rig, "cp-02")).toEqual(["force-off"]);
});
