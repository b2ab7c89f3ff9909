import { expect, test } from "vitest";
import { etcdProblems } from "#functions/control-plane/controllers/etcd-problems.ts";
import { lastEtcdReading } from "#functions/shared/records/control-plane.ts";
import { untouched } from "../rig.ts";
import { startSite } from "./site.ts";

/** etcd repeats an alarm in the status of every member. */
function raise({ etcd }, alarm) {
  etcd.alarms.push({ member: etcd.members[1].id, alarm });
  for (const member of etcd.members) member.errors = [`memberID:1 alarm:${alarm}`];
}

test.each([1, 2, 3])("%i healthy members raise nothing, and the reading stays current", async (planes) => {
  const site = await startSite({ planes });
  await site.pass(20);
  expect(await site.entriesWithoutNews()).toEqual([]);
  expect((await lastEtcdReading(site.runtime))?.statuses).toHaveLength(planes);
  const later = { ...site.runtime, clock: { now: () => site.clock.now() + 10 * 60_000 } };
  expect(await lastEtcdReading(later)).toBeUndefined();
});

test.each([
  ["no-space", /out of space/, "etcd defrag"],
  ["corrupt", /corrupt data/, "etcd alarm list"],
])("the alarm %s is one urgent entry until it is disarmed, and nothing is restarted", async (alarm, what, step) => {
  const site = await startSite();
  raise(site, alarm);
  site.box("cp-01").system.faults.badComponents = { "kube-scheduler:v1.36.3": "leaderelection lost" };
  for (const minutes of [3, 20]) {
    await site.pass(minutes);
    expect(await site.entriesWithoutNews()).toMatchObject([{ id: `etcd/${alarm}`, severity: "urgent", what: expect.stringMatching(what) }]);
  }
  const [{ commands, why }] = await site.entriesWithoutNews();
  expect(why).toContain("cp-02");
  expect(commands.at(-2)).toContain(step);
  expect(commands.at(-1)).toContain("etcd alarm disarm");
  for (const box of site.world.machines()) expect(box.did).toEqual(untouched);
  site.etcd.alarms = [];
  site.box("cp-01").system.faults.badComponents = {};
  for (const member of site.etcd.members) member.errors = [];
  await site.pass(4);
  expect(await site.entriesWithoutNews()).toEqual([]);
});

test("a failed reading is unknown, and ends no alarm, even across a restart", async () => {
  const site = await startSite({ planes: 1 });
  site.etcd.alarms.push({ member: site.etcd.members[0].id, alarm: "no-space" });
  await site.pass(2);
  site.box("cp-01").system.faults.silent = true;
  await site.restart();
  await site.pass(8);
  expect(await site.entriesWithoutNews()).toMatchObject([
    { id: "etcd/no-space", why: expect.stringContaining("cannot be read now") },
    { id: "etcd-unread", machines: ["cp-01"], why: expect.stringContaining("no answer") },
    { id: "unprotected/out-of-reach", machines: ["cp-01"] },
  ]);
});

test("one unhealthy member has only its diagnosis", async () => {
  const site = await startSite();
  site.etcd.members[1].errors = ["disk is slow"];
  await site.pass(15);
  expect(await site.entriesWithoutNews()).toMatchObject([{ id: "sick/etcd-unhealthy", machines: ["cp-02"] }]);
});

test("without Talos, an unhealthy member is found through etcd itself", async () => {
  const change = (ports) => ({ ...ports, etcd: { of: (name) => ports.talos.of(name).etcd }, talos: { ...ports.talos, absent: true } });
  const site = await startSite({ change });
  site.etcd.members[1].errors = ["disk is slow"];
  await site.pass(8);
  expect(await site.entriesWithoutNews()).toMatchObject([{ id: "etcd-member/cp-02", commands: ["etcdctl endpoint status --cluster"] }]);
});

test.each([
  ["answers", false, "etcd/quorum"],
  ["is silent", true, "cluster"],
])("a lost quorum is named once while the API %s", async (_, etcd, id) => {
  const site = await startSite({ etcd });
  for (const member of site.etcd.members.slice(1)) member.lost = true;
  await site.pass(15);
  const why = "etcd has no leader on cp-01, and does not answer on cp-02, cp-03";
  expect(await site.entriesWithoutNews()).toMatchObject([{ id, severity: "urgent", why }]);
});

test("the member of a retired control plane is listed until it is removed", async () => {
  const site = await startSite();
  const [member] = site.etcd.members;
  site.box("cp-01").hang();
  await site.say("node-retired", { machine: "cp-01" });
  await site.pass(14);
  const commands = ["talosctl -n cp-02 etcd members", `talosctl -n cp-02 etcd remove-member ${member.id}`, "lightsout power on cp-01"];
  expect(await site.entriesWithoutNews()).toMatchObject([{ machines: ["cp-01"], commands, hands: expect.stringContaining("add a third") }]);
  site.etcd.remove(member, "remove");
  await site.pass(3);
  expect((await site.entriesWithoutNews()).filter(({ kind }) => kind === "etcd-leftover")).toEqual([]);
});

test.each([
  ["is not in the inventory", { machine: "old", started: true, learner: false }],
  ["has the name of a reinstalled machine", { machine: "cp-02", started: true, learner: false }],
  ["never started", { machine: "old", started: false, learner: true }],
])("a member that %s is listed with its id", async (_, member) => {
  const site = await startSite();
  site.etcd.members.unshift({ id: "00000000000000aa", lost: true, errors: [], ...member });
  await site.pass(14);
  expect(await site.entriesWithoutNews()).toMatchObject([
    { commands: ["talosctl -n cp-01 etcd members", "talosctl -n cp-01 etcd remove-member 00000000000000aa"] },
  ]);
});

test("a held control plane raises nothing while it is away", async () => {
  const site = await startSite();
  await site.say("hold-requested", { scope: "machine", name: "cp-02", reason: "new fans" });
  site.box("cp-02").system.faults.silent = true;
  await site.pass(20);
  expect(await site.entriesWithoutNews()).toEqual([]);
});

function factsOf(leaders, others = []) {
  const names = leaders.map((_, at) => `cp-${at}`);
  const members = [...names, ...others].map((name) => ({ id: name, name, learner: false, peerUrls: [] }));
  const statuses = names.map((name, at) => ({ machine: name, member: name, leader: leaders[at], learner: false, errors: [] }));
  return {
    reading: { members, statuses, alarms: [], lastAlarms: [], failures: [] },
    planes: names.map((name) => ({ machine: { name, node: name }, state: "serving" })),
    nodes: others.map((name) => ({ name, ready: "true" })),
    viaTalos: true,
  };
}

test("any other refusal of the quorum guard is listed with its reason", () => {
  expect(etcdProblems(factsOf(["cp-0", "cp-0", "cp-2"]))).toMatchObject([{ why: "etcd members see different leaders" }]);
});

test("nobody is advised to remove the member of a Ready Node", () => {
  const problems = etcdProblems(factsOf(["cp-0", "cp-0"], ["vm"]));
  expect(problems).toMatchObject([{ hands: "Add the machine of Node vm to lightsout.yaml", commands: [{ verb: "doctor" }] }]);
});

test("planned work on one of two members is no lost quorum", () => {
  const facts = factsOf([undefined, undefined]);
  expect(etcdProblems(facts)).toMatchObject([{ subject: "quorum" }]);
  facts.planes[1].state = "planned";
  expect(etcdProblems(facts)).toEqual([]);
});
