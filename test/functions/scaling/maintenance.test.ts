import { expect, test } from "vitest";
import { lastOf } from "../rig.ts";
import { alike, minutes, type Site, startAsleep, startSite } from "./site.ts";

const machine = "gpu-1";
const version = "v1.14.0";
const cp = { name: "cp", pool: "control", role: "control-plane" } as const;
const opened = { severity: "warning", message: "Chassis intrusion", opened: true } as const;
const versions = ({ world }: Site) => world.machines().map(({ system }) => system.running?.version);

/** Agrees to a run's question, before which nothing may be woken. Returns the plan. */
async function agree(site: Site, run: string) {
  await site.clock.sleep(minutes);
  const asked = (await site.journal(run)).findLast((entry) => entry.is === "asked");
  expect([site.wakes(), (await site.summary(run))?.status], await lastOf(site, run)).toEqual([0, "asking"]);
  await site.answer(run, true);
  return asked?.plan;
}

async function expectGivenBack(site: Site, run: string) {
  expect(await site.ended(run), await lastOf(site, run)).toBe("ok");
  await site.clock.sleep(20 * minutes);
  const awake = site.world.machines().filter(({ name, node, power }) => name !== "cp" && (node.exists || power() === "on"));
  // These tests upgrade beyond the declared versions, which is listed as drift.
  const problems = (await site.runtime.attention.all()).filter(({ kind }) => kind !== "drift");
  expect([awake.map(({ name }) => name), problems, await site.runtime.incidents.all()]).toEqual([[], [], []]);
}

test.each([
  ["upgrade-requested", { version }, false],
  ["drill-requested", {}, true],
  ["rebuild-requested", {}, true],
  ["power-cycle", {}, false],
  ["power-on-requested", {}, false],
])("%s brings a slow sleeper back with its Node and without an incident, and it sleeps again", async (type, data, asks) => {
  const site = await startSite({ machines: alike(1) });
  const { host, node } = site.world.machine(machine);
  node.labels.team = "vision";
  host.bootMs = 3 * minutes;
  await site.clock.sleep(20 * minutes);
  const run = await site.say(type, { machine, ...data });
  if (asks) await agree(site, run);
  await site.until("it is on", () => site.wakes() > 0);
  expect(node).toMatchObject({ exists: true, unschedulable: true, labels: { team: "vision" } });
  await expectGivenBack(site, run);
});

test("sleepers that a person switches on together do not count as a storm", async () => {
  const site = await startAsleep({ machines: alike(3) });
  for (const { host, name } of site.world.machines()) {
    host.bootMs = 4 * minutes;
    await site.say("power-on-requested", { machine: name });
  }
  await site.clock.sleep(3.5 * minutes);
  expect([site.wakes(), await site.attention()]).toEqual([3, []]);
});

test.each([
  ["upgrade-requested", { version: "v1.13.9" }, "ok"],
  ["upgrade-requested", { version: "v1.16.0" }, "cannot be upgraded"],
  ["install-requested", {}, "only because it was put to sleep"],
  ["node-lost", {}, "is asleep, so it needs no recovery"],
  ["recovery-requested", {}, "is asleep, so it needs no recovery"],
  ["drift-check-requested", {}, "is asleep"],
])("%s %o lets a sleeper sleep: %s", async (type, data, why) => {
  const site = await startAsleep({ machines: alike(1) });
  const run = await site.say(type, { machine, ...data });
  await site.clock.sleep(10_000);
  expect(await lastOf(site, run)).toContain(why);
  expect([site.wakes(), (await site.runtime.ledger.of(machine)).asleep]).toEqual([0, true]);
});

test.each([
  ["upgrade", "upgrade-requested", { machine, version }],
  ["component-upgrade", "kubernetes-upgrade-requested", { version: "v1.36.9" }],
])("%s asks about an opened sleeper, and leaves it off if a person retires it meanwhile", async (name, type, data) => {
  const site = await startAsleep({ machines: [cp, ...alike(1)] });
  site.world.machine(machine).bmc.log = [opened];
  const order = await site.say(type, data);
  if (name !== "upgrade") await agree(site, order);
  const run = await site.running(name, machine);
  await site.clock.sleep(minutes);
  await site.say("node-retired", { machine });
  await agree(site, run);
  expect([await site.ended(run), site.wakes()]).toEqual(["refused", 0]);
});

test.each(["sleep", "wake"])("an upgrade that is ordered during a %s follows it", async (name) => {
  const site = await (name === "sleep" ? startSite : startAsleep)({ machines: alike(1) });
  if (name === "wake") await site.say("wake-requested", { machine });
  await site.running(name, machine);
  await expectGivenBack(site, await site.say("upgrade-requested", { machine, version }));
  expect(versions(site)).toEqual([version]);
});

test("a rollout wakes one sleeper at a time, keeps canaries awake, and goes on when upgraded machines sleep again", async () => {
  const site = await startAsleep({ machines: alike(5), policy: { upgrade: { soak: "20m", within: "20m" } } });
  for (const name of ["gpu-2", "gpu-4"]) site.world.configs.declare(name, { profile: "other" });
  await site.say("power-off-requested", { machine: "gpu-5" });
  const run = await site.say("rollout-requested", { version });
  expect(await agree(site, run)).toMatchObject({ asleep: ["gpu-1", "gpu-2", "gpu-3", "gpu-4"] });
  const after = (count: number) => site.clock.sleep(count * minutes).then(site.on);
  expect([await after(19), await after(19)]).toEqual([["gpu-1"], ["gpu-2"]]);
  await expectGivenBack(site, run);
  expect(versions(site)).toEqual([version, version, version, version, "v1.13.9"]);
});

test("a Kubernetes upgrade includes the kubelets of sleepers", async () => {
  const site = await startAsleep({ machines: [cp, ...alike(2)].map((one) => ({ ...one, talos: version })) });
  await site.say("power-off-requested", { machine: "gpu-2" });
  const run = await site.say("kubernetes-upgrade-requested", { version: "v1.37.0" });
  expect(await agree(site, run)).toMatchObject({ asleep: [machine], later: { "gpu-2": expect.stringContaining("requested power off") } });
  await expectGivenBack(site, run);
  expect([site.wakes(), (await site.ports.capacity.of(machine)).learned.sleep?.kubelet]).toEqual([1, "v1.37.0"]);
});

test("a Kubernetes upgrade that a sleeper could not follow is refused", async () => {
  const site = await startAsleep({ machines: [{ ...cp, talos: version }, ...alike(1)] });
  const run = await site.say("kubernetes-upgrade-requested", { version: "v1.37.0" });
  await site.clock.sleep(minutes);
  expect(await lastOf(site, run)).toContain("gpu-1 runs Talos v1.13.9, which supports");
});

test("the approval of a cold start covers lost mains, also where a wake asks already, but not an opened case", async () => {
  const site = await startAsleep({ machines: alike(2) });
  for (const { bmc } of site.world.machines()) bmc.log = [{ severity: "warning", message: "AC lost", power: "ac-lost" }];
  site.world.machine("gpu-2").bmc.log.push(opened);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  const run = await site.say("cold-start-requested", {});
  expect(await agree(site, run)).toMatchObject({ asleep: ["gpu-1", "gpu-2"] });
  const { ask } = (await site.journal(run)).find((entry) => entry.is === "asked");
  expect(ask).toBe("Wake and check 2 sleeping machines, even after a power loss?");
  await site.clock.sleep(3 * minutes);
  expect([site.on(), await site.attention()]).toEqual([[machine], [expect.stringContaining("Chassis intrusion")]]);
  site.world.workloads.set("train", { replicas: 0 });
  await site.answer(await site.running("wake", "gpu-2"), true);
  await expectGivenBack(site, run);
});

test("a cold start names a sleeper whose run is parked, and does not wait for that run", async () => {
  const site = await startSite({ machines: alike(1) });
  const box = site.world.machine(machine);
  await site.until("it shuts down", async () => {
    const run = await site.running("sleep", machine).catch(() => undefined);
    return run && (await site.lines(run)).some((line) => /^intent.*os-shutdown/.test(line));
  });
  box.feed(false);
  await site.clock.sleep(15 * minutes);
  box.host.whenMainsReturn = "off";
  box.feed(true);
  await site.clock.sleep(2 * minutes);
  const sleep = await site.running("sleep", machine);
  const run = await site.say("cold-start-requested", {});
  await site.answer(run, true);
  const { ask } = (await site.journal(run)).find((entry) => entry.is === "asked");
  expect(ask).toContain("gpu-1 may stay off until you resume a paused run");
  await site.clock.sleep(minutes);
  expect(await lastOf(site, run)).toContain(`gpu-1 (parked: its sleep run is paused until you check the outcome: lightsout show ${sleep})`);
});

test("the Node of a sleeper that a restore of etcd brings back is deleted again, but not during a freeze", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const { node } = site.world.machine(machine);
  await site.say("freeze-requested", { reason: "restore" });
  node.exists = true;
  await site.clock.sleep(5 * minutes);
  expect(node.exists).toBe(true);
  await site.say("freeze-released", {});
  await site.clock.sleep(2 * minutes);
  expect([node.exists, site.wakes(), await site.runtime.incidents.all()]).toEqual([false, 0, []]);
});

test("a wake approves the serving certificate that the kubelet requests", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const username = `system:node:${machine}`;
  site.world.api.requests.push({
    ...{ name: "csr-1", uid: "uid-1", resourceVersion: "7", username, groups: ["system:nodes", "system:authenticated"] },
    usages: ["digital signature", "server auth"],
    csr: { commonName: username, organizations: ["system:nodes"], dnsNames: [machine], addresses: [], others: 0 },
  });
  await site.ended(await site.say("wake-requested", { machine }));
  expect(site.world.api.approved).toEqual(["csr-1"]);
});

test("a machine does not sleep while somebody's installed system waits for its boot", async () => {
  const site = await startSite({ machines: alike(1) });
  const box = site.world.machine(machine);
  box.system.lastUpgrade = { id: "theirs", image: `registry.example/installer:${version}`, exitCode: 0 };
  const run = await site.say("sleep-requested", { machine });
  expect([await site.ended(run), await lastOf(site, run)]).toEqual(["refused", expect.stringContaining("an upgrade is pending")]);
  expect([box.power(), box.node.unschedulable]).toEqual(["on", false]);
});

test("an upgrade that has woken its machine removes its cordon if it is cancelled during the drain", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const { did, node } = site.world.machine(machine);
  site.world.api.drainMs = 5 * minutes;
  const run = await site.say("upgrade-requested", { machine, version });
  await site.until("it drains", () => did.drain === 1);
  await site.say("run-cancel-requested", { run });
  expect([await site.ended(run), node.unschedulable, did.upgrade]).toEqual(["cancelled", false, 0]);
});
