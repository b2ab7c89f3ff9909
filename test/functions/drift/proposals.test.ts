import { expect, onTestFinished, test, vi } from "vitest";
import { finderOf } from "#adapters/inventory/mod.ts";
import { talosController } from "#adapters/os/watcher.ts";
import { keepAttention, runController } from "#events";
import { driftController } from "#functions/drift/controllers/controller.ts";
import { standingOf } from "#functions/drift/controllers/standing.ts";
import { targetsOf } from "#functions/drift/controllers/targets.ts";
import driftCheck from "#functions/drift/drift-check.ts";
import { healthRecord } from "#functions/shared/records/diagnosis.ts";
import componentUpgrade from "#functions/upgrade/component-upgrade.ts";
import configApply from "#functions/upgrade/config-apply.ts";
import configRollout from "#functions/upgrade/config-rollout.ts";
import kubernetesUpgrade from "#functions/upgrade/kubernetes-upgrade.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { controlPlanes } from "../clusters.ts";
import { startRig } from "../rig.ts";

const functions = [rollout, upgrade, kubernetesUpgrade, componentUpgrade, configRollout, configApply, driftCheck];
const workers = [{ name: "w-1" }, { name: "w-2" }];

async function start({ machines = workers, propose = true, ...options } = {}) {
  const rig = await startRig({ machines, functions, ...options });
  const { clock, ports, runtime, worker, world } = rig;
  Object.assign(world.policy, { upgrade: { ...world.policy.upgrade, soak: "1m", propose } });
  const names = machines.map(({ name }) => name);
  const stops = [];
  const stop = async () => {
    for (const each of stops.splice(0)) await each();
  };
  /** Starts two watchers at once, as while the leader changes. */
  const restart = async (meanwhile = async () => undefined) => {
    await stop();
    await meanwhile();
    const [one, other] = [runController(runtime, driftController(worker, ports)), runController(runtime, driftController(worker, ports))];
    stops.push(
      one,
      other,
      await ports.cluster.watch(() => undefined),
      runController(runtime, talosController({ talos: ports.talos, machines: () => names, runtime, configs: ports.configs })),
      keepAttention({ runtime, placeOf: finderOf(ports.inventory), problems: { drift: one.problems }, own: () => [] }),
    );
  };
  await restart();
  onTestFinished(stop);
  const settle = () => clock.sleep(300_000);
  const proposals = async () => (await Array.fromAsync(worker.runs.newest())).filter(({ event }) => event.source.endsWith("/proposals"));
  const questions = async () => (await worker.runs.open()).filter(({ status }) => status === "asking");
  const declare = async (change, some = names) => {
    for (const name of some) world.configs.declare(name, change);
    await settle();
  };
  const drift = async () => (await runtime.attention.all()).filter(({ id }) => id.startsWith("drift/"));
  /** Answers the only question, and waits until all has followed from that. */
  const decide = async (approve) => {
    const [{ run }] = await questions();
    await rig.answer(run, approve);
    const status = await rig.ended(run);
    await settle();
    return status;
  };
  const asked = async () => (await questions()).map(({ reason }) => reason);
  await settle();
  return { ...rig, asked, decide, declare, drift, proposals, questions, restart, settle };
}

const versions = ({ world }) => world.machines().map(({ system }) => system.running.version);

test("asks also for one machine at auto, once, and has nothing more to say after the yes", async () => {
  const site = await start();
  expect(await site.proposals()).toEqual([]);
  await site.restart(async () => site.world.configs.declare("w-1", { version: "v1.13.10" }));
  await site.settle();
  await site.restart();
  await site.settle();
  expect(await site.asked()).toEqual([expect.stringContaining("Upgrade w-1 to Talos v1.13.10?")]);
  expect([await site.drift(), versions(site)]).toEqual([[], ["v1.13.9", "v1.13.9"]]);
  expect(await site.decide(true)).toBe("ok");
  expect([await site.drift(), versions(site), (await site.proposals()).length]).toEqual([[], ["v1.13.10", "v1.13.9"], 1]);
  await site.declare({ version: "v1.13.10" });
  expect(await site.asked()).toEqual([expect.stringContaining("Upgrade w-2 to Talos v1.13.10?")]);
});

test("proposes Talos, then Kubernetes, then the configuration", async () => {
  const site = await start({ machines: [...controlPlanes, workers[0]], etcd: true });
  site.world.configs.patches.set("w-1", ["sysctl: 1"]);
  await site.declare({ version: "v1.13.10", kubernetes: "v1.36.4" });
  for (const question of ["to Talos v1.13.10", "Kubernetes from v1.36.3 to v1.36.4", "the declared configuration to w-1"]) {
    expect([await site.asked(), await site.drift()]).toEqual([[expect.stringContaining(question)], []]);
    expect(await site.decide(true)).toBe("ok");
  }
  expect([await site.asked(), await site.drift(), site.world.violations()]).toEqual([[], [], []]);
});

test("proposes another schematic", async () => {
  const site = await start();
  await site.declare({ schematic: "ab".repeat(32) });
  await site.decide(false);
  expect(await site.drift()).toMatchObject([{ what: expect.stringContaining("the schematic abababababab is declared") }]);
});

const endings = {
  "a refusal": (site) => site.decide(false),
  "no answer": (site) => site.restart(() => site.clock.sleep(86_400_000)),
};

test.each(Object.keys(endings))("keeps one entry after %s, and asks again only for another target", async (ending) => {
  const site = await start();
  await site.declare({ version: "v1.13.10", kubernetes: "v1.36.4" });
  await endings[ending](site);
  await site.restart();
  await site.settle();
  const [{ run }, ...others] = await site.proposals();
  expect(others).toEqual([]);
  expect((await site.drift()).find(({ id }) => id === "drift/talos/v1.13.10")).toMatchObject({
    severity: "normal",
    what: "w-1, w-2 run Talos v1.13.9, but v1.13.10 is declared",
    why: expect.stringContaining("not be proposed again"),
    commands: [expect.stringMatching(/^lightsout upgrade --pool \w+$/), `lightsout show ${run}`],
  });
  await site.declare({ version: "v1.13.9", kubernetes: "v1.36.3" });
  expect(await site.drift()).toEqual([]);
  await site.declare({ version: "v1.13.10" });
  expect(await site.asked()).toEqual([]);
  await site.declare({ version: "v1.13.11" });
  expect([await site.asked(), await site.drift()]).toEqual([[expect.stringContaining("v1.13.11")], []]);
});

test("says why a rollout cannot start, and does not try again", async () => {
  const site = await start({ machines: [{ name: "w-1", talos: "v1.12.5" }], propose: false });
  site.world.policy.upgrade.propose = true;
  await site.declare({ version: "v1.14.0" });
  expect(await site.drift()).toMatchObject([
    { why: expect.stringContaining("cannot start"), hands: expect.stringContaining("1.13 first") },
  ]);
  expect(await site.proposals()).toHaveLength(1);
});

test("offers the confirmed upgrade after a rollback", async () => {
  const site = await start();
  site.world.machine("w-1").system.faults.badVersions.set("v1.13.10", "crashes");
  await site.declare({ version: "v1.13.10" });
  expect(await site.decide(true)).toBe("failed");
  expect((await site.drift()).map(({ commands }) => commands.slice(0, 2))).toEqual([
    ["lightsout why w-1", "lightsout upgrade w-1 --confirm w-1"],
  ]);
  expect(await site.proposals()).toHaveLength(1);
});

test("replaces an open question, withdraws it after a revert, and lets a running rollout be", async () => {
  const site = await start();
  await site.declare({ version: "v1.13.10" });
  await site.declare({ version: "v1.13.9" });
  expect([await site.asked(), await site.drift()]).toEqual([[], []]);
  await site.declare({ version: "v1.13.10" });
  await site.declare({ version: "v1.13.11" });
  expect(await site.asked()).toEqual([expect.stringContaining("v1.13.11")]);
  const [{ run }] = await site.questions();
  await site.answer(run, true);
  await site.declare({ version: "v1.13.12" });
  expect([await site.ended(run), versions(site)]).toEqual(["ok", ["v1.13.11", "v1.13.11"]]);
  await site.settle();
  expect(await site.asked()).toEqual([expect.stringContaining("v1.13.12")]);
});

test("proposes no downgrade, and says to update the file", async () => {
  const site = await start();
  await site.declare({ version: "v1.13.8", kubernetes: "v1.36.2" });
  expect(await site.proposals()).toEqual([]);
  expect((await site.drift()).map(({ hands }) => hands).toSorted()).toEqual([
    expect.stringContaining("Update talos.kubernetes in lightsout.yaml to v1.36.3"),
    expect.stringContaining("Update talos.version in lightsout.yaml to v1.13.9"),
  ]);
  await site.declare({ version: "v1.13.10", kubernetes: "v1.36.3" }, ["w-2"]);
  expect(await site.asked()).toEqual([expect.stringContaining("Upgrade w-2 to Talos v1.13.10?")]);
});

test("sends a proposal that was stored just before a crash, once", async () => {
  const site = await start();
  const { accept } = site.worker;
  const lost = vi.spyOn(site.worker, "accept").mockImplementation(async (event) => {
    if (event.type === "rollout-requested") throw new Error("the store is gone");
    return accept(event);
  });
  await site.declare({ version: "v1.13.10" });
  expect(await site.proposals()).toEqual([]);
  lost.mockRestore();
  await site.restart();
  await site.settle();
  expect(await site.proposals()).toMatchObject([{ status: "asking" }]);
});

test("needs two people under somebody-else: the first yes is the order", async () => {
  const site = await start({ approvals: { fleet: "somebody-else", wipes: "anybody" } });
  await site.declare({ version: "v1.13.10" });
  const [{ run }] = await site.questions();
  for (const _ of [1, 2]) {
    await site.answer(run, true, "alice");
    await site.settle();
  }
  expect([(await site.asked()).length, versions(site)]).toEqual([1, ["v1.13.9", "v1.13.9"]]);
  await site.answer(run, true, "bob");
  expect(await site.ended(run)).toBe("ok");
});

test("without propose, lists drift until its cause is gone, and is quiet during a rollout", async () => {
  const site = await start({ propose: false });
  for (const { name } of workers) site.world.configs.patches.set(name, ["sysctl: 1"]);
  await site.declare({ labels: { zone: "a" } }, ["w-1"]);
  await site.say("drift-check-requested", {});
  await site.settle();
  expect((await site.drift()).map(({ commands }) => commands[0]).toSorted()).toEqual([
    "lightsout config apply w-1 w-2",
    "lightsout drift w-1 --wait",
  ]);
  site.world.configs.patches.clear();
  await site.declare({ labels: {} });
  expect(await site.drift()).toEqual([]);
  await site.declare({ version: "v1.13.10" });
  expect(await site.drift()).toMatchObject([{ id: "drift/talos/v1.13.10", machines: ["w-1", "w-2"] }]);
  await site.say("rollout-requested", {});
  await site.settle();
  expect([await site.drift(), await site.proposals()]).toEqual([[], []]);
});

test("offers no upgrade of a machine that is down", async () => {
  const site = await start({ propose: false });
  await site.declare({ version: "v1.13.10" });
  const offersWithout = async (name) => {
    site.world.machine(name).press("off");
    await site.settle();
    return (await site.drift()).flatMap(({ commands }) => commands);
  };
  expect(await offersWithout("w-1")).toEqual(["lightsout upgrade w-2"]);
  expect(await offersWithout("w-2")).toEqual(["lightsout why w-1", "lightsout upgrade w-1"]);
});

test("offers a rollout for the others while one machine is down, so that they get a canary and a question", async () => {
  const site = await start({ propose: false, machines: [...workers, { name: "w-3" }] });
  await site.declare({ version: "v1.13.10" });
  site.world.machine("w-1").press("off");
  await site.settle();
  expect(await site.drift()).toMatchObject([{ commands: ["lightsout upgrade w-2 w-3 --rollout"] }]);
});

test("points to the reason of a refusal for an hour, before it offers the upgrade again", async () => {
  const site = await start({ propose: false });
  await site.declare({ version: "v1.13.10" }, ["w-1"]);
  site.world.storage.healthy = false;
  await site.say("upgrade-requested", { machine: "w-1" });
  await site.restart();
  await site.settle();
  expect(await site.drift()).toMatchObject([
    {
      why: expect.stringContaining("storage is not healthy"),
      commands: [expect.stringMatching(/^lightsout show/), "lightsout upgrade w-1"],
    },
  ]);
  await site.clock.sleep(3_600_000);
  expect(await site.drift()).toMatchObject([{ commands: ["lightsout upgrade w-1"] }]);
});

test("ten thousand machines are one proposal, whose record stays small", () => {
  const declared = { version: "v1.13.10", stated: {} };
  const one = (_, index) => ({ machine: { name: `w-${index}` }, declared, configuration: {}, differences: [{ of: "talos" }] });
  const targets = targetsOf(Array.from({ length: 10_000 }, one));
  const { waiting } = standingOf(targets, []);
  expect(waiting.map(({ kind, targets: its }) => [kind, its.length])).toEqual([["talos", 10_000]]);
  const covers = waiting[0].targets.map(({ token }) => token).join("");
  expect([covers.length, standingOf(targets, [{ covers }]).waiting]).toEqual([100_000, []]);
});

test.for(["is retried", "is a day old"])("a rollout to an undeclared version that fails at once is listed until it %s", async (end) => {
  const site = await start({ propose: false });
  const rollOut = async () => {
    await site.say("rollout-requested", { version: "v1.13.10" });
    await site.settle();
  };
  const failed = async () => (await site.runtime.attention.all()).filter(({ kind }) => kind === "rollout");
  site.world.machine("w-1").system.faults.badVersions.set("v1.13.10", "crashes");
  await rollOut();
  expect(await site.decide(true)).toBe("failed");
  await site.restart();
  await site.settle();
  expect(await failed()).toMatchObject([
    { severity: "normal", why: expect.stringContaining("w-1 rolled back"), actions: [{ verb: "show" }] },
  ]);
  await (end === "is retried" ? rollOut() : site.clock.sleep(24 * 3_600_000));
  expect(await failed()).toEqual([]);
});

test.for([
  ["ours", "lightsout config apply w-1"],
  ["silent", "lightsout why w-1"],
])("a broken machine with configuration drift whose Talos is %s is first offered %s", async ([talos, command]) => {
  const site = await start({ propose: false });
  site.world.configs.patches.set("w-1", ["sysctl: 1"]);
  await site.say("drift-check-requested", {});
  await site.settle();
  await site.runtime.attention.raise({ id: "sick/w-1", severity: "normal", what: "w-1 is sick", machines: ["w-1"], commands: [] });
  await site.runtime.store.kv.put("seen", healthRecord.key("w-1"), { machine: "w-1", os: { talos } }, 0);
  await site.settle();
  expect((await site.drift()).map(({ commands }) => commands[0])).toEqual([command]);
});
