import { describe, expect, onTestFinished, test } from "vitest";
import type { Check } from "#adapters/checks/port.ts";
import { createAttention } from "#events";
import lateReturn from "#functions/recovery/late-return.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import check from "#functions/repair/check.ts";
import { passingChecks } from "#functions/testing/checks.ts";
import { only, startControllers } from "../../controllers.ts";
import { startRig, untouched } from "../../rig.ts";
import { database, load } from "./checks.ts";

const machine = "gpu-02";
const web = { name: "web-0", owner: "StatefulSet/web" };

async function start(own: Check[], others: Check[] = []) {
  const machines = ["gpu-01", machine, "gpu-03"].map((name) => ({ name, checks: name === machine ? own : others }));
  const rig = await startRig({
    machines,
    functions: [nodeLost, lateReturn, check],
    watch: ["recovery", "late-returns", "checks", "attention"],
  });
  const checks = passingChecks();
  rig.world.api.checks = checks;
  const box = rig.world.machine(machine);
  const wait = (minutes: number) => rig.clock.sleep(minutes * 60_000);
  const quarantine = async () => (await rig.runtime.ledger.of(machine)).quarantine;
  const problems = async () => (await createAttention(rig.runtime.store, rig.clock).all()).map(({ id }) => id);
  const order = async () => rig.ended(await rig.say("check-requested", { machine }));
  return { rig, box, checks, wait, quarantine, problems, order };
}
type Site = Awaited<ReturnType<typeof start>>;

describe.each(["in time", "late"])("a recovered machine that returns %s", (how) => {
  const job: Check = { ...load, when: ["recovery"], within: "2m" };
  async function recover({ box, quarantine, rig, wait }: Site): Promise<void> {
    await wait(3);
    box.isolate();
    await rig.until("it may return", how === "late" ? quarantine : () => box.did.on > 0);
    box.isolate(false);
    await wait(10);
  }

  test("runs only the Jobs that ask for it, before the uncordon", async () => {
    const site = await start([job, { ...load, name: "other" }]);
    await recover(site);
    expect(site.checks.jobs).toMatchObject([{ check: "load", wasCordoned: true, isRemoved: true }]);
    expect([site.box.node.unschedulable, await site.problems()]).toEqual([false, []]);
  });

  test("stays out after a failed Job, until `check` passes", async () => {
    const site = await start([job]);
    site.checks.failing.set("load", "too hot");
    await recover(site);
    expect(await site.quarantine()).toMatchObject({ failedCheck: true, reason: expect.stringContaining("too hot") });
    expect([site.box.node.unschedulable, site.box.did.off, site.checks.jobs.length]).toEqual([true, 1, 1]);
    expect(await site.problems()).toEqual([expect.stringContaining("quarantine")]);
    site.checks.failing.clear();
    expect(await site.order()).toBe("ok");
    await site.wait(2);
    expect([site.box.node.unschedulable, await site.problems()]).toEqual([false, []]);
  });

  test("serves and is reported if its Job does not start, or its condition is false", async () => {
    const site = await start([job, { ...database, when: ["recovery"], within: "1m" }]);
    site.checks.pending = "ImagePullBackOff";
    site.checks.failing.set("database", "2 of 3");
    await recover(site);
    expect([site.box.node.unschedulable, await site.quarantine()]).toEqual([false, undefined]);
    expect((await site.problems()).sort()).toEqual(["check-failed/database", "check-not-started/load"]);
  });
});

describe("a check on idle machines", () => {
  const job: Check = { ...load, when: ["idle"], every: "20m", within: "10m" };

  test("repeats, reports a failure until it passes, and changes no machine", async () => {
    const { box, checks, problems, wait } = await start([job]);
    checks.failing.set("load", "too slow");
    await wait(10);
    expect(await problems()).toEqual(["check-failed/load"]);
    checks.failing.clear();
    await wait(25);
    expect([await problems(), box.did]).toEqual([[], untouched]);
    expect(checks.jobs).toMatchObject([{ isRemoved: true }, { isRemoved: true }]);
  });

  test.each<[string, (site: Site) => unknown]>([
    ["gets a workload", ({ box }) => box.pods.push(web)],
    ["is cordoned", ({ box }) => Object.assign(box.node, { unschedulable: true })],
    ["is only observed", ({ rig }) => rig.runtime.settings.setTrust("machine", machine, "observe", "alice")],
    ["is meant to sleep", ({ rig }) => rig.runtime.ledger.change(machine, (entry) => ({ ...entry, want: "off", asleep: true }))],
  ])("stops without a result when the machine %s", async (_, change) => {
    const site = await start([job]);
    site.checks.jobMs = 3_600_000;
    await site.rig.until("its Job runs", () => site.checks.jobs.length > 0);
    await change(site);
    await site.wait(12);
    expect(site.checks.jobs).toMatchObject([{ isRemoved: true }]);
    expect(await site.problems()).not.toContain("check-failed/load");
  });

  test("runs on two machines at a time, and reports a Job that cannot start once", async () => {
    const { checks, problems, wait } = await start([job], [job]);
    checks.pending = "ImagePullBackOff";
    await wait(8);
    expect(checks.jobs).toHaveLength(2);
    await wait(16);
    expect([checks.jobs.length, await problems()]).toEqual([3, ["check-not-started/load"]]);
  });

  test("continues its Job after a restart of Lightsout's controllers", async () => {
    const rig = await startRig({ machines: [{ name: machine, checks: [job] }] });
    const checks = { ...passingChecks(), jobMs: 90_000, failing: new Map([["load", "too slow"]]) };
    rig.world.api.checks = checks;
    const watch = () => startControllers(rig, { adapt: only(["recovery", "checks", "attention"]) });
    const stop = await watch();
    await rig.until("its Job runs", () => checks.jobs.length > 0);
    await stop();
    onTestFinished(await watch());
    await rig.clock.sleep(10 * 60_000);
    expect([checks.jobs, await rig.runtime.attention.all()]).toMatchObject([[{ isRemoved: true }], [{ id: "check-failed/load" }]]);
  });

  test("creates its Job once while answers are lost, and reports the failing controller", async () => {
    const { checks, problems, rig, wait } = await start([job]);
    const api = rig.world.ports.cluster.checks;
    if (!api) throw new Error("the fake cluster has no checks");
    const { startJob } = api;
    api.startJob = (...args) => startJob(...args).then(() => Promise.reject(new Error("no answer")));
    await wait(20);
    expect([checks.jobs.length, await problems()]).toEqual([1, ["controller/checks"]]);
  });
});
