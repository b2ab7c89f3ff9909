import { describe, expect, test } from "vitest";
import type { CheckState } from "#adapters/checks/port.ts";
import { loadFunctions } from "#config/wire/functions.ts";
import { BusyError, createAttention } from "#events";
import { passingChecks } from "#functions/testing/checks.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { cluster, controlPlanes, endOf, inService, rebuilt, wasUntouched } from "../../clusters.ts";
import { shows, startRig } from "../../rig.ts";
import { fallSick } from "../../sick.ts";
import { database, load } from "./checks.ts";

const functions = await loadFunctions(undefined);
const [machine, version] = ["gpu-02", "v1.13.10"];
const cilium = { name: "cilium-x", namespace: "kube-system", owner: "DaemonSet/cilium", daemonSet: true };

async function site(worker: Partial<FakeMachineOptions> = {}, machines?: FakeMachineOptions[]) {
  const rig = await cluster({ functions, worker, ...(machines && { machines: [...controlPlanes, ...machines] }) });
  const checks = passingChecks();
  rig.world.api.checks = checks;
  const order = async (type: string, data: object = {}) => endOf(rig, await rig.say(type, { machine, ...data }));
  async function rollOut() {
    const run = await rig.say("rollout-requested", { version, pool: "gpu" });
    await rig.answer(run, true);
    return endOf(rig, run);
  }
  const upgraded = () => rig.world.machines().flatMap(({ did, name }) => (did.upgrade > 0 ? name : []));
  return { rig, box: rig.box, checks, order, rollOut, upgraded, upgrade: () => order("upgrade-requested", { version }) };
}
const workers = (own: Partial<FakeMachineOptions> = {}) => ["gpu-01", "gpu-02", "gpu-03"].map((name) => ({ name, pool: "gpu", ...own }));
const failed = (reason: string) => ({ status: "failed", reason: expect.stringContaining(reason) });

describe("a machine is back when it takes pods", () => {
  // https://github.com/rancher/rke2/issues/4053
  test("a rollout stops at the canary that keeps a startup taint, and names it", async () => {
    const { rig, rollOut, upgraded } = await site({}, workers());
    const canary = rig.world.machine("gpu-01");
    const ended = rollOut();
    await rig.until("it reboots", () => canary.did.reboot > 0);
    canary.node.taints["node.cilium.io/agent-not-ready"] = ":NoSchedule";
    expect(await ended).toEqual(
      failed("gpu-01 is up, but cannot run pods: its Node still has the startup taint node.cilium.io/agent-not-ready"),
    );
    expect([upgraded(), canary.node.unschedulable]).toEqual([["gpu-01"], true]);
  });

  test.each([
    ["is not ready", [{ ...cilium, notReady: true }]],
    ["is gone", []],
  ])("a DaemonSet whose pod %s is named, and `check` brings the machine back when that is mended", async (_, pods) => {
    const { rig, box, order, upgrade } = await site();
    box.pods = [cilium];
    const ended = upgrade();
    await rig.until("it reboots", () => box.did.reboot > 0);
    box.pods = pods;
    expect(await ended).toEqual(failed("the DaemonSet kube-system/cilium is not ready on it yet"));
    box.pods = [{ ...cilium, notReady: true }];
    expect(await order("check-requested")).toEqual(failed("kube-system/cilium"));
    box.pods = [cilium];
    expect((await order("check-requested")).status).toBe("ok");
    await inService(rig);
  });

  test("a DaemonSet that was not ready before, and a taint of the site's own, stop nothing", async () => {
    const { box, upgrade } = await site();
    box.pods = [{ ...cilium, notReady: true }];
    box.node.taints.dedicated = "gpu:NoSchedule";
    expect((await upgrade()).status).toBe("ok");
  });

  test("the status of a pod from the boot before proves nothing", async () => {
    const { rig, box, upgrade } = await site();
    box.pods = [cilium];
    const { cluster } = rig.world.ports;
    const { pods } = cluster;
    cluster.pods = async (name) => (await pods(name)).map((pod) => ({ ...pod, started: "2026-01-01T00:00:00Z" }));
    expect(await upgrade()).toEqual(failed("kube-system/cilium"));
  });

  test("an agent that fails while its canary soaks stops the rollout", async () => {
    const { rig, rollOut, upgraded } = await site({}, workers());
    const canary = rig.world.machine("gpu-01");
    canary.pods = [cilium];
    const ended = rollOut();
    await rig.until("it is back", () => canary.did.uncordon > 0);
    await rig.clock.sleep(120_000);
    canary.pods = [{ ...cilium, notReady: true }];
    expect(await ended).toEqual(failed("did not stay healthy after its upgrade to v1.13.10: the DaemonSet kube-system/cilium"));
    expect(upgraded()).toEqual(["gpu-01"]);
  });
});

describe("the checks of a pool", () => {
  test("a Job runs once on each cordoned machine of a rollout, and is removed", async () => {
    const { checks, rollOut } = await site({}, workers({ checks: [database, load] }));
    expect((await rollOut()).status).toBe("ok");
    expect(checks.jobs).toMatchObject(workers().map(({ name }) => ({ machine: name, wasCordoned: true, isRemoved: true })));
  });

  test("a condition that does not hold is waited for, and then refuses the upgrade with nothing changed", async () => {
    const { rig, box, checks } = await site({ checks: [database] });
    checks.failing.set("database", "2 of 3 instances");
    const run = await rig.say("upgrade-requested", { machine, version });
    await shows(rig, run, "2 of 3 instances");
    expect(await endOf(rig, run)).toEqual({ status: "refused", reason: expect.stringContaining("database failed: after 10m, 2 of 3") });
    wasUntouched(box);
  });

  test("a condition that needs the machine's own pods is checked after the uncordon", async () => {
    const { rig, box, checks, upgrade } = await site({ checks: [database] });
    const ended = upgrade();
    await rig.until("it is cordoned", () => box.node.unschedulable);
    checks.failing.set("database", "2 of 3 instances");
    await rig.until("it is uncordoned", () => !box.node.unschedulable);
    await rig.clock.sleep(60_000);
    checks.failing.clear();
    expect((await ended).status).toBe("ok");
  });

  test("a condition that cannot be read has no result", async () => {
    const { rig, upgrade } = await site({ checks: [{ ...database, when: ["after"] }] });
    Object.assign(rig.world.ports.cluster.checks ?? {}, { evaluate: () => Promise.reject(new Error("HTTP 503")) });
    expect(await upgrade()).toEqual(failed("was not tested, because the check database has no result: after 10m, it cannot be read"));
  });

  const throttled = new BusyError({ target: machine, operation: "read Job" }, "HTTP 429", 1000);
  test.each<[string, () => Promise<CheckState>]>([
    ["is always throttled", () => Promise.reject(throttled)],
    ["cannot be parsed", () => Promise.reject(new SyntaxError("Unexpected token"))],
    ["is evicted", async () => ({ is: "failed", seen: "it was evicted", interrupted: true })],
  ])("a Job that %s fails the run, but leaves its machine in service", async (_, jobState) => {
    const { rig, upgrade } = await site({ checks: [{ ...load, within: "2m" }] });
    Object.assign(rig.world.ports.cluster.checks ?? {}, { jobState });
    expect(await upgrade()).toEqual(failed("was not tested"));
    await inService(rig);
  });

  test("a Job that is evicted because its machine hangs has failed", async () => {
    const { rig, box, checks, upgrade } = await site({ checks: [load] });
    const ended = upgrade();
    await rig.until("its Job runs", () => checks.jobs.length > 0);
    box.hang();
    await rig.clock.sleep(300_000);
    for (const job of checks.jobs) job.isRemoved = true;
    expect([await ended, box.node.unschedulable]).toEqual([failed("failed the check load"), true]);
  });

  test.each([
    ["passed", true, "ok"],
    ["failed", true, "failed"],
    ["failed", false, "failed"],
  ])("a Job that has %s is read after an outage that outlasts its timeout (throttled: %s)", async (result, isBusy, status) => {
    const { rig, box, checks, upgrade } = await site({ checks: [{ ...load, within: "2m" }] });
    if (result === "failed") checks.failing.set("load", "too hot");
    const ended = upgrade();
    await rig.until("its Job runs", () => checks.jobs.length > 0);
    Object.assign(rig.world.api, { reachable: false, isBusy });
    await rig.clock.sleep(600_000);
    Object.assign(rig.world.api, { reachable: true, isBusy: false });
    expect([(await ended).status, box.node.unschedulable]).toEqual([status, result === "failed"]);
  });

  test.each([
    ["fails", { failing: new Map([["load", "GPU 3: Fail"]]) }, "its Job failed: GPU 3: Fail"],
    ["never ends", { jobMs: 86_400_000 }, "after 30m, its pod is Running"],
  ])("a Job that %s stops a rollout at its canary, which stays cordoned", async (_, fault, reason) => {
    const { rig, checks, rollOut, upgraded } = await site({}, workers({ checks: [load] }));
    Object.assign(checks, fault);
    const ended = await rollOut();
    expect([ended, ended]).toEqual([failed("gpu-01 failed the check load"), failed(reason)]);
    expect([upgraded(), rig.world.machine("gpu-01").node.unschedulable]).toEqual([["gpu-01"], true]);
    expect(checks.jobs.filter(({ isRemoved }) => !isRemoved)).toEqual([]);
  });

  test("a Job that may not be created refuses an upgrade and an ordered check before the machine is cordoned", async () => {
    const { rig, box, checks, upgrade } = await site({ checks: [load] });
    Object.assign(checks, { refusesJobs: true });
    expect(await upgrade()).toMatchObject({ status: "refused", reason: expect.stringContaining("its Job cannot be created") });
    expect(await rig.ended(await rig.say("check-requested", { machine: box.name }))).toBe("refused");
    expect([box.did.cordon, box.did.upgrade]).toEqual([0, 0]);
  });

  test("a Job that may not be created refuses a rebuild before it asks", async () => {
    const { box, checks, order } = await site({ checks: [load] });
    checks.refusesJobs = true;
    expect((await order("rebuild-requested", { confirm: machine })).reason).toContain("The check load cannot run");
    wasUntouched(box);
  });

  test("a Job that never starts stops a rollout, and leaves its canary in service", async () => {
    const { rig, checks, rollOut, upgraded } = await site({}, workers({ checks: [{ ...load, within: "2m" }] }));
    checks.pending = "ImagePullBackOff";
    expect(await rollOut()).toEqual(failed("gpu-01 was not tested"));
    const { quarantine } = await rig.runtime.ledger.of("gpu-01");
    expect([upgraded(), rig.world.machine("gpu-01").node.unschedulable, quarantine]).toEqual([["gpu-01"], false, undefined]);
  });

  test("a Job that may not be created refuses a rollout before it asks", async () => {
    const { rig, checks } = await site({}, workers({ checks: [load] }));
    Object.assign(checks, { refusesJobs: true });
    const { reason, status } = await endOf(rig, await rig.say("rollout-requested", { version, pool: "gpu" }));
    expect([status, reason]).toEqual(["refused", expect.stringContaining("the rollout cannot start: The check load cannot run")]);
  });

  test("a Job that fails before the upgrade leaves the machine as it was found", async () => {
    const { rig, box, checks, upgrade } = await site({ checks: [{ ...load, when: ["before"] }] });
    checks.failing.set("load", "too hot");
    expect([(await upgrade()).status, box.did.upgrade, checks.jobs[0]?.wasCordoned]).toEqual(["refused", 0, true]);
    await inService(rig);
  });

  test("a rebuilt machine gets no pods before its Job has succeeded", async () => {
    const { rig, box, checks } = await site({ checks: [database, load] });
    checks.failing.set("load", "too hot").set("database", "not asked after a rebuild");
    expect(await rebuilt(rig)).toMatchObject(failed("failed the check load"));
    expect(box.node.unschedulable).toBe(true);
  });

  test.each([
    ["a reboot runs its Job", "startup-taint", "failed", 1],
    ["the restart of a service runs no Job among the machine's pods", "dead-kubelet", "ok", 0],
  ] as const)("a repair by %s", async (_, kind, status, jobs) => {
    const { rig, checks, order } = await site({ checks: [load] });
    checks.failing.set("load", "too hot");
    await fallSick({ ...rig, store: rig.runtime.store }, machine, kind);
    expect([(await order("repair-requested")).status, checks.jobs.length]).toEqual([status, jobs]);
  });
});

describe("lightsout check", () => {
  test("keeps a machine out that fails its burn-in, until it passes all its checks", async () => {
    const { rig, box, checks, order } = await site({ checks: [database, { ...load, when: [] }] });
    box.pods = [{ name: "train-0", owner: "StatefulSet/train" }];
    checks.failing.set("load", "too hot");
    expect(await order("check-requested")).toEqual(failed("too hot. It stays cordoned"));
    expect([box.pods, box.node.unschedulable]).toEqual([[], true]);
    expect(await order("check-requested", { only: "database" })).toEqual({
      status: "refused",
      reason: expect.stringMatching(/^(?!(.*lightsout check){2}).*lightsout check gpu-02/s),
    });
    checks.failing.clear();
    checks.pending = "ImagePullBackOff";
    expect([await order("check-requested"), box.node.unschedulable]).toEqual([failed("was not tested"), true]);
    checks.pending = undefined;
    expect((await order("check-requested")).status).toBe("ok");
    await inService(rig);
  });

  test("is what a person is told to do about a machine that has failed its Job", async () => {
    const rig = await startRig({ machines: [{ name: machine, checks: [load] }], functions, watch: true });
    rig.world.api.checks = { ...passingChecks(), failing: new Map([["load", "too hot"]]) };
    await rig.ended(await rig.say("upgrade-requested", { machine, version }));
    await rig.clock.sleep(60_000);
    const entries = await createAttention(rig.runtime.store, rig.clock).all();
    expect(entries).toMatchObject([
      { what: expect.stringContaining("too hot"), commands: expect.arrayContaining([`lightsout check ${machine}`]) },
      { kind: "drift" },
    ]);
  });

  test("does not disturb a machine for a condition, and refuses what it does not know", async () => {
    const { box, order } = await site({ checks: [database, load] });
    expect((await order("check-requested", { only: "database" })).status).toBe("ok");
    expect((await order("check-requested", { only: "lode" })).reason).toContain("Available checks: database, load");
    expect((await order("check-requested", { machine: "gpu-01" })).reason).toContain("gpu-01 has no checks");
    wasUntouched(box);
  });
});
