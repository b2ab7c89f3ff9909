import { expect, test } from "vitest";
import { powerRecord, readJournal } from "#events";
import { withInheritedOff } from "#functions/recovery/probes/inherited-off.ts";
import { approve, plug } from "#test/functions/recovery/hypervisor/site.ts";
import { type HostsRig, withHosts } from "./hosts.ts";
import { minutes } from "./rig.ts";

const declaredHosts = { pve1: {} };
const isCordonedForFence = async ({ lightsout }: HostsRig): Promise<boolean> =>
  (await Array.fromAsync(lightsout.worker.runs.newest())).some(
    (run) => run.function === "node-lost" && run.key === "w-01" && run.obligations.length > 0,
  );

test.for([true, false])("the VMs of a host that reads Off are fenced in 90 s, and return with it (onboot: %s)", (onboot) =>
  withHosts({ declaredHosts, layout: { onboot } }, async (rig) => {
    rig.pve1.press("off");
    await rig.pass(4 * minutes);
    expect(rig.movedAt.web).toBeLessThanOrEqual(40_000);
    expect(rig.movedAt["db-0"]).toBeLessThanOrEqual(90_000);
    expect(await rig.problems()).toMatchObject([{ what: expect.stringContaining("pve1") }]);
    rig.pve1.press("on");
    await rig.untilAllClear();
  }),
);

test.for<[string, (rig: HostsRig) => unknown]>([
  ["is locked by a migration", ({ hypervisors }) => void hypervisors.migrate("w-01", "pve2")],
  ["has a token without Sys.Audit", ({ hypervisors }) => hypervisors.rights.delete("Sys.Audit")],
  ["is in a cluster without quorum", ({ hypervisors }) => hypervisors.split("pve3")],
])("a VM that %s inherits nothing, and the operator is asked", ([, prepare]) =>
  withHosts({ declaredHosts }, async (rig) => {
    prepare(rig);
    rig.pve1.press("off");
    await rig.pass(5 * minutes);
    expect(rig.tainted).not.toContain("w-01");
    expect(JSON.stringify(await rig.problems())).toContain("lightsout attest w-01 off");
  }),
);

test("a VM that runs on an unreachable host inherits nothing from the host that is stored for it", () =>
  withHosts(
    { declaredHosts, layout: { hosts: { pve1: ["w-01", "w-02"], pve2: [], pve3: ["cp-01"], pve4: [], pve5: [] } } },
    async (rig) => {
      const { clock, hypervisors, lightsout, world } = rig;
      const { store } = lightsout.worker.runtime;
      const before = await powerRecord.get(store, "w-01");
      await hypervisors.migrate("w-01", "pve2", 1000);
      hypervisors.host("pve2").isolate();
      rig.pve1.press("off");
      await rig.pass(3 * minutes);
      expect(rig.tainted).not.toContain("w-01");
      await powerRecord.change(store, "w-01", () => before);
      const power = withInheritedOff(hypervisors.portsOf(world.ports, clock), lightsout.worker.runtime);
      await expect(power.of("w-01").state()).rejects.toThrow("pve2 does not answer");
      expect(await power.of("w-02").state()).toMatchObject({ state: "off", inheritedFrom: "pve1" });
    },
  ));

test("a VM under HA is left to Proxmox, which starts it elsewhere", () =>
  withHosts({ declaredHosts, layout: { ha: ["w-01"] } }, async (rig) => {
    const sent = rig.box.writes.length;
    rig.pve1.press("off");
    await rig.until(() => JSON.stringify(rig.phones.all).includes("Proxmox HA should start w-01"));
    expect(JSON.stringify(rig.phones.all)).not.toContain("lightsout attest");
    await rig.pass(4 * minutes);
    expect([rig.tainted.has("w-01"), rig.tainted.has("w-02"), rig.box.isReady(), rig.box.writes.length]).toEqual([false, true, true, sent]);
  }));

test("the placement is checked again at the taint", () =>
  withHosts({ declaredHosts }, async (rig) => {
    rig.pve1.press("off");
    await rig.until(() => isCordonedForFence(rig));
    rig.hypervisors.vm("w-01").ha = "started";
    await rig.pass(10 * minutes);
    expect([rig.tainted.has("w-01"), rig.box.isReady(), rig.box.node.unschedulable]).toEqual([false, true, false]);
  }));

test("a BMC that read Off while the host ran proves nothing when the host loses its network", () =>
  withHosts({ declaredHosts }, async (rig) => {
    rig.pve1.bmc.reads = { state: "off", raw: "Off" };
    await rig.pass(3 * minutes);
    rig.pve1.isolate();
    await rig.pass(4 * minutes);
    expect([...rig.tainted]).toEqual([]);
  }));

test("the host stays off while a fenced VM has pods, and then the operator is asked", () =>
  withHosts({ declaredHosts }, async (rig) => {
    const { box, pve1 } = rig;
    pve1.press("off");
    await rig.until(() => rig.tainted.has("w-01"));
    Object.defineProperty(box, "pods", { get: () => [{ name: "stuck-0", owner: "StatefulSet/stuck" }], set: () => undefined });
    void rig.type("lightsout power on pve1");
    await rig.pass(9 * minutes);
    expect(pve1.power()).toBe("off");
    const { run } = (await rig.problems()).find(({ what }) => what.includes("not known to be freed"));
    void rig.type(`lightsout approve ${run} --yes`);
    await rig.until(() => pve1.power() === "on");
  }));

test("the VMs of a host inherit Off from its plug, and return after the one approval", () =>
  withHosts({ declaredHosts: { pve1: plug } }, async (rig) => {
    for (const outlet of rig.pve1.outlets) outlet.press("off");
    await rig.pass(4 * minutes);
    expect(rig.movedAt["db-0"]).toBeLessThanOrEqual(2 * minutes);
    await approve(rig);
    await rig.untilAllClear();
  }));

/** The host is off. Its cord is pulled, which also stops its BMC, as soon as the recovery of w-01 has finished `step`. */
async function unplugAfter({ lightsout, phones, pve1, until }: HostsRig, step: string): Promise<void> {
  const { runs, runtime } = lightsout.worker;
  pve1.press("off");
  await until(async () => {
    const run = (await runs.open()).find((one) => one.function === "node-lost" && one.key === "w-01");
    const { entries = [] } = run ? await readJournal(runtime.store, run.subject) : {};
    return entries.some((entry) => ["done", "outcome"].includes(entry.is) && entry.step === step);
  });
  pve1.feed(false);
  await until(() => JSON.stringify(phones.all).includes("lightsout attest w-01 off"));
}

test.for(["nothing on it answers", "power off", "check for Ceph fencing"])(
  "if the inherited Off lapses after the step %s, the phone offers to attest the VM, and that frees its pods",
  (step) =>
    withHosts({ declaredHosts, layout: { onboot: true } }, async (rig) => {
      await unplugAfter(rig, step);
      expect(rig.elapsed()).toBeLessThan(6 * minutes);
      expect(rig.tainted).not.toContain("w-01");
      await rig.type('lightsout attest w-01 off --reason "it is unplugged"');
      await rig.pass(minutes);
      expect(rig.movedAt["db-0"]).toBeDefined();
      expect(await rig.problems()).toMatchObject([{ id: "host-down/pve1" }]);
      rig.pve1.feed(true);
      rig.pve1.press("on");
      await rig.untilAllClear();
    }),
);

test("a VM inherits no Off from a plug that has passed no drill", () =>
  withHosts({ declaredHosts: { pve1: plug } }, async ({ clock, lightsout, pass, pve1, tainted }) => {
    const withoutOutlets = { run: "before", offMs: 5000, bootMs: minutes, gpus: 0, hardware: {}, at: new Date(clock.now()).toISOString() };
    await lightsout.worker.runtime.settings.setDrill("pve1", withoutOutlets);
    // The plug feeds the host's switch, so the host and its VMs keep running.
    pve1.host.hasOtherSupply = true;
    pve1.outlets[0].press("off");
    pve1.isolate();
    await pass(6 * minutes);
    expect([...tainted]).toEqual([]);
  }));

test.for([true, false])("the cut of a host's plug fences its VMs only if the plug had a load (%s)", (hasLoad) =>
  withHosts({ declaredHosts: { pve1: plug } }, async (rig) => {
    if (!hasLoad) rig.pve1.outlets[0].feeds = "nothing";
    rig.pve1.isolate();
    await rig.pass(4 * minutes);
    await approve(rig);
    await rig.pass(2 * minutes);
    expect(rig.pve1.writes.map(({ verb }) => verb)).toContain("mains-off");
    expect(rig.tainted.has("w-01")).toBe(hasLoad);
  }),
);
