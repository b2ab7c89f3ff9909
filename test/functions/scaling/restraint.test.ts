import { expect, test } from "vitest";
import { alike, minutes, type Site, startAsleep, startSite } from "./site.ts";

const machine = "gpu-1";
const stopped = "Lightsout stopped waking machines for default/Deployment/train";
const external = { origin: "external" } as const;

test("a wake waits for the GPUs that the machine had, also if none are declared", async () => {
  const site = await startSite({ machines: ["gpu-1", "gpu-2", "gpu-3"] });
  const offer = (gpus: number) => site.world.machines().map(({ host }) => Object.assign(host, { gpusMissing: -gpus }));
  offer(1);
  await site.clock.sleep(15 * minutes);
  offer(0);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(100_000);
  expect([site.on(), site.world.machine(machine).node.unschedulable]).toEqual([[machine], true]);
  offer(1);
  await site.clock.sleep(minutes);
  expect(site.world.workloads.running("train")).toEqual([machine]);
});

/** Taints the Nodes of all sleepers, so that their templates promise too much, and starts a pod. */
async function withOutdatedTemplates(): Promise<Site> {
  const site = await startAsleep({ machines: alike(4), scale: { node: "keep" } });
  for (const { node } of site.world.machines()) node.taints.driver = "missing:NoSchedule";
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  return site;
}

test("a pod that no longer fits on the machine that was woken for it does not wake the whole pool", async () => {
  const site = await withOutdatedTemplates();
  await site.clock.sleep(30 * minutes);
  expect([site.wakes(), await site.attention()]).toEqual([1, [stopped]]);
});

test("a cause whose pod gets its machine late wakes machines again", async () => {
  const site = await withOutdatedTemplates();
  await site.clock.sleep(3 * minutes);
  for (const { node } of site.world.machines()) node.taints = {};
  site.world.workloads.set("train", { replicas: 2, gpus: 1 });
  await site.clock.sleep(3 * minutes);
  expect([site.wakes(), site.world.workloads.pending(), await site.attention()]).toEqual([2, [], []]);
});

test("a template that differs a little after each boot does not let a stopped cause wake again", async () => {
  const site = await startAsleep({ machines: alike(3) });
  for (const box of site.world.machines()) box.pods = [{ name: "exporter", daemonSet: true }];
  site.world.workloads.set("train", { replicas: 1, gpus: 1, neverSchedules: true });
  await site.clock.sleep(30 * minutes);
  expect([site.wakes(), await site.attention()]).toEqual([1, [stopped]]);
});

test("many pods that the scheduler refuses on awake machines get one wake together", async () => {
  const site = await startAsleep({ machines: alike(6), scale: { min: 3 } });
  site.world.workloads.set("train", { replicas: 3, gpus: 1, neverSchedules: true });
  await site.clock.sleep(8 * minutes);
  expect([site.wakes(), await site.attention()]).toEqual([1, [stopped]]);
});

test("jobs with a new name each time do not get a whole pool quarantined; a wake that succeeds lets it go on", async () => {
  const site = await startAsleep({ machines: alike(6) });
  for (const { host } of site.world.machines()) host.neverBoots = true;
  for (const job of ["a", "b", "c"]) {
    site.world.workloads.set(job, { replicas: 1, gpus: 1 });
    await site.clock.sleep(25 * minutes);
    site.world.workloads.set(job, { replicas: 0 });
  }
  expect(site.wakes()).toBe(4);
  expect(await site.attention()).toContain("Lightsout stopped waking machines in pool workers");
  for (const name of ["gpu-5", "gpu-6"]) site.world.machine(name).host.neverBoots = false;
  site.world.workloads.set("d", { replicas: 2, gpus: 1 });
  await site.say("wake-requested", { machine: "gpu-5" });
  await site.clock.sleep(5 * minutes);
  expect(site.world.workloads.pending()).toEqual([]);
});

test("a machine that jobs with a new name each time have woken twelve times in a day stays awake", async () => {
  const site = await startAsleep({ machines: alike(1) });
  for (let job = 0; job < 13; job += 1) {
    site.world.workloads.set(`job-${job}`, { replicas: 1 });
    await site.clock.sleep(minutes);
    site.world.workloads.set(`job-${job}`, { replicas: 0 });
    await site.clock.sleep(12 * minutes);
  }
  expect([site.wakes(), await site.stays(machine)]).toEqual([12, "it was woken 12 times in a day (scale.wakesPerDay is 6)"]);
});

test("a program that repeats its request for one more gets one", async () => {
  const site = await startAsleep({ machines: alike(3) });
  for (const _ of [1, 2, 3]) await site.ended(await site.say("scale-up-requested", { pool: "workers", add: 1 }, external));
  expect(site.wakes()).toBe(1);
});

test("a person can end the requests of programs, but not those of another person", async () => {
  const site = await startSite({ machines: alike(3) });
  await site.clock.sleep(minutes);
  await site.say("scale-up-requested", { machine: "gpu-2", for: "7d" }, { actor: "bob" });
  for (const what of [{ machine }, { pool: "workers", to: 3 }]) await site.say("scale-up-requested", { ...what, for: "7d" }, external);
  await site.say("scale-up-requested", { pool: "workers", to: 0, cause: "other" }, external);
  await site.clock.sleep(15 * minutes);
  expect(site.on()).toHaveLength(3);
  await site.say("scale-up-requested", { pool: "workers", to: 0 });
  await site.clock.sleep(5 * minutes);
  expect(site.on()).toEqual(["gpu-2"]);
});

test("programs cannot use up the requests of people", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const request = { pool: "workers", to: 1 };
  for (let at = 0; at < 1000; at += 1)
    await site.ports.capacity.request(`request:workers:${at}`, "run", { ...request, forMs: 9 * minutes });
  expect(await site.ended(await site.say("scale-up-requested", request, external))).toBe("refused");
  expect(await site.ended(await site.say("scale-up-requested", request))).toBe("ok");
});
