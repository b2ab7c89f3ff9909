import { expect, test } from "vitest";
import csrApprover from "#functions/control-plane/csr-approver.ts";
import rebuild from "#functions/install/rebuild.ts";
import powerOff from "#functions/power/power-off.ts";
import { memberNameOf } from "#functions/shared/rules/etcd.ts";
import { cluster, controlPlanes, endOf } from "../clusters.ts";
import { type Rig, startRig } from "../rig.ts";

const certified = async (rig: Rig, change: object = {}) => {
  const { csr, name, uid } = rig.world.askServing("gpu-02");
  Object.assign(csr ?? {}, change);
  await rig.runtime.bus.publish(csrApprover.on, { machine: "gpu-02", request: name, uid }, { id: uid, source: "test" });
  await rig.until("it has ended", async () => (await rig.runsOf("gpu-02")).at(-1)?.status === "finished");
};

test.each(["without a uuid", "without a uuid and a serial"])(
  "%s in the inventory no certificate is approved for another machine",
  async (what) => {
    const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [csrApprover] });
    const box = rig.world.machine("gpu-02");
    Object.assign(box.facts, { uuid: undefined, ...(what.includes("serial") && { serial: undefined }) });
    box.system.faults.identity = { uuid: "4c4c4544-0066-4a10-8051-c7c04f5a3266", serial: "SN-THIEF" };
    await certified(rig);
    expect(rig.world.api.approved).toEqual([]);
  },
);

test.each([
  ["another Node without a serial answers at its address", { name: "stranger", addresses: ["10.9.0.77"] }],
  ["its Talos reports the address of another machine", { name: "gpu-02", addresses: ["10.9.0.3"] }],
])("a kubelet gets no certificate if %s", async (_, kubelet) => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [csrApprover] });
  Object.assign(rig.world.machine("gpu-03").facts, { address: "10.9.0.3" });
  Object.assign(rig.world.machine("gpu-02").facts, { uuid: undefined });
  const { talos } = rig.world.ports;
  const { of } = talos;
  Object.assign(talos, { of: (name: string) => ({ ...of(name), system: async () => ({}), node: async () => kubelet }) });
  await certified(rig, { dnsNames: [], addresses: kubelet.addresses });
  expect(rig.world.api.approved).toEqual([]);
});

test.each([
  ["10.0.0.2", "https://10.0.0.2:2380"],
  ["FD00:0::2", "https://[fd00::2]:2380"],
])("an etcd member with another name than its Node is found by the address %s", (address, url) => {
  const member = { id: "2", name: "talos-x7k", peerUrls: [url], clientUrls: [], learner: false };
  expect(memberNameOf({ address, node: "cp-02.lab.example" }, [member])).toBe("talos-x7k");
});

/** With `registerWithFQDN`, Nodes have long names, and etcd members short ones. */
function shortMembers(rig: Rig): void {
  const { talos } = rig.world.ports;
  const { of } = talos;
  Object.assign(talos, {
    of(name: string, at?: string) {
      const found = of(name, at);
      const members = async (signal?: AbortSignal) =>
        (await found.etcd.members(signal)).map((member) => ({ ...member, name: member.name.replace(".lab.example", "") }));
      const removeMember: typeof found.etcd.removeMember = (permit, dead) =>
        found.etcd.removeMember(permit, { ...dead, name: `${dead.name}.lab.example` });
      return { ...found, etcd: { ...found.etcd, members, removeMember } };
    },
  });
}

async function withLongNames(): Promise<Rig> {
  const machines = [...controlPlanes.map((one) => ({ ...one, node: `${one.name}.lab.example` })), { name: "gpu-01" }, { name: "gpu-02" }];
  const rig = await cluster({ machines, functions: [rebuild] });
  shortMembers(rig);
  return rig;
}

test("with registerWithFQDN, the question of a rebuild knows the etcd member, and the machine leaves etcd before it is wiped", async () => {
  const rig = await withLongNames();
  const run = await rig.say("rebuild-requested", { machine: "cp-02" });
  await rig.answer(run, true);
  const { status, reason } = await endOf(rig, run);
  expect.soft((await rig.journal(run)).find((entry) => entry.is === "done" && entry.step === "look at what would be wiped")).toMatchObject({
    result: { member: { name: "cp-02" } },
  });
  expect.soft(rig.world.violations()).toEqual([]);
  expect([status, reason]).toEqual(["ok", ""]);
});

test("with registerWithFQDN, a silent control plane is not wiped while its member stays in etcd", async () => {
  const rig = await withLongNames();
  rig.world.machine("cp-02").hang();
  await rig.clock.sleep(60_000);
  const run = await rig.say("rebuild-requested", { machine: "cp-02" });
  await rig.answer(run, true);
  const { status, reason } = await endOf(rig, run);
  expect.soft(rig.world.violations()).toEqual([]);
  expect([status, reason]).toEqual(["ok", ""]);
});

test("with registerWithFQDN, the only control plane is not switched off without a confirmation", async () => {
  const machines = [{ name: "cp-01", node: "cp-01.lab.example", role: "control-plane" as const }, { name: "gpu-01" }];
  const rig = await cluster({ machines, functions: [powerOff] });
  shortMembers(rig);
  const run = await rig.say("power-off-requested", { machine: "cp-01" });
  const { status, reason } = await endOf(rig, run);
  expect([status, reason]).toEqual(["refused", expect.stringContaining("only etcd member")]);
});
