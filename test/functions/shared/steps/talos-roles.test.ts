import { expect, test } from "vitest";
import etcdRestore from "#functions/install/etcd-restore.ts";
import { startEtcd } from "#functions/install/steps/start-etcd.ts";
import repair from "#functions/repair/repair.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";
import { createRig } from "#test/adapters/os/talos/rig.ts";
import { createLabEtcd } from "#test/lab/talos-etcd.ts";
import { cluster, endOf } from "../../clusters.ts";
import { machine, tellEverywhere } from "../../everywhere.ts";
import { nothing, startSite } from "../../repair/site.ts";

function useRole({ ports }: FakeWorld, role: string): void {
  const credential = { ...ports.talos.credential(), roles: [role] };
  ports.talos.credential = () => credential;
}

test.each(["v1.9.6", "v1.13.9", "v1.14.0"])("os:operator repairs Talos %s by a reboot", async (version) => {
  const { box, done, rests, rig, serves } = await startSite({ repair: "reboot" });
  Object.assign(box.system.running, { version });
  useRole(rig.world, "os:operator");
  box.sickness.begin("startup-taint");
  expect((await rests()).reason).toMatch(/^ok: repaired by a reboot/);
  expect([done(), serves()]).toEqual([{ ...nothing, reboots: 1 }, true]);
});

async function askedAboutDeadKubelet(curedBy: "reboot" | "hands") {
  const site = await startSite();
  useRole(site.rig.world, "os:operator");
  site.box.sickness.begin("dead-kubelet", { curedBy });
  await site.pass(12);
  const run = await site.order({ level: "reboot" });
  await site.pass(2);
  return { ...site, run };
}

test("os:operator reboots a machine whose kubelet reports no boot id", async () => {
  const { done, rig, run, serves } = await askedAboutDeadKubelet("reboot");
  await rig.answer(run, true);
  expect([await rig.ended(run), done(), serves()]).toEqual(["ok", { ...nothing, reboots: 1 }, true]);
});

test("os:operator notices that someone else has rebooted such a machine", async () => {
  const { box, done, pass, runs } = await askedAboutDeadKubelet("hands");
  box.goDown("firmware");
  await pass(30);
  const repairs = (await runs()).filter((run) => run.function.includes("repair"));
  expect([repairs.map(({ status }) => status), done()]).toEqual([["finished"], nothing]);
});

test("with os:reader a reboot is refused before the cordon", async () => {
  const { box, machineEntries, pass, rests, rig } = await startSite({ repair: "reboot" });
  useRole(rig.world, "os:reader");
  box.sickness.begin("startup-taint");
  expect((await rests()).reason).toContain("needs the Talos role os:operator, and the talosconfig has os:reader");
  await pass(30);
  expect(box.did.cordon).toBe(0);
  expect(await machineEntries()).not.toEqual([]);
});

tellEverywhere(
  {
    spec: repair,
    where: "as os:operator",
    data: { machine, reason: "sick" },
    facts: { repair: "reboot" },
    prepare(world) {
      useRole(world, "os:operator");
      const { sickness } = world.machine(machine);
      sickness.begin("startup-taint");
      const since = new Date(0).toISOString();
      const cause = { code: "network-not-ready", summary: "taint", cause: "taint", causeSince: since, since, evidence: [] };
      const diagnosis = { ...cause, remedy: { level: "reboot" }, podsCanEnd: true, lasting: true, next: {} };
      Object.assign(world.ports.diagnoses, { of: async () => (sickness.all().length > 0 ? diagnosis : undefined) });
    },
    ends: "on",
    off: 0,
    on: 0,
    looks: 1,
    reboots: 1,
  },
  [["answer-losing", "crash"]],
);

test.each([
  ["rebuild-requested", {}, {}],
  ["etcd-restore-requested", { snapshot: "a.db" }, { functions: [etcdRestore] }],
])("%s for a control plane is refused without os:admin", async (event, data, options) => {
  const rig = await cluster(options);
  useRole(rig.world, "os:operator");
  const run = await rig.say(event, { machine: "cp-01", ...data });
  expect(await endOf(rig, run)).toEqual({ status: "refused", reason: expect.stringContaining("needs the Talos role os:admin") });
  expect(rig.world.machine("cp-01").did.cordon).toBe(0);
});

test.each(["os:operator", "os:reader", "os:etcd:backup"])("the fake and the lab forbid the same reads to %s", async (role) => {
  const forbiddenOn = async (os) => {
    const reads = ["version", "status", "bootId", "bootMarker", "uptimeMs", "origin", "configuration", "kubeconfig", "services", "disks"];
    const calls = [...reads.map((name) => os[name]), os.etcd.status, os.etcd.members, os.etcd.forfeitLeadership];
    const results = await Promise.allSettled(calls.map((call) => call()));
    return results.map(({ reason }) => reason?.code === "LO_TALOS_AUTH");
  };
  const lab = await forbiddenOn((await createRig({ role: "control-plane", etcd: createLabEtcd(), roles: [role] })).machine);
  const { world } = await cluster();
  useRole(world, role);
  expect(await forbiddenOn(world.ports.talos.of("cp-01"))).toEqual(lab);
});

test("etcd is not started without os:admin", async () => {
  const { ports, world } = await cluster();
  useRole(world, "os:operator");
  await expect(startEtcd("cp-01", false, ports).perform({})).rejects.toThrow("Starting etcd needs the Talos role os:admin");
});
