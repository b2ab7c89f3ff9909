import { expect, onTestFinished, test } from "vitest";
import { machineLines } from "#adapters/cli/machine-table.ts";
import { exposition } from "#adapters/http/metrics.ts";
import { powerController } from "#adapters/power/watcher.ts";
import { holdRequested, lightsout, renderProblem, runController } from "#events";
import { mergeProblems } from "#events/attention/merge.ts";
import powerOff from "#functions/power/power-off.ts";
import { findSick } from "#functions/repair/controllers/diagnosis/problems.ts";
import { operatorOf, screenOf } from "../../scaling/operator.ts";
import { startSite } from "./site.ts";

const machines = ["a", "b", "c", "d", "e", "f"];

/** Merges the site's diagnoses with these problems. */
async function merged(site, { due = [], pending = [] }) {
  const { diagnosed, reported } = mergeProblems({ due, pending, plain: [], refused: [], diagnoses: await findSick(site)() });
  return { found: diagnosed, amended: new Map([...reported.values()].map(renderProblem).map((entry) => [entry.id, entry])) };
}

test("machines that share a cause are one entry, and are counted in the metrics", async () => {
  const site = await startSite({ machines });
  for (const name of ["c", "a", "b"]) site.box(name).sickness.begin("hung-runtime");
  site.box("d").sickness.begin("full-disk");
  await site.pass(8);
  expect(await site.entries()).toMatchObject([
    // Not urgent, because their pods fit on the other machines.
    { severity: "normal", what: "3 machines are unhealthy: the container runtime is down", machines: ["a", "b", "c"] },
    { severity: "normal", what: "d is unhealthy: the disk is full", commands: ["lightsout why d"] },
  ]);
  const metrics = Buffer.concat(
    await Array.fromAsync(exposition(await operatorOf(site).figures(), { site: "test", version: "0" })),
  ).toString();
  expect(metrics).toContain('lightsout_diagnoses{code="runtime-down"} 3');
  expect(metrics).toMatch(/^lightsout_machine_diagnosis_since_timestamp_seconds\{machine="d",.*code="disk-pressure"\} \d+/m);
});

test("why and the dashboard name the cause of a Ready machine", async () => {
  const site = await startSite({ machines });
  site.box("a").sickness.begin("full-disk");
  await site.pass(2);
  expect((await operatorOf(site).why("a")).answer).toMatch(/^It is unhealthy: the disk is full .* may be temporary$/);
  await site.pass(5);
  expect((await screenOf(site).board()).machines[0]).toMatchObject({ state: "fault", says: "Unhealthy", why: "the disk is full" });
});

test("a held machine has a diagnosis and no entry; one that is meant to be off has neither", async () => {
  const site = await startSite({ machines });
  await site.say(holdRequested.type, { scope: "machine", name: "a", reason: "new disk" });
  await site.say(powerOff.on.type, { machine: "b" });
  site.box("a").sickness.begin("hung-runtime");
  await site.pass(20);
  expect(await site.entries()).toEqual([]);
  expect([...(await site.ports.diagnoses.all())]).toMatchObject([["a", { next: { hands: expect.stringContaining("on hold") } }]]);
});

test("a wait that is only news does not stand for a sick machine", async () => {
  const site = await startSite({ machines });
  site.box("a").sickness.begin("full-disk");
  await site.pass(8);
  const foundBeside = async (severity) => {
    const due = [
      { kind: "behind", subject: "1", severity, what: "repair of a waits for the end of upgrade of b", machines: ["a"], commands: [] },
    ];
    return (await merged(site, { due })).found.map(({ what }) => what);
  };
  expect([await foundBeside("normal"), await foundBeside("news")]).toEqual([[], ["a is unhealthy: the disk is full"]]);
});

test("a cordon that a run left on a sick machine waits for the repair", async () => {
  const site = await startSite({ machines });
  site.box("a").sickness.begin("hung-runtime");
  await site.pass(8);
  const due = ["a", "b"].map((name) => ({ kind: "left", subject: name, machines: [name], commands: [lightsout("power on", name)] }));
  const { amended } = await merged(site, { due });
  expect([...amended.values()].map(({ commands }) => commands[0])).toEqual(["lightsout why a", "lightsout power on b"]);
  expect(amended.get("left/a").why).toMatch(/^Fix this before you run power on: .*runtime/);
});

test("a power-on that failed on a sick machine is not offered first again, unless the machine is off", async () => {
  const site = await startSite({ machines });
  site.box("a").sickness.begin("hung-runtime");
  site.box("b").sickness.begin("dead-kubelet");
  site.box("b").node.exists = false;
  site.box("c").press("off");
  await site.pass(8);
  const due = ["a", "b", "c"].map((name) => ({ kind: "order", subject: name, machines: [name], commands: [lightsout("power on", name)] }));
  const { amended } = await merged(site, { due });
  expect([...amended.values()].map(({ commands }) => commands[0])).toEqual(["lightsout why a", "lightsout why b", "lightsout power on c"]);
});

test("a Node that flaps is listed, although the wait of its repair never lasts long enough for an entry", async () => {
  const site = await startSite({ machines });
  site.box("a").sickness.begin("flapping");
  await site.pass(60);
  const pending = [{ kind: "held", subject: "storage/a", severity: "normal", machines: ["a"], commands: [] }];
  expect((await merged(site, { pending })).found).toMatchObject([{ what: "a is unhealthy: the Node is flapping" }]);
});

test("where trust is observe, no command is offered that would do nothing", async () => {
  const site = await startSite({ machines: [{ name: "a", trust: "observe" }] });
  site.box("a").sickness.begin("hung-runtime");
  await site.pass(8);
  expect(await site.entries()).toMatchObject([{ hands: expect.stringContaining("observe mode"), commands: ["lightsout why a"] }]);
});

test("entries stay while the cluster does not answer, and meanwhile advise restoring its API", async () => {
  const site = await startSite({ machines });
  site.box("a").sickness.begin("hung-runtime");
  await site.pass(8);
  const before = await site.entries();
  site.world.api.reachable = false;
  await site.pass(10);
  const [{ id, severity, since, what, why }] = before;
  expect(await site.entries()).toMatchObject([{ id, severity, since, what, why, hands: expect.stringContaining("Kubernetes API") }]);
  site.world.api.reachable = true;
  await site.pass(5);
  expect(await site.entries()).toEqual(before);
});

test("a recovery that fails says why, and its machine has one entry with that cause", async () => {
  const site = await startSite({ machines, recovers: true, patience: "2m" });
  site.box("a").sickness.begin("waits-for-time", { atNextStart: true });
  site.box("a").hang();
  await site.until("the recovery ends", async () => (await site.runsOf("a")).some(({ status }) => status === "finished"));
  const [{ outcome }] = await site.runsOf("a");
  expect(outcome).toMatchObject({ status: "failed", detail: expect.stringMatching(/Diagnosis: .*time is not synced.*time servers/) });
  await site.pass(15);
  const entries = await site.entries();
  expect(entries).toMatchObject([{ machines: ["a"], hands: expect.stringContaining("time servers") }]);
  expect(JSON.stringify(entries)).toContain("time is not synced");
});

test("a machine on which a run works is listed only when that takes too long", async () => {
  const site = await startSite({ machines, recovers: true, patience: "1h" });
  site.box("a").hang();
  await site.pass(11);
  expect(await site.entries()).toEqual([]);
  await site.pass(4);
  const [{ run }] = await site.runsOf("a");
  expect(await site.entries()).toMatchObject([
    { what: "a is down: the machine is not responding", commands: [`lightsout show ${run}`, "lightsout why a"] },
  ]);
});

test.for([true, false])(
  "a recovery that only waits for silence does not put off the entry; the kubelet answers: %s",
  async (kubeletAnswers) => {
    const site = await startSite({ machines, recovers: true });
    site.box("a").sickness.begin("dead-kubelet");
    site.box("a").host.kubeletAnswers = kubeletAnswers;
    await site.pass(8);
    expect(await site.runsOf("a")).toMatchObject([{ function: "node-lost", status: "waiting" }]);
    expect(await site.entries()).toMatchObject([{ machines: ["a"], commands: expect.objectContaining({ 0: "lightsout repair a" }) }]);
    expect(machineLines((await operatorOf(site).machines({})).machines, {})).toContainEqual(expect.stringMatching(/^ {2}a: .*the kubelet/));
  },
);

test("a lost control plane that is off is said to be off", async () => {
  const site = await startSite({ machines });
  site.box("a").press("off");
  onTestFinished(runController(site.runtime, powerController({ power: site.ports.power, machines: () => ["a"], runtime: site.runtime })));
  await site.pass(13);
  const due = [
    { kind: "control-plane", subject: "a", severity: "urgent", what: "The control plane a is lost", machines: ["a"], commands: [] },
  ];
  const { amended, found } = await merged(site, { due });
  expect([amended.get("control-plane/a").why, found]).toEqual([expect.stringMatching(/^a: .*\boff\b/), []]);
});

test("a cause that does not fit into the entry of a wait gets its own, also if it is only silence", async () => {
  const site = await startSite({ machines });
  for (const [name, kind] of Object.entries({ a: "full-disk", b: "hung-runtime", c: "dead-kubelet" })) site.box(name).sickness.begin(kind);
  site.box("d").hang();
  await site.pass(15);
  const foundBeside = async (...held) => {
    const due = [{ kind: "held", subject: "storm", severity: "urgent", what: "They are held back", machines: held, commands: [] }];
    return (await merged(site, { due })).found.flatMap((entry) => entry.machines);
  };
  expect([await foundBeside("a", "b", "c", "d"), await foundBeside("a", "b", "d")]).toEqual([["d"], ["c"]]);
});
