import type { StepToCome } from "#adapters/operator/port.ts";
import { noMains } from "#adapters/power/port.ts";
import {
  type ActVerb,
  type Entry,
  type FunctionSpec,
  hasActed,
  interruptionOf,
  isAsleep,
  isGpuRepair,
  isSickRepair,
  lastDisruption,
  type RuntimeContext,
  rebootLabelled,
} from "#events";
import type { Ports } from "../../define.ts";
import type { Member } from "../../fleet/fleet.ts";
import { listDisksStep } from "../../install/rules/missing.ts";
import { isIndispensable } from "../../probes/etcd-picture.ts";
import { allowsRepair } from "../../repair/rules/repair.ts";
import { awaitsForceOff, cutQuestion, hungPrefix, isOfWake, sawReady, snapshotStep, storeStep, wentOff } from "../../rules/journals.ts";
import { allowedLevels, hasBmcThatCuts, type RestartLevel, restartLevels } from "../../rules/ladder.ts";
import { hasOnlyOutlets, isCutByOutlets } from "../../rules/mains.ts";
import { type RunbookId, traitsOf } from "../../rules/traits.ts";
import { wakesOnly } from "../../rules/ways.ts";
import { titleOf } from "../../titles/mod.ts";
import { fieldsOf, probeIn } from "./question.ts";
import { checksDue, checksToCome } from "./steps-of-checks.ts";
import { stepsOfRemoval } from "./steps-of-removal.ts";
import { stepsOfRepair } from "./steps-of-repair.ts";

/** The description of each action, in the order in which runbooks perform them. */
export const actWords: Readonly<Record<ActVerb, string>> = {
  "service-restart": "Restart a service",
  cordon: titleOf("cordon"),
  "etcd-remove-member": titleOf("etcd: remove its member"),
  "os-reset": titleOf("wipe its system disk"),
  "os-shutdown": titleOf("shut down"),
  "power-off": titleOf("press the power button"),
  flash: "Update the firmware",
  "set-bios": titleOf("BIOS settings"),
  "force-off": "Force off through the BMC",
  "mains-off": "Turn off the outlets",
  "taint-out-of-service": "Release pods and volumes",
  "delete-node": titleOf("delete its Node"),
  "mains-on": "Turn on the outlets",
  reset: "Reset through the BMC",
  "reset-controller": titleOf("restart the BMC"),
  "boot-once": "Set the boot device",
  "power-on": titleOf("power on"),
  configure: "Install Talos with its declared configuration",
  "apply-config": titleOf("hand it its configuration"),
  upgrade: titleOf("install beside what runs"),
  "os-reboot": titleOf("restart"),
  rollback: "Roll back Talos",
  bootstrap: titleOf("start etcd"),
  "approve-serving": "Approve its kubelet’s certificate",
  "settle-node": "Set its declared labels and taints",
};

const offVerbs: readonly ActVerb[] = ["os-shutdown", "power-off", "force-off", "mains-off"];
const optional: readonly ActVerb[] = ["power-off", "force-off", "boot-once", "approve-serving"];
const throughBmc: readonly ActVerb[] = ["power-off", "force-off", "boot-once", "power-on"];
/** The functions that wake a sleeping machine before they do their own work. */
const wakeFirst: readonly RunbookId[] = ["drill", "upgrade", "component-upgrade", "config-apply"];

/** The sources needed to predict what a run will do. */
export interface PlanSources {
  readonly runtime: Pick<RuntimeContext, "specs">;
  readonly ports: Pick<Ports, "cluster" | "inventory" | "netboot" | "talos">;
  readonly isBuiltin: (spec: FunctionSpec) => boolean;
}

type Planned = Pick<Member, "name" | "machine" | "entry" | "power" | "scale">;

/** A step, with its verb for a one-line plan. */
type NamedStep = StepToCome & { readonly verb?: string };

interface Run {
  readonly id: RunbookId;
  readonly spec: FunctionSpec;
  /** The run's journal, without the steps that first woke the machine. */
  readonly journal: readonly Entry[];
  readonly member: Planned | undefined;
  readonly bootsImage: boolean;
  readonly order: {
    readonly hard?: boolean;
    readonly fence?: boolean;
    readonly drain?: boolean;
    readonly reboot?: boolean;
    readonly cycleIfHung?: boolean;
    readonly only?: string;
  };
}

const act = (what: string, verb?: string): NamedStep => ({ is: "act", what, ...(verb && { verb }) });
const look = (what: string): StepToCome => ({ is: "look", what });
const uncordon = titleOf("uncordon");

/** The steps of the functions that start child runs for many machines. The plans of these functions name the machines. */
const ofFleet: Partial<Record<RunbookId, readonly StepToCome[]>> = {
  rollout: [act("Upgrade each machine, canaries first"), look("Wait until each is Ready; stop at the first failure")],
  "config-rollout": [
    act("Give each machine its configuration, canaries first; drain and restart only those that the plan marks"),
    look("Verify that each is healthy before the change becomes permanent; stop at the first failure"),
  ],
  "firmware-rollout": [
    act("Drain each machine, change its firmware and power-cycle it, canaries first"),
    look("Verify its versions and settings, and drill it after a flash; stop at the first failure"),
  ],
  "kubernetes-upgrade": [
    act("Change the version of each component, one machine at a time"),
    look("Wait until each is running before the next"),
  ],
  "recover-each": [act("Recover each machine, one at a time")],
  "quorum-lost": [
    act("Power-cycle each control plane, one at a time, until etcd has quorum"),
    look("Verify each when the Kubernetes API responds"),
  ],
  "drill-each": [
    act("Drain and power-cycle each machine as a drill, one at a time"),
    look("Wait until each is Ready; stop at the first failure"),
  ],
  "cold-start": [act("Power on each machine, in the order of the plan"), look("Wait until each is Ready")],
  bootstrap: [
    act("Install Talos on the control planes"),
    act("Start etcd on the first"),
    act("Install the CNI, if needed"),
    act("Install Talos on the workers"),
    look("Wait until each is Ready"),
  ],
  "etcd-restore": [
    act("Start etcd from the snapshot"),
    look("Wait for the Kubernetes API"),
    act("Reboot each control plane that has stopped trying to join etcd, if needed"),
  ],
};

/** Each firmware image, the BIOS settings and the drill repeat some of these actions, so all of them stay listed throughout the run. */
const ofFirmware: readonly StepToCome[] = (["flash", "reset-controller", "set-bios", "os-shutdown", "power-on", "os-reboot"] as const).map(
  (verb) => act(`${actWords[verb]}, if needed`),
);

/** The functions that bring a machine into service that is new, or that another run has cordoned. */
const bringIn: readonly RunbookId[] = ["wake", "power-on", "battery-back", "install", "control-plane-lost"];

/** The actions that a run of this function can still perform, with the checks between them. */
export const stepsToCome = (...run: Parameters<typeof stepsOf>): StepToCome[] => stepsOf(...run).map(({ verb: _, ...step }) => step);

/** Only the actions of `stepsToCome`, for a one-line plan. Empty for a site's own function, whose order of actions is unknown. */
export function actsToCome(...[name, journal, member, sources]: Parameters<typeof stepsOf>): NamedStep[] {
  const isBuiltin = sources.runtime.specs.some((spec) => spec.id === name && sources.isBuiltin(spec));
  return isBuiltin ? stepsOf(name, journal, member, sources).filter(({ is }) => is === "act") : [];
}

function stepsOf(name: string, journal: readonly Entry[], member: Planned | undefined, sources: PlanSources): NamedStep[] {
  const [started] = journal;
  const spec = sources.runtime.specs.find(({ id }) => id === name);
  if (!spec || started?.is !== "started" || interruptionOf(journal)) return [];
  const id = traitsOf(spec).runbook;
  // A site's own function may perform each of its actions at any time, and more than once.
  if (!id || !sources.isBuiltin(spec))
    return spec.acts.map((verb) => act(actWords[verb].replace(/^./, (first) => `May ${first.toLowerCase()}`)));
  const bootsImage = member !== undefined && spec.acts.includes("os-reset") && bootsFromImage(member.name, sources.ports);
  const run = {
    id,
    spec,
    member,
    bootsImage,
    order: started.event.data as Run["order"],
    journal: journal.filter((entry) => !isOfWake(entry)),
  };
  const wake = isAsleep(member?.entry) && wakeFirst.includes(id) ? [act("Wake it")] : [];
  if (isGpuRepair(spec.on.type)) return ofGpuRepair(run, !sources.ports.talos.absent);
  if (isSickRepair(spec.on.type)) return stepsOfRepair(journal, member?.machine, !sources.ports.talos.absent);
  if (id === "config-apply") return [...wake, ...snapshotOf(run, sources), ...ofConfiguration(run), look("Check for drift")];
  if (id === "remove") return stepsOfRemoval(journal, member?.machine, actWords);
  if (id === "firmware-update")
    return [...snapshotOf(run, sources), ...outOfService(run), ...ofFirmware, ...lastSteps(run), look("Check for drift")];
  if (journal.some((entry) => entry.is === "asked" && entry.step === listDisksStep))
    return [...actsOf(run, (verb) => verb === "boot-once" || verb === "power-on"), look("List its disks")];
  if (id === "check") return ofCheck(run);
  if (id === "late-return" || id === "untaint")
    return [act("Remove its out-of-service taint, if needed"), ...(id === "untaint" ? [] : lastSteps(run))];
  if (id === "end-eviction") return [act(`${uncordon}, if needed`)];
  if (id === "gpu-release") return [act(titleOf("allow GPU pods")), act(`${uncordon}, if needed`)];
  if (spec.acts.length === 0) return journal.some(({ is }) => is === "decided") ? [] : ofSeveral(run);
  const cordons = spec.acts.includes("cordon");
  // Without a cluster, a drill calibrates nothing.
  if (sources.ports.cluster.absent && id === "drill") return [...wake, ...drillCycles(run)];
  if (id === "drill")
    return [...wake, ...outOfService(run), ...drillCycles(run), ...actsOf(run, (verb) => verb === "os-reboot"), ...lastSteps(run)];
  if (sources.ports.cluster.absent || !(cordons || bringIn.includes(id))) return [...wake, ...actsOf(run)];
  return [
    ...wake,
    ...snapshotOf(run, sources),
    ...(cordons ? outOfService(run) : []),
    ...(id === "upgrade" ? ofUpgrade(run) : actsOf(run, (verb) => verb !== "approve-serving")),
    ...lastSteps(run),
  ];
}

function ofSeveral({ id, journal }: Run): StepToCome[] {
  const forces = id === "drill-each" && journal.some((entry) => entry.is === "asked" && fieldsOf(entry.plan).forceOff);
  return (ofFleet[id] ?? []).toSpliced(
    1,
    0,
    ...(forces ? [act("Force off the machines that the plan marks, and power them on again")] : []),
  );
}

/** A change that reboots the machine takes an etcd snapshot first, if etcd would be down during that reboot. */
function snapshotOf({ id, journal, member, order }: Run, { ports }: PlanSources): StepToCome[] {
  const reboots = id === "upgrade" || id === "firmware-update" || (id === "config-apply" && order.reboot === true);
  const isTaken = journal.some((entry) => entry.is === "done" && entry.step === snapshotStep);
  const isDue = reboots && !isTaken && member !== undefined && isIndispensable(member.name, ports);
  return isDue ? [look(titleOf("take a snapshot of etcd and verify it"))] : [];
}

function ofConfiguration(run: Run): StepToCome[] {
  // The configuration is first applied on trial. A second step then makes it permanent.
  const isStored = run.journal.some((entry) => entry.is === "outcome" && entry.step === storeStep);
  const change = isStored ? [] : [act(actWords["apply-config"])];
  if (!run.order.reboot) return [...change, ...checksToCome(checksDue(run.member?.machine, "after"))[1]];
  const [jobs] = checksToCome(isStored ? [] : checksDue(run.member?.machine, "before"));
  const only = (wanted: ActVerb) => actsOf(run, (verb) => verb === wanted);
  return [...outOfService(run), ...orCycle(run, [...jobs, ...only("boot-once"), ...change, ...only("os-reboot")]), ...lastSteps(run)];
}

function bootsFromImage(machine: string, { netboot }: PlanSources["ports"]): boolean {
  try {
    return netboot.way(machine).by === "media";
  } catch {
    // The machine's network boot configuration is missing or wrong. The run itself reports that.
    return false;
  }
}

function outOfService({ id, journal, order, spec }: Run): StepToCome[] {
  const drains = id === "sleep" ? order.drain : !order.hard && (id === "power-off" || !spec.acts.includes("taint-out-of-service"));
  const hasDrained = lastDisruption(journal) !== undefined || journal.some((entry) => entry.is === "done" && entry.step === "drain");
  return [
    ...(hasActed(journal, "cordon") ? [] : [act(actWords.cordon, "cordon")]),
    ...(drains && !hasDrained ? [act("Drain, if needed", "drain")] : []),
  ];
}

/**
 * The actions in the order of this run. A machine that boots from virtual media wipes its own disk before it restarts. Any other machine is
 * wiped later, by the system that it boots from the network.
 */
function inOrder({ bootsImage }: Run): ActVerb[] {
  const all = Object.keys(actWords) as ActVerb[];
  return bootsImage ? all : all.flatMap((verb) => (verb === "os-reset" ? [] : verb === "configure" ? (["os-reset", verb] as const) : verb));
}

function actsOf(run: Run, isWanted: (verb: ActVerb) => boolean = () => true): StepToCome[] {
  const { id, order, spec } = run;
  const leftOut = ["cordon", ...needlessActs(run), ...needlessWays(run), ...pastActs(run)];
  const verbs = inOrder(run).filter((verb) => spec.acts.includes(verb) && isWanted(verb) && !leftOut.includes(verb));
  // These actions may be skipped. A machine may start by itself when its outlets are turned on, and turning the outlets off releases its
  // pods and volumes only if a drill has verified them.
  const unsure = [
    ...optional,
    ...(verbs.includes("mains-on") ? ["power-on", "taint-out-of-service"] : []),
    ...(id === "revive" ? ["os-shutdown"] : []),
    ...(id === "drill" ? ["os-reboot"] : []),
  ];
  return verbs.flatMap((verb) => {
    const isSure = !unsure.includes(verb) || spec.certain.includes(verb) || (order.hard && verb === "force-off");
    const isReset = verb === "os-reset" && id === "rebuild" && run.member && !hasBmcThatCuts(run.member.machine);
    const step = act(`${isReset ? titleOf("wipe its partitions") : actWords[verb]}${isSure ? "" : ", if needed"}`, verb);
    return verb === "taint-out-of-service" ? [look(titleOf("read Off a second time")), step] : [step];
  });
}

function drillCycles(run: Run): StepToCome[] {
  const way = run.member && isCutByOutlets(run.member.machine) ? "Turn off the outlets without a shutdown" : actWords["force-off"];
  const forced = awaitsForceOff(run.journal) ? [act(`${way}, and power on again`)] : [];
  return [...actsOf(run, (verb) => verb !== "os-reboot" && verb !== "force-off"), ...forced];
}

function ofUpgrade(run: Run): StepToCome[] {
  const [jobs] = checksToCome(hasActed(run.journal, "upgrade") ? [] : checksDue(run.member?.machine, "before"));
  return orCycle(run, [...jobs, ...actsOf(run, (verb) => verb !== "force-off" && verb !== "power-on")]);
}

/** Takes actions that end with a reboot, and adds the power cycle that follows only if the reboot hangs. */
function orCycle({ journal, member, order }: Run, acts: StepToCome[]): StepToCome[] {
  if (journal.some((entry) => "step" in entry && entry.step.startsWith(hungPrefix)))
    return (["force-off", "power-on"] as const).flatMap((verb) => (hasActed(journal, verb) ? [] : act(actWords[verb])));
  if (!member || !hasBmcThatCuts(member.machine)) return acts;
  const isAgreed = order.cycleIfHung || allowsRepair(member.machine, "power-cycle");
  return [...acts, act(`Power-cycle it once if its reboot hangs${isAgreed ? "" : ", after approval"}, if needed`)];
}

function ofCheck(run: Run): StepToCome[] {
  const checks = run.member?.machine.checks?.filter(({ name }) => name === (run.order.only ?? name)) ?? [];
  const [jobs, conditions] = checksToCome(checks);
  return jobs.length > 0
    ? [...outOfService(run), ...jobs, act(uncordon, "uncordon"), ...conditions]
    : [act(`${uncordon}, if needed`), ...conditions];
}

const levelWords: Readonly<Record<RestartLevel, string>> = {
  reboot: titleOf("reboot through the firmware"),
  "cold-cycle": "Shut down, force off if that hangs, and power on",
  mains: "Power-cycle the outlets, after approval",
};

/** The remaining steps of a GPU repair. It tries only the restarts that the fault calls for, and stops at the first that helps. */
function ofGpuRepair(run: Run, hasTalos: boolean): StepToCome[] {
  const { journal, member, spec } = run;
  const { gpuFaults, gpus = 0 } = member?.machine ?? {};
  const isRequest = spec.on.type === rebootLabelled.type;
  const reached = restartLevels.findLastIndex((level) => journal.some((entry) => "step" in entry && entry.step.startsWith(`${level}: `)));
  const allowed = member ? allowedLevels(member.machine, gpuFaults?.upTo ?? "reboot", hasTalos) : [];
  const left = allowed.filter((level) => restartLevels.indexOf(level) >= reached && !(isRequest && level === "mains"));
  const restarts = left.map((level, index) =>
    act(`${levelWords[level]}${index === 0 && (isRequest || reached >= 0) ? "" : ", if needed"}`),
  );
  const emptying = reached >= 0 ? [] : outOfService(run);
  const back = act(uncordon, "uncordon");
  if (isRequest) return [...emptying, ...restarts, look(titleOf("Node Ready")), act("Remove NVSentinel’s label"), back];
  const [jobs, conditions] = checksToCome(checksDue(member?.machine, "repair"));
  return [
    ...(journal.some((entry) => entry.is === "outcome") ? [] : [act(titleOf("keep new GPU pods off"))]),
    ...(reached >= 0 || journal.some((entry) => "step" in entry && entry.step === "find its GPU jobs")
      ? []
      : [look(`Wait up to ${gpuFaults?.wait} for its GPU jobs`)]),
    ...emptying,
    ...restarts,
    look(`Watch the ${gpus} GPUs for ${gpuFaults?.soak}, and take a faulty one out of service`),
    ...jobs,
    back,
    ...conditions,
  ];
}

function lastSteps(run: Run): StepToCome[] {
  const { id, journal, member, spec } = run;
  if (id === "sleep") return member?.scale?.node === "keep" ? [] : [act("Delete the Node until the machine wakes")];
  const gpus = member?.machine.gpus ? `, with ${member.machine.gpus} of ${member.machine.gpus} GPUs` : "";
  const returns = id === "revive" ? member?.entry.want !== "off" : spec.aim !== "off";
  if (!returns || id === "restart-bmc") return [];
  const ready = journal.some(sawReady) ? [] : [look(`Wait until Ready${gpus}`)];
  const back = journal.some((entry) => entry.is === "done" && entry.step === "uncordon") ? [] : [act(uncordon, "uncordon")];
  // A kubelet requests its serving certificate only after it has joined the cluster.
  const certificate = actsOf(run, (verb) => verb === "approve-serving");
  if (id === "wake") return [...ready, ...back, ...certificate];
  const occasion = traitsOf(spec).checks;
  const [jobs, conditions] = checksToCome(occasion ? checksDue(member?.machine, occasion) : []);
  const takesPods = occasion && occasion !== "recovery" ? [look(titleOf("it takes pods"))] : [];
  return [...ready, ...certificate, ...takesPods, ...jobs, ...back, ...conditions];
}

/** The actions that the request or the machine rules out. */
function needlessActs({ id, journal, member, order, spec }: Run): ActVerb[] {
  const needless: ActVerb[] = member?.machine.role === "worker" ? ["etcd-remove-member"] : [];
  if (member && !member.machine.bmc) needless.push(...throughBmc);
  if (member && id === "rebuild" && !hasBmcThatCuts(member.machine)) needless.push(...throughBmc);
  if (member && wakesOnly(member.machine)) needless.push("power-off", "force-off", "boot-once");
  // `revive` has already tried to restart the BMC before it asks for approval.
  if (id === "revive") needless.push("reset-controller");
  if (order.hard === true) needless.push("os-shutdown", "power-off");
  // The power button is pressed before a forced power-off only if the unresponsive machine still answers a probe.
  const probed = probeIn(journal);
  if (probed && !fieldsOf(probed.result).isReachable) needless.push("power-off");
  if (order.hard === false) needless.push("force-off");
  if (id === "power-off" && !order.fence) needless.push("taint-out-of-service");
  const isOnByThen = member?.power?.state === "on" || wakeFirst.includes(id);
  if (isOnByThen && !spec.acts.some((verb) => offVerbs.includes(verb))) needless.push("power-on");
  return needless;
}

/** The outlet actions that the run will not perform, and the BMC actions that the outlets replace. */
function needlessWays({ id, journal, member, order, spec }: Run): ActVerb[] {
  if (!member?.machine.mains) return ["mains-off", "mains-on"];
  const { machine, power } = member;
  const isAsked = journal.some((entry) => entry.is === "asked" && entry.step === cutQuestion);
  const isHard = order.hard === true || spec.certain.includes("force-off");
  const cuts =
    spec.acts.includes("mains-off") && (isAsked || id === "revive" || hasOnlyOutlets(machine) || (isCutByOutlets(machine) && isHard));
  const hasNoMains = power?.state === "off" && (isCutByOutlets(machine) || power.raw === noMains);
  if (!cuts) return spec.aim !== "off" && hasNoMains ? ["mains-off"] : ["mains-off", "mains-on"];
  return ["force-off", ...(id === "drill" ? [] : (["power-off"] as const)), ...(spec.aim === "off" ? (["mains-on"] as const) : [])];
}

/** The actions that the run has already performed or skipped. */
function pastActs({ journal, spec: { acts } }: Run): ActVerb[] {
  const past = acts.filter((verb) => hasActed(journal, verb));
  // An installation may power a machine on to read its disks, and power it off and on again later.
  if (acts.includes("configure") && !past.includes("configure")) return [];
  if (journal.some(wentOff) || past.includes("force-off") || past.includes("mains-off")) past.push("os-shutdown", "power-off", "force-off");
  if (past.includes("power-on") || past.includes("mains-on")) past.push(...offVerbs, "taint-out-of-service", "boot-once", "os-reset");
  return past;
}
