// A built-in runbook gets all ports, so none can skip a check because it lacks a port.
import { expect, test } from "vitest";
import { loadFunctions, withBudgets } from "#config/wire/functions.ts";
import { earlyLogin } from "#config/wire/powers.ts";
import { isDistrusted, powerRecord } from "#events";
import { defineMachineEvent } from "#functions/mod.ts";
import powerOff from "#functions/power/power-off.ts";
import wake from "#functions/scaling/wake.ts";
import { defineFunction, portNames } from "#functions/shared/define/define.ts";
import { cephBlocklistMs } from "#functions/shared/fleet/fences.ts";
import { traitsOf } from "#functions/shared/rules/traits.ts";
import { startsRuns } from "#functions/shared/steps/make-safe.ts";
import { createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import batteryBack from "#functions/ups/battery-back.ts";
import batteryOff from "#functions/ups/battery-off.ts";
import { read } from "#test/docs/pages.ts";
import { readRevisions } from "#test/releases/revisions.ts";
import { fastSite, name } from "../../recovery/fast-site.ts";
import { rack, startRig } from "../../rig.ts";

const runbooks = await loadFunctions(undefined);
const idsWhere = (holds) => runbooks.flatMap((spec) => (holds(spec) ? spec.id : [])).toSorted();

/** The lists of ids below pin these runbooks. A newer runbook only has to follow the rules, and needs no entry. */
const pinned = new Set([...Object.keys(readRevisions("0.8.0")), "gpu-evict", "make-room"]);
const isPinned = ({ id }) => pinned.has(id);

function logsIn(spec): boolean {
  const asked: string[] = [];
  earlyLogin({ of: (machine) => ({ state: async () => asked.push(machine) }) })(spec, name);
  return asked.length > 0;
}

test("every runbook gets all ports except the site's secrets", () => {
  for (const { id, uses } of runbooks) expect(uses, id).toEqual(portNames.filter((port) => port !== "secrets"));
});

test("a runbook that does not act through the BMC causes no early login", () => {
  const without = ["check", "csr-approver", "drift-repair", "etcd-bootstrap", "gpu-release", "late-return", "make-room", "untaint"];
  const throughBmc = /^(power-on|power-off|force-off|reset|reset-controller|boot-once|flash|set-bios)$/;
  expect(idsWhere(logsIn)).toEqual(idsWhere(({ acts }) => acts.some((verb) => throughBmc.test(verb))));
  expect(idsWhere((spec) => isPinned(spec) && spec.acts.length > 0 && !logsIn(spec))).toEqual(without);
});

test("a runbook that starts no child runs is not treated as a parent", () => {
  const without = [
    "baseline-accept",
    "drift-check",
    "end-eviction",
    "etcd-snapshot",
    "evict-early",
    "gpu-dismiss",
    "gpu-evict",
    "gpu-fault",
    "scale-up",
  ];
  expect(idsWhere(startsRuns)).toEqual(idsWhere((spec) => traitsOf(spec).startsRuns));
  expect(idsWhere((spec) => isPinned(spec) && spec.acts.length === 0 && !startsRuns(spec))).toEqual(without);
});

test("a site's function is judged by its uses, also if it replaces a runbook", () => {
  const replacement = (id, options) => {
    const { on } = runbooks.find((spec) => spec.id === id);
    const spec = defineFunction({ id, on, ...options }, async () => undefined);
    return withBudgets([spec], { guards: { budget: { perMachine: [] } }, machines: [] })[0];
  };
  expect(logsIn(replacement("check", { uses: ["power"], acts: ["cordon"] }))).toBe(true);
  expect(logsIn(replacement("power-on", { acts: ["power-on"] }))).toBe(false);
  expect(startsRuns(replacement("drift-check", { uses: ["childRuns"] }))).toBe(true);
  expect(startsRuns(replacement("rollout", {}))).toBe(false);
});

test.for(["power-off", "battery-off"])("%s says that the machine may still run if only a disproved BMC reports Off", async (id) => {
  const watch = ["recovery", "late-leases", "boot-signals", "proofs", "power"];
  const { box, rig, secondsUntil } = await fastSite({ watch, functions: [powerOff, batteryOff], post: 15, isDrilled: false });
  box.bmc.reads = { state: "off", raw: "Off" };
  await secondsUntil("the BMC is disproved", async () => isDistrusted(await powerRecord.get(rig.runtime.store, name)));
  // Talos is silent, so only the BMC can switch the machine off.
  box.isolate();
  if (id === "power-off") await rig.say("power-off-requested", { machine: name });
  else await rig.runtime.bus.publish(batteryOff.on, { machine: name, reason: "the battery is low" }, { id: "one", source: "ups" });
  const ended = async () => (await rig.runsOf(name)).find((run) => run.function === id && run.status === "finished");
  await rig.until("the run has ended", async () => (await ended()) !== undefined);
  expect([box.power(), (await ended())?.reason]).toEqual(["on", expect.stringMatching(/may still be running/)]);
});

test.for([
  ["upgrade", (rig) => rig.say("upgrade-requested", { machine: name, version: "v1.13.10" })],
  ["wake", (rig) => rig.say("wake-requested", { machine: name })],
  ["battery-back", (rig) => rig.runtime.bus.publish(batteryBack.on, { machine: name }, { id: "one", source: "ups" })],
])("%s uncordons only after the machine has left Ceph's blocklist", async ([, request]) => {
  const rig = await startRig({ machines: rack.slice(0, 3), functions: [upgrade, wake, batteryBack] });
  const blocklistedAt = rig.clock.now();
  await rig.ports.restrictions.fences.noteBlocklisted(name);
  await request(rig);
  await rig.until("the run has started", async () => (await rig.runsOf(name)).length > 0);
  const [{ run }] = await rig.runsOf(name);
  const uncordon = async () => (await rig.journal(run)).find(({ is, step }) => is === "done" && step === "uncordon");
  await rig.until("the machine is uncordoned", uncordon);
  expect((await uncordon()).at - blocklistedAt).toBeGreaterThanOrEqual(cephBlocklistMs);
});

/** The members that `ExtendedPorts` makes optional, and that a site's hand-written port may therefore lack. */
const newerMembers = new Set(read("functions/shared/define/compat/public-ports.ts").match(/(?<=[|,] ")\w+/g));
const older = (port) => Object.fromEntries(Object.entries(port).filter(([member]) => !newerMembers.has(member)));

test.for([
  ["restart", {}],
  ["restart", { how: "reboot" }],
  ["powerOff", {}],
  ["powerOn", {}],
  ["wake", {}],
])("in a site's test, step.%s %j works with ports that lack all newer members", async ([method, options]) => {
  const time = createFakeTime();
  const { baselines: _, ...ports } = createFakeWorld(time.clock(), { machines: [name, "other"] }).ports;
  for (const port of ["cluster", "scheduling", "os", "configs", "storage", "restrictions", "history"]) ports[port] = older(ports[port]);
  const { of } = ports.talos;
  ports.talos = { ...ports.talos, of: (...given) => older(of(...given)) };
  const spec = defineFunction({ id: "own", apiVersion: 2, on: defineMachineEvent("own") }, async ({ step }) => {
    await step[method]("do it", name, options);
  });
  const { lines, status } = await testRun(spec, { data: { machine: name }, ports, time });
  expect(newerMembers).toContain("bootMarker");
  expect(status, lines.join("\n")).toBe("ok");
});
