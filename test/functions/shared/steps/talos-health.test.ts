import { expect, test } from "vitest";
import { DeviceError } from "#events";
import { machine, minutes, nothing, startSite } from "../../repair/site.ts";

const controlPlanes = ["cp-1", "cp-2", "cp-3"].map((name) => ({ name, role: "control-plane" }));
const extension = "unconfiguredExtension: nut-client";
const file = "badFile: /etc/multipath.conf";

/** A site in which one machine gets this line with its next boot. */
async function misconfigured(line, name = machine, options = { repair: "power-cycle" }) {
  const site = await startSite(options, ["w-02", ...controlPlanes]);
  const { rig } = site;
  const box = rig.world.machine(name);
  const good = box.system.configuration;
  box.system.staged = `${good}${line}\n`;
  return {
    ...site,
    box,
    diagnosis: () => rig.ports.diagnoses.of(name),
    machineEntries: async () =>
      (await rig.runtime.attention.all()).filter(({ id, machines }) => machines.includes(name) && !id.startsWith("drift")),
    correct() {
      box.system.configuration = good;
    },
    async run(type, data = {}) {
      const run = await rig.say(type, { machine: name, ...data });
      await rig.ended(run);
      return (await rig.journal(run)).at(-1);
    },
  };
}

const mistakes = [
  [extension, machine, "Waiting for extension service config"],
  ["badEtcdFlag: listen-metric-urls", "cp-1", 'task "etcd" failed: exit code 2'],
  [file, machine, 'create operation not allowed outside of /var: "/etc/multipath.conf"'],
  ["badVolume: EPHEMERAL", machine, "xfs != luks"],
  ["badKubeletFlag: max-pod", machine, "unknown flag: --max-pod"],
];
const offersCycle = /lightsout (power cycle|recover|repair)|off and on|power-cycle it|Power-cycle/;

test.for(mistakes)("after a reboot by someone else, %s is diagnosed and never power-cycled", async ([line, name, error]) => {
  const { box, correct, diagnosis, done, machineEntries, pass, run } = await misconfigured(line, name);
  box.goDown("firmware");
  await pass(10);
  expect(await diagnosis()).toMatchObject({ code: "configuration-failed", lasting: true });
  expect(await machineEntries()).toMatchObject([
    { why: expect.stringContaining(error), commands: expect.arrayContaining([`lightsout config apply ${name}`]) },
  ]);
  for (const order of [{}, { level: "power-cycle" }])
    expect(await run("repair-requested", order)).toMatchObject({ status: "refused", reason: expect.stringContaining("config apply") });
  // Talos's own reboots now take longer than the machine's patience.
  box.host.bootMs = 6 * minutes;
  for (let minute = 0; minute < 150; minute += 2) {
    await pass(2);
    expect(JSON.stringify(await machineEntries()), `minute ${minute}`).not.toMatch(offersCycle);
  }
  expect(done(box)).toEqual(nothing);
  await pass(10);
  expect((await diagnosis()).code).toBe("configuration-failed");
  box.host.bootMs = minutes;
  correct();
  box.goDown("firmware");
  await pass(10);
  expect(await diagnosis()).toBeUndefined();
});

test.for(mistakes)(
  "a power cycle into %s fails with Talos's error, and check returns the corrected machine",
  async ([line, name, error]) => {
    const { box, correct, machineEntries, pass, run } = await misconfigured(line, name);
    expect(await run("power-cycle")).toMatchObject({ status: "failed", code: "check-failed", reason: expect.stringContaining(error) });
    await pass(5);
    expect(JSON.stringify(await machineEntries())).toContain(`lightsout config apply ${name}`);
    expect(JSON.stringify(await machineEntries())).not.toMatch(offersCycle);
    expect((await run("check-requested")).status).not.toBe("ok");
    expect([box.node.unschedulable, box.did.off]).toEqual([true, 1]);
    correct();
    box.goDown("firmware");
    await pass(3);
    expect((await run("check-requested")).status).toBe("ok");
    await pass(5);
    expect([box.node.unschedulable, await machineEntries()]).toEqual([false, []]);
  },
);

test.for([
  ["node-lost", ({ box }) => box.hang()],
  ["repair", ({ box }) => box.sickness.begin("startup-taint")],
  ["power-on", ({ run }) => run("power-off-requested").then(() => run("power-on-requested"))],
  ["drill", async ({ rig }) => rig.answer(await rig.say("drill-requested", { machine }), true)],
])("%s does not count a Ready Node on a booting Talos as back", async ([id, begin]) => {
  const site = await misconfigured(extension);
  await begin(site);
  await site.pass(30);
  const run = (await site.rig.runsOf(machine)).find((one) => one.function === id);
  expect(run).toMatchObject({ outcome: { status: "failed" }, reason: expect.stringContaining("extension service config") });
  expect(site.box.did.off + site.box.did.reboot).toBe(1);
});

test("a recovery removes its taint before it waits for an extension, which may need a pod", async () => {
  const { box, correct, rests, rig, runs, serves } = await misconfigured(extension);
  box.hang();
  await rig.until("it waits for Talos", async () => (await runs())[0]?.reason.includes("ext-nut-client"));
  expect([box.did.untaint, box.node.unschedulable]).toEqual([1, true]);
  correct();
  expect([(await rests()).outcome.status, serves()]).toEqual(["ok", true]);
});

test("a control plane waits for a quorum for longer than a boot may take", async () => {
  const { box, correct, pass, rig } = await misconfigured(extension, "cp-1");
  const run = await rig.say("power-cycle", { machine: "cp-1" });
  await rig.until("it waits for Talos", async () => (await rig.summary(run))?.step === "Talos is running");
  for (const name of ["cp-2", "cp-3"]) rig.world.machine(name).press("off");
  correct();
  await pass(30);
  const second = await rig.say("power-on-requested", { machine: "cp-2" });
  expect([await rig.ended(run), await rig.ended(second), box.node.unschedulable]).toEqual(["ok", "ok", false]);
});

test("an etcd member that fails without a reboot is listed as urgent, and repair sees it at once", async () => {
  const { machineEntries, pass, rig, runs } = await misconfigured("", "cp-1");
  rig.world.etcd.of("cp-1").errors = ["alarm:CORRUPT"];
  const run = await rig.say("repair-requested", { machine: "cp-1" });
  await rig.answer(run, false);
  expect((await rig.journal(run)).find(({ is }) => is === "asked").ask).toContain("alarm:CORRUPT");
  await pass(10);
  expect(await machineEntries()).toMatchObject([{ severity: "urgent", what: "cp-1 is unhealthy: the etcd member is not healthy" }]);
  rig.world.etcd.of("cp-1").errors = [];
  await pass(5);
  expect([await machineEntries(), (await runs("cp-1")).length]).toEqual([[], 1]);
});

test("short faults of etcd do not make a Node flap", async () => {
  const { diagnosis, pass, rig } = await misconfigured("", "cp-1");
  for (let count = 0; count < 5; count += 1) {
    rig.world.etcd.of("cp-1").errors = ["etcdserver: no leader"];
    await pass(3);
    expect(await diagnosis()).toMatchObject({ code: "etcd-unhealthy", lasting: false });
    rig.world.etcd.of("cp-1").errors = [];
    await pass(3);
  }
  expect(await diagnosis()).toBeUndefined();
});

/** Replaces calls of the first worker's Talos. */
function replaceCalls({ ports: { talos } }, calls) {
  const { of } = talos;
  talos.of = (name, at) => ({ ...of(name, at), ...(name === machine && calls) });
}
const failing = (code) => () => Promise.reject(new DeviceError(code, { target: machine, operation: "read", effect: "none" }, "no"));

test.for([
  ["LO_TALOS_UNREACHABLE", "failed"],
  ["LO_TALOS_AUTH", "ok"],
])("if reading Talos fails with %s, a recovery ends %s", async ([code, status]) => {
  const { box, rests, rig } = await misconfigured("");
  replaceCalls(rig, { status: failing(code) });
  box.hang();
  expect((await rests()).outcome.status).toBe(status);
});

test("Talos is found at the new address of a machine", async () => {
  const { box, run } = await misconfigured("", machine, { address: "10.0.20.31" });
  box.sickness.begin("new-address", { atNextStart: true });
  expect((await run("power-cycle")).status).toBe("ok");
});

test("a boot whose errors cannot be read is listed, and not repaired on a guess", async () => {
  const { box, done, machineEntries, pass, rig } = await misconfigured(file);
  replaceCalls(rig, { bootErrors: failing("LO_TALOS_TIMEOUT") });
  box.goDown("firmware");
  await pass(25);
  expect(JSON.stringify(await machineEntries())).toContain("Talos is still booting");
  expect(done()).toEqual(nothing);
});

test("a boot error with another cause is quoted, and may be repaired", async () => {
  const { box, diagnosis, pass, rig } = await misconfigured(file, machine, {});
  replaceCalls(rig, { bootErrors: async () => [{ source: "volume", name: "EPHEMERAL", message: "I/O error", isConfiguration: false }] });
  box.goDown("firmware");
  await pass(10);
  const { code, evidence, remedy } = await diagnosis();
  expect([code, evidence[0].text, remedy.level]).toEqual(["talos-waits", "volume EPHEMERAL failed: I/O error", "reboot"]);
});

test("a boot that waits for another service under a Ready Node is listed, and not restarted", async () => {
  const { box, done, machineEntries, pass, rig } = await misconfigured(extension);
  replaceCalls(rig, { services: async () => [{ name: "ext-a", state: "Waiting", message: 'Waiting for file "/run/a" to exist' }] });
  box.goDown("kexec");
  await pass(15);
  expect(await machineEntries()).toMatchObject([{ id: "sick/talos-waits/services", why: expect.stringContaining("/run/a") }]);
  expect(done()).toEqual(nothing);
});

test.for([
  ['invalid argument \\\\\\"s3cret\\\\\\" for \\\\\\"--max-pods\\\\\\" flag: parsing s3cret', "invalid argument (hidden) --max-pods"],
  ["bad flag syntax: ---token=s3cret", "---token=(hidden)"],
])("the value in %s is hidden", async ([log, shown]) => {
  const { box, diagnosis, pass, rig } = await misconfigured("badKubeletFlag: x");
  replaceCalls(rig, { services: async () => [{ name: "kubelet", state: "Waiting", message: `failed to parse kubelet flag: ${log}` }] });
  box.goDown("kexec");
  await pass(5);
  expect((await diagnosis()).evidence[0].text).toContain(shown);
  expect(JSON.stringify(await diagnosis())).not.toContain("s3cret");
});

test("the diagnosis names the run that last changed the configuration, or a later change by another tool", async () => {
  const { box, diagnosis, pass, rig } = await misconfigured("");
  box.system.staged = undefined;
  rig.world.configs.patches.set(machine, [extension]);
  const rollout = await rig.say("config-rollout-requested", {});
  await rig.answer(rollout, true);
  await rig.ended(rollout);
  const { run } = (await rig.runsOf(machine)).find((one) => one.function === "config-apply");
  box.goDown("kexec");
  await pass(20);
  expect((await diagnosis()).evidence[1].text).toContain(`the last configuration change was made by run ${run}`);
  box.system.configuration += "label: a\n";
  await pass(15);
  expect((await diagnosis()).evidence[1].text).toContain("the last configuration change was detected at");
});

test("a worker whose Talos is running is not asked again in that boot", async () => {
  const { pass, rig } = await misconfigured("");
  await pass(3);
  const asked = [];
  replaceCalls(rig, { services: async () => asked.splice(0, 0, "services") });
  await pass(30);
  expect(asked).toEqual([]);
});

test("a reboot is called stuck only when it has lasted", async () => {
  const { box, diagnosis, pass } = await misconfigured("", machine, {});
  box.sickness.begin("hangs-at-shutdown");
  box.system.stage = "rebooting";
  box.goDown("kexec");
  await pass(2);
  expect((await diagnosis()).summary).toBe("the machine is rebooting");
  await pass(5);
  expect((await diagnosis()).summary).toBe("the shutdown is stuck");
});

test("a repair that is requested right after the kubelet has stopped does not call the machine silent", async () => {
  const { box, diagnosis, done, rig, run } = await misconfigured("", machine, {});
  box.sickness.begin("dead-kubelet");
  await rig.until("it looks silent", async () => (await diagnosis())?.code === "silent");
  expect([(await run("repair-requested")).status, done().restarts]).toEqual(["ok", ["kubelet"]]);
});

test.for(mistakes)("the advised config apply returns a machine that is quarantined with %s", async ([line, name]) => {
  const { box, machineEntries, pass, rig, run } = await misconfigured(line, name);
  await run("power-cycle");
  const rollout = await rig.say("config-rollout-requested", { machines: [name] });
  await rig.answer(rollout, true);
  expect(await rig.ended(rollout)).toBe("ok");
  await pass(5);
  expect([box.isReady(), box.node.unschedulable, await machineEntries()]).toEqual([true, false, []]);
});

test("the diagnosis of an unfinished boot is gone as soon as a run has verified the machine", async () => {
  const { correct, diagnosis, rig, run } = await misconfigured(extension, machine, {});
  const ending = run("power-cycle");
  await rig.until(
    "it is diagnosed",
    async () => (await diagnosis()) && rig.world.machine(machine).did.on > 0 && rig.world.machine(machine).isReady(),
  );
  await rig.clock.sleep(20_000);
  expect(await diagnosis()).toBeDefined();
  correct();
  expect([(await ending).status, await diagnosis()]).toEqual(["ok", undefined]);
});
