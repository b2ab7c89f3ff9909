import { isRunningJob } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { Diagnosis } from "#adapters/operator/port.ts";
import { abridged, explain, forEachConcurrently, ignoreDeviceFailure, listed, plural, RefusedError } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { countOf, groupOf, otherPools, type Planned, type RolloutPlan } from "../../shared/rules/upgrade/rollout-plan.ts";
import { wavesOf } from "../../shared/rules/upgrade/waves.ts";
import { tryJobs } from "../../shared/steps/checks.ts";

/** The machines of a rollout: those that are named, those of a pool, or else all. */
export interface Scope {
  readonly pool?: string | undefined;
  readonly machines?: readonly string[] | undefined;
  /** An operator has named the machines, so a broken machine may get a corrected configuration. */
  readonly mayCorrect?: boolean;
  /** The change does not depend on Talos, so machines without a declared Talos take part. */
  readonly anySystem?: boolean;
}

/** The machines of a scope. */
export function machinesIn(scope: Scope, { inventory }: Ports): Machine[] {
  const named = scope.machines && [...new Set(scope.machines)].map((name) => inventory.machine(name));
  return (named ?? inventory.machines()).filter(({ pool }) => scope.pool === undefined || pool === scope.pool);
}

/** The result of examining one machine for a rollout. */
export type MachinePlan =
  | { readonly is: "left"; readonly why: string; readonly isBroken?: true }
  | { readonly is: "there"; readonly runs: string }
  | Due;

interface Due {
  readonly is: "due";
  readonly planned: Omit<Planned, "machine" | "role" | "profile" | "canary" | "soaks" | "pool">;
  /** What changes beyond `from` and `to`, in words. */
  readonly changes?: readonly string[];
  readonly sleeps?: boolean;
  /** Machines with the same profile share a canary. Default: the hardware profile of its declaration. */
  readonly profile?: string;
}

const readAtOnce = 64;
/** How many reasons a refusal lists. One mistake in a pool's settings gives a reason for each of its machines. */
const maxReasons = 10;

/**
 * Finds the machines to change, and their order. If `examine` throws for one of them, the rollout does not start. The error names the
 * machine, so that an operator can repair it or put it on hold.
 */
export async function planRollout(
  scope: Scope,
  examine: (machine: string) => Promise<MachinePlan>,
  ports: Ports,
  signal: AbortSignal,
): Promise<RolloutPlan> {
  const { configs, policy, restrictions } = ports;
  const machines = machinesIn(scope, ports);
  const findings = new Map<string, MachinePlan>();
  const unfit = new Map<string, string>();
  const look = async ({ name }: Machine) => {
    const why =
      scope.anySystem || (await runsTalos(name, ports))
        ? await restrictions.whyLeftAlone(name, { isCorrection: scope.mayCorrect })
        : "it has no talos settings in lightsout.yaml";
    try {
      const found: MachinePlan = why === undefined ? await examine(name) : { is: "left", why };
      if (found.is === "due" && !found.planned.corrects) await tryJobs(name, ports, signal);
      findings.set(name, found);
    } catch (error) {
      unfit.set(name, explain(error));
    }
  };
  await forEachConcurrently(machines, readAtOnce, look, signal);
  signal.throwIfAborted();
  if (unfit.size > 0) {
    const reasons = new Set(machines.flatMap(({ name }) => unfit.get(name) ?? []));
    throw new RefusedError(`the rollout cannot start: ${abridged([...reasons], maxReasons, "; ")}`, {
      hint: "Fix this, or skip the machine with `lightsout hold <machine> --for 1d --reason <text>`",
    });
  }
  const all = <Is extends MachinePlan["is"]>(is: Is) =>
    machines.flatMap(({ name, pool, role }) => {
      const found = findings.get(name);
      return found?.is === is ? { ...(found as Extract<MachinePlan, { is: Is }>), machine: name, role, group: groupOf(pool, policy) } : [];
    });
  // Machines under different `maxUnavailable` limits are never down at the same time, so keep the machines of each limit together.
  const due = [...Map.groupBy(all("due"), ({ group }) => group).values()].flat();
  const diagnoses = await ports.diagnoses.all();
  const offenders = new Set(await ports.history.repeatOffenders());
  // A correction must work while the cluster is down, and Jobs only affect the order.
  const pods = due.length > 1 ? await ports.cluster.podsByMachine(signal).catch(ignoreDeviceFailure) : undefined;
  const members = due.map(({ group, machine, planned, profile, role }) => ({
    machine,
    role,
    profile: profile ?? configs.declared(machine).profile,
    ...sickness(diagnoses.get(machine)),
    ...(offenders.has(machine) && { offender: true as const }),
    ...(pods?.get(machine)?.some(isRunningJob) && { hasJobs: true as const }),
    ...planned,
    ...(group !== otherPools && { pool: group }),
  }));
  const asleep = due.flatMap(({ machine, sleeps }) => (sleeps ? machine : []));
  const broken = all("left").flatMap(({ isBroken, machine }) => (isBroken ? machine : []));
  const changes = alike(due);
  const maxUnavailable = await limitsOf(machines, ports, signal);
  return {
    ...(asleep.length > 0 && { asleep }),
    ...(broken.length > 0 && { broken }),
    order: wavesOf(members),
    ...(changes.length > 0 && { changes }),
    ...(maxUnavailable && { maxUnavailable }),
    ...(policy.upgrade.waitForJobs && { waitForJobs: policy.upgrade.waitForJobs }),
    there: all("there").map(({ machine }) => machine),
    theyRun: [...new Set(all("there").map(({ runs }) => runs))],
    left: Object.fromEntries(all("left").map(({ machine, why }) => [machine, why])),
  };
}

const sickness = (diagnosis: Diagnosis | undefined): Pick<Planned, "sick"> => (diagnosis?.lasting ? { sick: diagnosis.summary } : {});

/**
 * Whether the machine runs Talos. A machine without a declared image may run another operating system and merely inherit the site's Talos
 * version, so it counts only after Lightsout has seen Talos on it.
 */
const runsTalos = async (machine: string, { configs, history }: Ports): Promise<boolean> =>
  configs.has(machine) || (configs.versions(machine)?.version !== undefined && (await history.lastBuild(machine)) !== undefined);

function alike(due: readonly (Due & { readonly machine: string })[]): NonNullable<RolloutPlan["changes"]> {
  const changed = due.filter(({ changes = [] }) => changes.length > 0);
  return [...Map.groupBy(changed, ({ changes }) => JSON.stringify(changes)).values()].map((some) => ({
    machines: some.map(({ machine }) => machine),
    lines: some[0]?.changes ?? [],
  }));
}

/**
 * The `maxUnavailable` limits that are greater than one, by group. A percentage refers to all of the rollout's workers in that group,
 * including those that need no change.
 */
async function limitsOf(machines: readonly Machine[], { policy, storage }: Ports, signal: AbortSignal) {
  const workers = machines.filter(({ role }) => role === "worker");
  const limits = [...Map.groupBy(workers, ({ pool }) => groupOf(pool, policy))].flatMap(([group, some]) => {
    const count = countOf(policy.upgrade.pools?.get(group)?.maxUnavailable ?? policy.upgrade.maxUnavailable ?? 1, some.length);
    return count > 1 ? [[group, count] as const] : [];
  });
  if (limits.length === 0) return undefined;
  // Ceph and Longhorn tolerate only one missing machine at a time. For storage that Lightsout cannot check, the site's own limit decides.
  const { none, unchecked } = await storage.health(signal, { isFresh: false });
  return none || unchecked ? Object.fromEntries(limits) : undefined;
}

export function canariesText({ order }: RolloutPlan): string {
  const { length } = order.filter(({ canary }) => canary);
  return length === 1 ? "the first as a canary" : `${length} of them as canaries`;
}

/** The sentences in every rollout's approval request about its pace, and about sleeping and unhealthy machines. */
export function paceText({ asleep, maxUnavailable = {}, order }: RolloutPlan): string {
  const sick = order.flatMap((one) => (one.sick === undefined || one.corrects ? [] : one.machine));
  const warns = sick.length > 0 ? ` Already unhealthy, and may stop the rollout unless held: ${listed(sick)}.` : "";
  const most = Math.max(1, ...Object.values(maxUnavailable));
  const wakes = asleep
    ? ` ${asleep.length} of them ${plural(asleep.length, "is", "are")} asleep, and will be woken ${most > 1 ? "as needed" : "one at a time"}.`
    : "";
  return `${most > 1 ? ` After the canaries, up to ${most} workers are updated at a time.` : ""}${wakes}${warns}`;
}

/** The sentence in a rollout's approval request that makes the approval cover a power cycle of a hung machine. */
export const cycleText = ({ cycleIfHung }: RolloutPlan): string =>
  cycleIfHung ? " A machine whose reboot hangs is power-cycled once." : "";

/** The sentences in a rollout's approval request about what it will wait for. */
export function waitsText({ obstacle, order, waitForJobs }: RolloutPlan): string {
  const drains = order.some(({ reboots = true }) => reboots);
  const jobs = waitForJobs && drains ? ` Before its drain, a machine is cordoned and waits up to ${waitForJobs} for its Jobs.` : "";
  return `${obstacle === undefined ? "" : ` ${obstacle}.`}${jobs}`;
}
