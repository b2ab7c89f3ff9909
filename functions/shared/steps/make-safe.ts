import {
  type Entry,
  type FunctionSpec,
  type Interrupted,
  interruptionOf,
  isCommitted,
  listed,
  type MakeSafe,
  outcomeOfRun,
  type PastAct,
  pastActs,
  type Sequel,
  switchesOff,
  upgradeRequested,
  waitsFor,
  whyNotReplayed,
} from "#events";
import type { Ports } from "../define/define.ts";
import { portsFor } from "../define/hypervisor-ports.ts";
import { askBmc } from "../probes/mains.ts";
import { isRunbook, traitsOf } from "../rules/traits.ts";
import { clearNextStart } from "./boot.ts";
import { bringBack, lastSwitch, takingDown } from "./bring-back.ts";
import { observePast } from "./past-acts.ts";
import { proveReturned } from "./service.ts";
import { prefixed } from "./steps.ts";
import { planUpgrade } from "./system-question.ts";
import { runningNow, runsTarget } from "./talos.ts";
import { removeOwnCordon, removeOwnUnrecordedCordon } from "./uncordon.ts";
import { uncordonWhenBack } from "./uncordon-verified.ts";

type Run = Omit<Interrupted, "ports"> & { readonly ports: Ports };

/** Brings runs whose journals cannot be replayed to a safe end, as their functions declare in `ifInterrupted`. */
export function createMakeSafe(ports: Ports): MakeSafe {
  const withPorts = (run: Interrupted): Run => ({
    ...run,
    ports,
    acts: ownActs(run.acts, run.entries),
    step: prefixed(run.step, "make safe: "),
  });
  return {
    async disarm(machine, runs) {
      for (const run of runs) await ports.netboot.arms.disarm(machine, { run, why: "its run was interrupted" });
    },
    observe: (act, before, signal) => observePast(act, before, ports, signal),
    conclude: (run) => (startsRuns(run.spec) ? concludeParent : conclude)(withPorts(run)),
    whyIncomplete: (run, report) => whyNotUpgraded(withPorts(run), report),
    tidy: (run) => tidy(withPorts(run)),
  };
}

/**
 * The run's actions, without `mains-off` if the run has no pending cleanup `no-mains`. Such a run only repeated the off command to an
 * outlet that somebody else had turned off, so it has not removed the machine's power.
 */
function ownActs(acts: readonly PastAct[], entries: readonly Entry[]): readonly PastAct[] {
  const hasMark = entries.some((entry) => entry.is === "obliged" && entry.obligation.kind === "no-mains");
  return hasMark ? acts : acts.filter(({ verb }) => verb !== "mains-off");
}

/** Whether the function works on many machines, and starts a run for each. */
export const startsRuns = (spec: FunctionSpec): boolean =>
  isRunbook(spec) ? traitsOf(spec).startsRuns === true : spec.acts.length === 0 && spec.uses.includes("childRuns");

/** What a Lightsout instance would do with an open run, as far as the run's journal shows. */
export type Outlook = "goes-on" | "anew" | "follows-children" | "finishes" | "parks" | "stays-parked";

/** What a Lightsout instance with this revision of the function would do if it took the run over now. */
export function outlookOf(spec: FunctionSpec, entries: readonly Entry[]): Outlook {
  const { ifInterrupted } = spec;
  if (interruptionOf(entries) || whyNotReplayed(spec, entries) === undefined) return "goes-on";
  if (waitsFor(entries)?.is === "parked") return "stays-parked";
  if (startsRuns(spec)) return beginsAtOnce(spec) ? "anew" : "follows-children";
  if (!isCommitted(spec, ownActs(pastActs(entries), entries))) return "anew";
  return ifInterrupted?.finish ? "finishes" : "parks";
}

const beginsAtOnce = ({ ifInterrupted }: FunctionSpec): boolean => ifInterrupted !== undefined && !ifInterrupted.finish;

const finish = (run: Run): Promise<Sequel> | undefined => run.spec.ifInterrupted?.finish?.({ ...run, ports: run.ports as never });

async function conclude(run: Run): Promise<Sequel> {
  const { acts, machine, ports, spec, step } = run;
  if (isCommitted(spec, acts)) {
    if (spec.ifInterrupted) return await (finish(run) ?? { is: "park", ...(await stateOf(run)) });
    if (!isInRestart(spec, acts, run.entries)) return { is: "park" };
    await bringBack(run);
    return { is: "park", why: `${machine} is back from its restart, but the function has not checked it` };
  }
  const last = lastSwitch(acts);
  if (last?.outcome?.result === "done" && ["on", "off"].includes(leaves(last))) {
    const now = await step.read("see whether it is as it was left", (signal) => powerOf(machine, ports, signal));
    if (now !== null && now !== leaves(last)) return { is: "park", why: `Somebody else has powered ${machine} ${now} in the meantime` };
  }
  // The restarted run may wait a day for approval. Uncordon the Node, so that the machine is in service meanwhile, as in any new run.
  if (acts.at(-1)?.verb === "cordon") await removeOwnCordon(machine, step, ports);
  return { is: "anew" };
}

/** The power state that the BMC must report after this action; `unknown` if the BMC need not show any. */
const leaves = ({ verb }: PastAct): string => (verb === "power-on" ? "on" : switchesOff(verb) && verb !== "mains-off" ? "off" : "unknown");

async function powerOf(machine: string, ports: Ports, signal: AbortSignal): Promise<"on" | "off" | null> {
  const status = ports.inventory.machine(machine).bmc && (await askBmc(machine, ports, signal));
  return typeof status === "object" && (status.state === "on" || status.state === "off") ? status.state : null;
}

/** Describes the state of the machine for the operator who finds the run parked. */
async function stateOf({ acts, machine, ports, step }: Run): Promise<{ readonly why?: string }> {
  const facts = await step.read("look at it", async (signal) => {
    const [power, arm] = await Promise.all([powerOf(machine, ports, signal), ports.netboot.arms.of(machine)]);
    const isOurs = arm?.run === step.self.run;
    const hasLoadedWiper = isOurs && arm.profile.wipe === true && arm.evidence.some(({ stage }) => stage === "script-fetched");
    const mayBeWiped = hasLoadedWiper || acts.some(({ verb }) => verb === "os-reset");
    return [
      ...(power ? [`${machine} is ${power}`] : []),
      ...(isOurs ? ["Network boot is disabled"] : []),
      ...(mayBeWiped ? ["Its old system may be wiped"] : []),
    ];
  });
  return facts.length > 0 ? { why: facts.join(". ") } : {};
}

/** A restart keeps its machine off for less than this. A longer wait has another purpose. */
const offForRestartMs = 120_000;

/**
 * Whether a function without `ifInterrupted` has taken its machine down only to restart it. That is not so if the function installs a
 * system, or if the run waits for something while the machine is off, because somebody may be working on the machine.
 */
function isInRestart({ acts: verbs, aim }: FunctionSpec, acts: readonly PastAct[], entries: readonly Entry[]): boolean {
  const down = acts.findLast(({ verb }) => takingDown.includes(verb));
  const installs = verbs.some((verb) => ["configure", "os-reset", "etcd-remove-member"].includes(verb));
  const isArmed = entries.some((entry) => entry.is === "obliged" && ["arm", "boot-override"].includes(entry.obligation.kind));
  if (!down || aim !== "on" || installs || isArmed) return false;
  if (lastSwitch(acts) !== down) return true;
  const since = entries.slice(entries.findIndex(({ id }) => id === down.id));
  return !since.some((entry) => entry.is === "asked" || (entry.is === "waiting" && (entry.until ?? 0) - entry.at > offForRestartMs));
}

/**
 * Concludes an interrupted parent run. Its child runs make themselves safe. The parent plans again when they have ended, and continues
 * after a failed child only if an operator says so. A parent whose `ifInterrupted` has no `finish` starts over immediately, because its
 * children may be waiting for other children that it has not started yet.
 */
async function concludeParent(run: Run): Promise<Sequel> {
  const { children, spec, step } = run;
  if (beginsAtOnce(spec)) return { is: "anew" };
  await step.sleep("let the last run that it ordered start", "15s");
  const haveEnded = async () => (await children("open")).length === 0;
  if (!(await step.until("the runs that it ordered have ended", haveEnded, { every: "15s", within: "20h" })))
    return { is: "park", why: "A child run has not finished. Run `lightsout runs` to find it" };
  const { count, failed } = await step.read("see how they ended", async () => {
    const all = await children("all");
    const others = all.filter((child) => outcomeOfRun(child)?.status !== "ok");
    return {
      count: all.length,
      failed: others.length === 0 ? null : listed(others.map((one) => `${one.function} of ${one.key} (run ${one.run})`)),
    };
  });
  if (failed !== null) return { is: "park", why: `These child runs did not succeed: ${failed}` };
  return await ((count > 0 ? finish(run) : undefined) ?? { is: "anew" });
}

/** A machine is also Ready with the old Talos version, so only Talos itself can confirm that an upgrade is complete. */
async function whyNotUpgraded({ event, machine, ports, spec, step }: Run, report: number): Promise<string | undefined> {
  if (event.type !== upgradeRequested.type || !spec.acts.includes("upgrade")) return undefined;
  const { version } = upgradeRequested.schema.parse(event.data);
  const compare = async (signal: AbortSignal) => {
    const now = await runningNow(machine, ports, signal);
    const { target } = await planUpgrade(machine, { version }, ports, signal);
    return !now.pending && { isUpgraded: runsTarget(now, target), running: now.version, wanted: target.version };
  };
  const seen = await step.until(`it runs the new system (${report})`, compare, { every: "5s", within: ports.policy.upgrade.within });
  if (!seen) return `The upgrade cannot be verified: Talos on ${machine} does not answer, or has not confirmed its boot`;
  if (seen.isUpgraded) return undefined;
  const difference = seen.running === seen.wanted ? "without the declared schematic" : `instead of ${seen.wanted}`;
  return `The upgrade is not complete: ${machine} runs Talos ${seen.running} ${difference}`;
}

/**
 * Cleans up after an operator has reported that the run's work is done. The report is trusted, but the machine returns to service only
 * after Lightsout has verified that it is back.
 */
async function tidy({ machine, ports, spec, step }: Run): Promise<void> {
  if (spec.acts.length === 0 || spec.aim === "off") return;
  await clearNextStart(machine, step, ports);
  const isMarked = step.self.marks.some((kind) => kind === "cordon" || kind === "out-of-service-taint");
  const mayHaveCordoned = spec.aim === "on" && spec.acts.includes("cordon") && !portsFor(machine, ports).cluster.absent;
  if (isMarked || mayHaveCordoned) {
    await proveReturned(machine, step, ports, null);
    if (step.self.marks.includes("cordon")) await uncordonWhenBack(machine, {}, step, ports);
    else await removeOwnUnrecordedCordon(machine, step, ports);
  }
  for (const clears of ["half-installed", "pending-upgrade"] as const) await step.run(`it is not ${clears}`, () => undefined, { clears });
}
