import { expect, test } from "vitest";
import { coldStartRequested, planEvent, rebuildRequested } from "#events";
import bootstrap from "#functions/install/bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import install from "#functions/install/install.ts";
import rebuild from "#functions/install/rebuild.ts";
import { defineFunction } from "#functions/shared/define/define.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import kubernetesUpgrade from "#functions/upgrade/kubernetes-upgrade.ts";
import rollout from "#functions/upgrade/rollout.ts";
import coldStart from "#functions/ups/cold-start.ts";
import { wasUntouched } from "../../clusters.ts";
import { type Rig, startRig } from "../../rig.ts";

const [wipes, fleet] = [
  { wipes: "somebody-else", fleet: "anybody" },
  { wipes: "anybody", fleet: "somebody-else" },
] as const;

const functions = [rebuild, install, bootstrap, coldStart, etcdRestore, kubernetesUpgrade, rollout];
const site = (more: Partial<FakeMachineOptions> = {}): FakeMachineOptions[] => [
  ...["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const, ...more })),
  ...["gpu-01", "gpu-02"].map((name) => ({ name, ...more })),
];

async function start(machines: readonly FakeMachineOptions[], approvals: typeof wipes | typeof fleet): Promise<Rig> {
  const rig = await startRig({ machines, etcd: true, functions, approvals });
  await rig.clock.sleep(60_000);
  return rig;
}

const question = async (rig: Rig, run: string) => {
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  return (await rig.journal(run)).findLast((entry) => entry.is === "asked");
};

test("a disposable machine is wiped only if a second person agrees, if the site requires that", async () => {
  const rig = await start(site({ disposable: true }), wipes);
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" }, { actor: "alice" });
  expect(await question(rig, run)).toMatchObject({ step: "wipe it", from: "operators other than alice", except: "alice" });
  await rig.answer(run, true, "alice");
  await rig.clock.sleep(600_000);
  wasUntouched(rig.world.machine("gpu-02"));
  await rig.answer(run, true, "bob");
  expect(await rig.ended(run)).toBe("ok");
});

test("a plan says who will be asked, and without the rule nobody is asked about a disposable machine", async () => {
  const plan = async (approvals: typeof wipes | typeof fleet) => {
    const rig = await start(site({ disposable: true }), approvals);
    const incoming = {
      type: "rebuild-requested",
      data: { machine: "gpu-02" },
      origin: "operator",
      source: "test",
      actor: "alice",
    } as const;
    const [planned] = await planEvent(rig.runtime, incoming);
    return planned?.steps.find(({ step }) => step === "wipe it")?.what;
  };
  expect(await plan(wipes)).toMatch(/^asks operators other than alice: Wipe gpu-02 /);
  expect(await plan(fleet)).toBeUndefined();
});

test("the person whose order led to a wipe cannot approve the wipe", async () => {
  const chain = defineFunction({ id: "chain", on: coldStartRequested, uses: [], timeout: "1h" }, async ({ step }) => {
    await step.emit("wipe one", rebuildRequested, { machine: "gpu-02" });
  });
  const rig = await startRig({ machines: site(), etcd: true, functions: [chain, rebuild], approvals: wipes });
  await rig.clock.sleep(60_000);
  await rig.say("cold-start-requested", {}, { actor: "carol" });
  await rig.until("the wipe asks", async () => (await rig.runsOf("gpu-02")).some(({ status }) => status === "asking"));
  const [run] = await rig.runsOf("gpu-02");
  expect(await question(rig, run?.run ?? "")).toMatchObject({ except: "carol" });
});

test.each([
  ["install", "install-requested", { machine: "gpu-02" }, wipes, { blank: true, disposable: true }],
  ["bootstrap", "bootstrap-requested", {}, wipes, { blank: true }],
  ["bootstrap", "bootstrap-requested", {}, fleet, { blank: true }],
  ["cold-start", "cold-start-requested", {}, fleet, { off: true }],
  ["rollout", "rollout-requested", { version: "v1.14.0" }, fleet, {}],
  ["kubernetes-upgrade", "kubernetes-upgrade-requested", { version: "v1.36.4" }, fleet, {}],
] as const)("%s needs the approval of a second person, if the site requires that", async (_, type, data, approvals, machine) => {
  const machines =
    type === "install-requested" ? site().map((one) => (one.name === "gpu-02" ? { ...one, ...machine } : one)) : site(machine);
  const rig = await start(machines, approvals);
  const run = await rig.say(type, data, { actor: "alice" });
  expect(await question(rig, run)).toMatchObject({ except: "alice" });
});

test("a restore of etcd needs a second person under either of the two rules", async () => {
  async function* snapshot() {
    yield Buffer.from("etcd of revision 7\nwhole");
  }
  for (const approvals of [wipes, fleet]) {
    const rig = await start(site(), approvals);
    await rig.world.snapshots.store("test-old.db", snapshot());
    rig.world.etcd.members = [];
    await rig.clock.sleep(60_000);
    const run = await rig.say("etcd-restore-requested", { machine: "cp-02", snapshot: "test-old.db" }, { actor: "alice" });
    expect(await question(rig, run)).toMatchObject({ except: "alice" });
  }
});
