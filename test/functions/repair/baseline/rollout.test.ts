import { expect, test } from "vitest";
import { passingChecks } from "#functions/testing/checks.ts";
import { endOf } from "../../clusters.ts";
import { load } from "../checks/checks.ts";
import { linkAt, loseRdma, losses, silent, startSite } from "./site.ts";

const version = "v1.13.10";
const failed = (reason: string) => ({ status: "failed", reason: expect.stringContaining(reason) });

/** Upgrades all machines, and calls `change` when the canary reboots. */
async function rollOut(site, change = (_site): unknown => undefined) {
  const run = await site.say("rollout-requested", { version, pool: "workers" });
  await site.answer(run, true);
  await site.until("it reboots", () => site.box.did.reboot > 0);
  await change(site);
  return endOf(site, run);
}

test.each(losses)("'%s' stops a rollout at that machine", async (why, lose, isCordoned) => {
  const site = await startSite();
  expect(await rollOut(site, lose)).toEqual(failed(why));
  expect([site.world.machine("b").did.upgrade, site.box.node.unschedulable]).toEqual([0, isCordoned]);
});

test("a check does not return a machine with its loss, and accepting the loss does", async () => {
  const site = await startSite();
  await rollOut(site, loseRdma);
  expect(await site.order("check-requested")).toEqual(failed("lightsout baseline accept a"));
  await site.order("baseline-accepted");
  await site.pass(2);
  expect([site.box.node.unschedulable, (await site.runtime.ledger.of("a")).quarantine]).toEqual([false, undefined]);
});

test("a failed reading is no pass", async () => {
  const site = await startSite();
  expect(await rollOut(site, () => Object.assign(site.ports.talos.of("a"), { links: silent }))).toEqual(failed("its links cannot be read"));
});

test("a loss during the soak stops the rollout", async () => {
  const site = await startSite();
  const later = async () => {
    await site.until("it is back", () => site.box.did.uncordon > 0);
    await site.pass(1);
    loseRdma(site);
  };
  expect(await rollOut(site, later)).toEqual(failed(`did not stay healthy after its upgrade to ${version}: rdma/hca`));
});

test.each([
  [1000, "ok"],
  [100, "failed"],
])("with a link that was reported at 1000 Mbit/s and returns at %i, a rollout ends %s", async (speed, status) => {
  const site = await startSite();
  linkAt(1000)(site);
  await site.pass(12);
  expect(await rollOut(site, linkAt(speed))).toMatchObject({ status });
});

function loseWithConfiguration({ box: { host, system } }) {
  const { configuration } = system;
  Object.defineProperty(host, "resources", { get: () => ({ "rdma/hca": system.configuration === configuration ? 1000 : 0 }) });
}

test("a resource that is lost with a new kubelet fails its upgrade", async () => {
  const site = await startSite();
  site.world.ports.cluster.version = async () => "v1.36.9";
  loseWithConfiguration(site);
  const { on } = site.runtime.specs.find(({ id }) => id === "component-upgrade");
  await site.runtime.bus.publish(on, { machine: "a", component: "kubelet", version: "v1.36.9" }, { id: "kubelet", source: "test" });
  await site.pass(1);
  expect(await endOf(site, (await site.runsOf("a"))[0].run)).toEqual(failed("rdma/hca: 0 instead of 1000"));
});

test.each(["sysctl: 1", "files: motd"])("a resource that is lost with the configuration '%s' stops its rollout", async (patch) => {
  const site = await startSite();
  loseWithConfiguration(site);
  for (const name of ["a", "b"]) site.world.configs.patches.set(name, [patch]);
  const run = await site.say("config-rollout-requested", { pool: "workers" });
  await site.answer(run, true);
  expect(await endOf(site, run)).toEqual(failed("a failed the comparison with its baseline: rdma/hca"));
});

/** A DaemonSet that cannot start while its Node is cordoned. */
function addAgent({ box }, hasClaims: boolean, isBroken = () => false) {
  const agent = { name: "agent-x", owner: "DaemonSet/agent", daemonSet: true, hasClaims };
  box.pods = [Object.defineProperty(agent, "notReady", { get: () => box.node.unschedulable || isBroken() })];
}

test.each([
  ["on the only Node", ["a"], false],
  ["with a claim", ["a", "b"], true],
])("a DaemonSet %s is judged after the uncordon", async (_, machines, hasClaims) => {
  const site = await startSite(machines);
  addAgent(site, hasClaims, () => site.box.did.reboot > 1);
  expect(await site.order("upgrade-requested", { version })).toMatchObject({ status: "ok" });
  expect(await site.order("upgrade-requested", { version: "v1.13.11" })).toEqual(failed("default/agent is not ready"));
  expect(site.box.node.unschedulable).toBe(false);
});

test.each([true, false])("a Job runs on the cordoned Node unless it has claims: %s", async (hasClaims) => {
  const site = await startSite([{ name: "a", checks: [{ ...load, when: ["before", "after"] }] }, "b"]);
  site.world.api.checks = passingChecks();
  const { checks } = site.world.ports.cluster;
  const { startJob } = checks;
  const cordons: boolean[] = [];
  checks.hasClaims = () => hasClaims;
  checks.startJob = (...request) => {
    cordons.push(site.box.node.unschedulable);
    return startJob(...request);
  };
  expect(await site.order("upgrade-requested", { version })).toMatchObject({ status: "ok" });
  expect(cordons).toEqual([!hasClaims, !hasClaims]);
});
