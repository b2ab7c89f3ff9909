import { expect, onTestFinished, test } from "vitest";
import { startNodeGroups } from "#functions/scaling/autoscaler/node-groups.ts";
import type { Submit } from "#functions/scaling/autoscaler/orders.ts";
import { seenToGo } from "../rig.ts";
import { alike, minutes, mixed, startSite } from "./site.ts";

const { signal } = new AbortController();
const idOf = (name: string) => `lightsout://test/${name}`;

/** A site whose pool cluster-autoscaler scales. */
async function start({ asleep, ...options }: Parameters<typeof startSite>[0] & { asleep?: true }) {
  const site = await startSite({ ...options, scale: { ...options.scale, by: "autoscaler" } });
  const submit: Submit = (event) => site.worker.accept({ ...event, origin: "operator", actor: "cluster-autoscaler" });
  const open = (through = submit) => {
    const opened = startNodeGroups(site.runtime, site.ports, through);
    onTestFinished(opened.close);
    return opened;
  };
  const groups = open();
  const group = async () => (await groups.view()).groups.get("workers") ?? expect.unreachable();
  const remove = (...names: string[]) =>
    groups.remove(
      "workers",
      names.map((name) => ({ name, providerId: idOf(name) })),
      signal,
    );
  const pass = (count: number) => site.clock.sleep(count * minutes);
  /** What cluster-autoscaler does before it calls. */
  const mark = (name: string) =>
    Object.assign(site.world.machine(name).node, { unschedulable: true, taints: { ToBeDeletedByClusterAutoscaler: "1:NoSchedule" } });
  await pass(1);
  if (asleep) await remove(...site.on()).then(() => pass(3));
  return { site, groups, group, mark, open, pass, remove, submit, add: (count: number) => groups.increase("workers", count, signal) };
}

test("a Node that cluster-autoscaler has cordoned and tainted sleeps, and returns without both", async () => {
  const { add, group, mark, pass, remove, site } = await start({ machines: alike(1) });
  const node = mark("gpu-1");
  expect(await group()).toMatchObject({ target: 1, instances: [{ id: node.providerId, state: "running" }] });
  await Promise.all([remove("gpu-1"), remove("gpu-1")]);
  expect(await group()).toMatchObject({ target: 0, instances: [{ state: "deleting" }] });
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await pass(3);
  await remove("gpu-1");
  expect([site.on(), node.exists, await group()]).toMatchObject([[], false, { target: 0, max: 1, instances: [] }]);
  await add(1);
  expect(await group()).toMatchObject({ target: 1, instances: [{ id: idOf("gpu-1"), state: "creating" }] });
  await pass(5);
  expect([site.world.workloads.running("train"), node.providerId, await site.attention()]).toEqual([["gpu-1"], idOf("gpu-1"), []]);
  expect((await site.runsOf("gpu-1")).map((run) => run.function)).toEqual(["sleep", "wake"]);
});

test("a Node that is Ready while its driver loads is in no group, so the group still expects a machine", async () => {
  const { add, group, groups, pass, site } = await start({ machines: alike(2), asleep: true });
  const box = site.world.machine("gpu-1");
  box.host.gpusLateMs = 2 * minutes;
  const itsGroup = async () => (await groups.view()).groupOf({ name: "gpu-1", providerId: idOf("gpu-1") })?.id;
  await add(1);
  await site.until("its Node is Ready", async () => box.isReady());
  await pass(1);
  expect([box.node.unschedulable, await itsGroup(), (await group()).target]).toEqual([true, undefined, 1]);
  await pass(2);
  expect([box.node.unschedulable, await itsGroup(), (await group()).target]).toEqual([false, "workers", 1]);
});

test("calls at two workers choose different machines, and the reported size stays steady", async () => {
  const { add, group, groups, open, site } = await start({ machines: alike(5), asleep: true });
  const calls = await Promise.allSettled([add(2), open().increase("workers", 2, signal), add(2)]);
  expect(calls.filter(({ status }) => status === "rejected")).toHaveLength(1);
  await expect(groups.increase("workers", 1, AbortSignal.abort())).rejects.toThrow("aborted");
  for (let seconds = 0; seconds < 300; seconds += 2) {
    groups.refresh();
    expect(await group()).toMatchObject({ target: 4, max: 5 });
    await site.clock.sleep(2000);
  }
  expect([site.wakes(), (await group()).instances.filter(({ state }) => state === "running").length]).toEqual([4, 4]);
  expect(await groups.view()).toBe(await groups.view());
});

test.each(["before", "after"])("if a worker ends %s it has sent an order, the machine wakes once", async (when) => {
  const { groups, open, pass, site, submit } = await start({ machines: alike(2), asleep: true });
  await groups.close();
  const dying = open(async (event) => {
    if (when === "after") await submit(event);
    throw new Error("no answer");
  });
  await dying.increase("workers", 1, signal);
  await site.clock.sleep(100).then(dying.close);
  expect((await open().view()).groups.get("workers")?.target).toBe(1);
  await pass(5);
  expect([site.on(), (await site.runsOf("gpu-1")).length]).toEqual([["gpu-1"], 2]);
});

test("a failed boot is reported; deleting it leaves the machine to a person, and the next one wakes", async () => {
  const { add, group, groups, pass, remove, site } = await start({ machines: alike(2), asleep: true });
  site.world.machine("gpu-1").host.neverBoots = true;
  await add(1).then(() => pass(1));
  await expect(remove("gpu-1")).rejects.toThrow(/wake \(run .*\) is in progress/);
  await site.until("it has failed", async () => (await group()).instances[0]?.failure?.includes("in time"), (await group()).provisionMs);
  const fake = { name: idOf("gpu-1"), providerId: idOf("gpu-1") };
  expect((await groups.view()).groupOf(fake)).toMatchObject({ target: 1, instances: [{ state: "creating" }] });
  await groups.remove("workers", [fake], signal);
  expect(await group()).toMatchObject({ target: 0, max: 1, instances: [] });
  await add(1).then(() => pass(5));
  expect([site.on(), await site.attention()]).toEqual([["gpu-1", "gpu-2"], [expect.stringContaining("gpu-1 is quarantined")]]);
});

test("a decrease cancels the wakes that have no Node yet first", async () => {
  const { add, group, groups, pass, site } = await start({ machines: alike(2), asleep: true });
  Object.assign(site.world.policy, { coldStart: { ...site.world.policy.coldStart, stagger: "2m" } });
  await add(2).then(() => pass(0.5));
  await groups.decrease("workers", 1, signal);
  expect((await group()).target).toBe(1);
  await pass(10);
  expect([site.wakes(), (await group()).target, await site.attention()]).toEqual([1, 1, []]);
});

test.each(["cluster-autoscaler", "an operator"])("a decrease is never refused, and a wake that %s has begun goes on", async (who) => {
  const { add, group, groups, pass, site } = await start({ machines: alike(1), asleep: true });
  await (who === "an operator" ? site.say("wake-requested", { machine: "gpu-1" }) : add(1));
  await pass(0.5);
  expect((await group()).target).toBe(1);
  await groups.decrease("workers", 5, signal);
  await groups.decrease("removed", 1, signal);
  expect((await group()).target).toBe(0);
  await pass(11);
  expect([site.wakes(), (await group()).instances, await site.attention()]).toMatchObject([1, [{ state: "running" }], []]);
});

test("an overdue wake is reported as failed within the provision time, and joins the group if it still succeeds", async () => {
  const machines = alike(2).map((one) => ({ ...one, bootTime: "10m" }));
  const { add, group, groups, pass, remove, site } = await start({ machines });
  await remove("gpu-2").then(() => pass(3));
  Object.assign(site.world.machine("gpu-2").host, { bootMs: 10 * minutes, gpusLateMs: 12 * minutes });
  const { provisionMs } = await group();
  await add(1).then(() => pass(provisionMs / minutes - 1));
  expect((await group()).instances[1]).toMatchObject({ state: "creating", failure: undefined });
  await pass(1);
  expect((await group()).instances[1]?.failure).toContain("not in service");
  await groups.remove("workers", [{ name: idOf("gpu-2"), providerId: idOf("gpu-2") }], signal);
  expect((await group()).target).toBe(1);
  await pass(5);
  expect([(await group()).target, await site.attention()]).toEqual([2, []]);
});

test("a dead machine does not count toward the minimum", async () => {
  const { group, pass, remove, site } = await start({ machines: alike(2), scale: { min: 1 } });
  await remove("gpu-2").then(() => pass(3));
  site.world.machine("gpu-1").host.neverBoots = true;
  site.world.machine("gpu-1").hang();
  for (const wait of [2, 20]) expect(await pass(wait).then(group)).toMatchObject({ min: 1, target: 0, max: 1 });
});

test("the only machine that serves is not offered while another wakes", async () => {
  const { group, pass, remove, site } = await start({ machines: alike(2), scale: { min: 1 } });
  await remove("gpu-2").then(() => pass(3));
  await site.say("wake-requested", { machine: "gpu-2" });
  expect(await pass(0.5).then(group)).toMatchObject({ min: 2, target: 2 });
  expect(await pass(5).then(group)).toMatchObject({ min: 1, target: 2 });
});

test("a sleep that is refused later leaves neither taint nor cordon", async () => {
  const { group, mark, pass, remove, site } = await start({ machines: alike(1) });
  site.world.workloads.set("late", { replicas: 1 });
  const node = mark("gpu-1");
  await remove("gpu-1").then(() => pass(1));
  expect([site.on(), node.taints, node.unschedulable, (await group()).target]).toEqual([["gpu-1"], {}, false, 1]);
});

test("a sleep that is refused after its own cordon leaves neither taint nor cordon", async () => {
  const { group, mark, pass, remove, site } = await start({ machines: alike(1) });
  const node = mark("gpu-1");
  site.world.machine("gpu-1").volumes = ["pvc-1"];
  await remove("gpu-1");
  await site.until("the cordon is ours", () => node.cordonedBy).then(() => pass(20));
  expect([site.on(), node.taints, node.unschedulable, (await group()).target]).toEqual([["gpu-1"], {}, false, 1]);
});

test("a machine that must not sleep is in no group, and a call that names one changes nothing", async () => {
  const machines = ["free", "held", "lost", "seen", "osd", "busy", "cordoned", { name: "pet", pet: true }];
  const { group, groups, pass, remove, site } = await start({ machines, scale: { min: 7 } });
  site.world.storage.holders.set("osd", "it runs Ceph");
  site.world.machine("cordoned").node.unschedulable = true;
  await site.say("hold-requested", { scope: "machine", name: "held", reason: "new fans" });
  await site.say("trust-changed", { scope: "machine", name: "seen", trust: "observe" });
  await site.say("drill-requested", { machine: "busy" });
  await pass(0.1);
  await seenToGo(site, "lost");
  // The six machines that are left out and serve count toward the minimum.
  expect(await group()).toMatchObject({ min: 1, target: 1, instances: [{ id: idOf("free") }] });
  const reasons = {
    lost: "incident",
    held: "new fans",
    seen: "observe",
    osd: "Ceph",
    busy: "drill",
    cordoned: "is cordoned",
    pet: "a pet",
  };
  for (const [name, reason] of Object.entries({ ...reasons, other: "not in pool" })) {
    expect((await groups.view()).groupOf({ name, providerId: idOf(name) })).toBeUndefined();
    await expect(remove("free", name)).rejects.toThrow(reason);
  }
  await pass(2);
  await site.say("freeze-requested", { reason: "audit" });
  await expect(remove("free")).rejects.toThrow("audit");
  expect([(await group()).target, await site.runsOf("free"), site.world.machine("pet").node.providerId]).toEqual([0, [], undefined]);
});

test("deletions at the same moment leave the pool its minimum, to which a pet counts", async () => {
  const { group, remove } = await start({ machines: [...alike(2), { name: "pet", pet: true }], scale: { min: 2 } });
  await expect(Promise.all([remove("gpu-1"), remove("gpu-2")])).rejects.toThrow("keeps 2 awake");
  expect(await group()).toMatchObject({ min: 1, target: 1 });
});

test("in a mixed pool, the template and the wake are those of the sleeper that the pending pod fits", async () => {
  const { add, group, pass, site } = await start({ machines: mixed, asleep: true });
  site.world.workloads.set("train", { replicas: 1, gpus: 2 });
  expect((await group()).next()?.node).toBe("gpu-2");
  await add(1).then(() => pass(5));
  expect(site.on()).toEqual(["gpu-2"]);
});

test("a limit of watts lowers the largest size", async () => {
  const { add, group, site } = await start({ machines: alike(3).map((one) => ({ ...one, watts: 1000 })), asleep: true });
  Object.assign(site.world.policy, { watts: { limit: 2500 } });
  await add(2);
  await expect(add(1)).rejects.toThrow("a power cap");
  expect((await group()).max).toBe(2);
});

test("no size is reported while the cluster cannot be read", async () => {
  const { group, site } = await start({ machines: alike(1) });
  site.world.api.reachable = false;
  await expect(group()).rejects.toThrow("cannot be read");
});
