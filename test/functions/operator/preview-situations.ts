// The situations in which previews are recorded. A situation has one value of each aspect, and the first value is the usual one.
import { noMains } from "#adapters/power/port.ts";
import * as steps from "#functions/shared/rules/journals.ts";
import { listDisksStep } from "#functions/shared/rules/missing-for-install.ts";

const bmc = { kind: "redfish" };
const wakeOnLan = { kind: "wol", can: ["on"] };
const mains = [{ name: "pdu/1" }];
const occasions = ["before", "after", "repair", "recovery", "rebuild"];
const checks = occasions.flatMap((when) => [
  { name: `job-${when}`, when: [when], job: {} },
  { name: `condition-${when}`, when: [when] },
]);
const gpus = (upTo) => ({ gpus: 8, gpuFaults: { upTo, wait: "1h", soak: "5m" } });

const done = (step, result = null) => ({ is: "done", step, result });
const asked = (step, plan = {}) => ({ is: "asked", step, plan });
const acted = (verb, step = verb) => [
  { is: "intent", step, verb, attempt: 1 },
  { is: "outcome", step, attempt: 1, result: "done", at: 1 },
];
const cordoned = acted("cordon");
const drained = [...cordoned, done("drain")];
const poweredOn = [...drained, ...acted("force-off"), ...acted("power-on")];
const ready = [...poweredOn, done(steps.readySteps.returned)];
const repairing = (level, more = {}, podsCanEnd = true) => [done("decide", { course: { is: "try", level, ...more }, podsCanEnd })];

export const aspects = {
  method: {
    BMC: { bmc },
    "BMC and outlets": { bmc, mains },
    "Wake-on-LAN": { bmc: wakeOnLan },
    "Wake-on-LAN and outlets": { bmc: wakeOnLan, mains },
    "only outlets": { mains },
    "no power method": {},
    "unknown machine": undefined,
  },
  role: { worker: { role: "worker" }, "control plane": { role: "control-plane" } },
  checks: { "no checks": {}, checks: { checks } },
  gpus: { "no GPUs": {}, "GPUs up to reboot": gpus("reboot"), "GPUs up to outlets": gpus("mains") },
  repair: { "no repair": {}, "may reboot": { repair: "reboot" }, "may power-cycle": { repair: "power-cycle" } },
  state: {
    on: { entry: {}, power: { state: "on" } },
    off: { entry: { want: "off" }, power: { state: "off" } },
    asleep: { entry: { want: "off", asleep: true }, power: { state: "off" } },
    "outlets off": { entry: {}, power: { state: "off", raw: noMains } },
    "power unknown": { entry: {} },
  },
  scale: { "deletes its Node": {}, "keeps its Node": { scale: { node: "keep" } } },
  boot: { "network boot": "pxe", "virtual media": "media", "no boot configuration": undefined },
  site: {
    "one control plane": {},
    "three control planes": { controlPlanes: 3 },
    "no cluster": { noCluster: true },
    "no Talos": { noTalos: true },
  },
  request: {
    "no flags": {},
    hard: { hard: true },
    "not hard": { hard: false },
    fence: { fence: true },
    "hard fence": { hard: true, fence: true },
    drain: { drain: true },
    reboot: { reboot: true },
    "cycle if hung": { reboot: true, cycleIfHung: true },
    "only a job": { only: "job-after" },
    "only a condition": { only: "condition-after" },
    wipe: { wipe: true },
    "named level": { level: "power-cycle" },
  },
  journal: {
    started: [],
    interrupted: [{ is: "interrupted" }],
    approved: [asked("agree"), { is: "decided", step: "agree" }],
    "plan forces off": [asked("agree", { forceOff: ["a"] })],
    "asked about outlets": [asked(steps.cutQuestion)],
    "asked to list disks": [asked(listDisksStep)],
    "probe answered": [done(steps.nothingAnswers, { isReachable: true })],
    "probe unanswered": [done(steps.nothingAnswers, { isReachable: false })],
    woken: acted("power-on", `${steps.wakePrefix}power on`),
    "snapshot taken": [done(steps.snapshotStep)],
    cordoned,
    drained,
    "shut down": [...drained, ...acted("os-shutdown", "power off")],
    "forced off": [...cordoned, ...acted("force-off")],
    "outlets cut": [...cordoned, ...acted("mains-off")],
    "outlets restored": [...cordoned, ...acted("mains-off"), ...acted("mains-on")],
    "powered on": poweredOn,
    configured: [...poweredOn, ...acted("configure")],
    ready,
    uncordoned: [...ready, done("uncordon")],
    upgraded: [...drained, ...acted("upgrade")],
    stored: [...drained, ...acted("apply-config", steps.storeStep)],
    "reboot hangs": [...drained, ...acted("os-reboot"), done(`${steps.hungPrefix}check`)],
    "hung and forced off": [...drained, ...acted("os-reboot"), ...acted("force-off", `${steps.hungPrefix}force off`)],
    "may be forced off": [done(steps.mayForceSteps[0])],
    "GPU jobs found": [...acted("settle-node"), done("find its GPU jobs")],
    "at cold cycle": [...drained, ...acted("os-reboot", "reboot: reboot"), done("cold-cycle: check")],
    "repair by restart": repairing("restart", { service: "kubelet" }),
    "repair by reboot only": repairing("reboot", { doubt: "mends-nothing" }),
    "repair by power cycle": repairing("power-cycle", {}, false),
    "removal of a dead member": [asked("agree", { state: "dead", member: true })],
    "removal when off": [asked("agree", { state: "off" })],
    "removal in maintenance": [asked("agree", { state: "maintenance" })],
  },
};

export const usual = Object.fromEntries(Object.entries(aspects).map(([aspect, values]) => [aspect, Object.keys(values)[0]]));

/** Combinations of all aspects. The generator has a fixed seed, so they are always the same. */
export function combinations(count) {
  let state = 1;
  const pick = (names) => {
    state = (state * 48_271) % 2_147_483_647;
    return names[state % names.length];
  };
  const combination = () => Object.fromEntries(Object.entries(aspects).map(([aspect, values]) => [aspect, pick(Object.keys(values))]));
  return Array.from({ length: count }, combination);
}

/** The arguments of `stepsToCome` for a function in a situation. */
export function argumentsFor(spec, situation, isBuiltin) {
  const value = (aspect) => aspects[aspect][situation[aspect]];
  const machine = Object.assign({ name: "a" }, ...["method", "role", "checks", "gpus", "repair"].map(value));
  const member = value("method") && { name: "a", machine, ...value("state"), ...value("scale") };
  const { controlPlanes = 1, noCluster, noTalos } = value("site");
  const way = () => {
    if (!value("boot")) throw new Error("no boot configuration");
    return { by: value("boot") };
  };
  const ports = {
    cluster: { absent: noCluster },
    talos: { absent: noTalos },
    netboot: { way },
    inventory: { machine: () => machine, machines: () => Array(controlPlanes).fill({ name: "cp", role: "control-plane" }) },
  };
  // Only a run that installs Talos asks to list the disks.
  const canOccur = ({ step }) => step !== listDisksStep || spec.acts.includes("configure");
  const journal = [{ is: "started", event: { type: spec.on.type, data: value("request") } }, ...value("journal").filter(canOccur)];
  return [spec.id, journal, member, { runtime: { specs: [spec] }, ports, isBuiltin }];
}
