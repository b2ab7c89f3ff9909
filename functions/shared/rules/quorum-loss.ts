// Rules for judging control planes without the Kubernetes API.
import { listed } from "#events";

/** What one control plane has answered. */
export interface MemberSeen {
  readonly machine: string;
  /** `unknown`: the machine has no known address, so its silence proves nothing. */
  readonly is: "answering" | "silent" | "unknown";
  /** The machine refuses connections, so its kernel may still be running. */
  readonly refusesConnections: boolean;
  /** Both are false if its etcd member does not answer. */
  readonly hasLeader: boolean;
  readonly lacksLeader: boolean;
}

export interface QuorumSeen {
  readonly members: readonly MemberSeen[];
  readonly apiAnswers: boolean;
}

/** The evidence that etcd has its quorum; `undefined` if there is none. */
function signOfQuorum({ apiAnswers, members }: QuorumSeen): string | undefined {
  if (apiAnswers) return "the Kubernetes API responds";
  const led = members.find(({ hasLeader }) => hasLeader);
  return led && `etcd on ${led.machine} reports a leader`;
}

/** Why a power cycle of this machine cannot bring quorum back; `undefined` if it may. */
export function whyNeedless(machine: string, seen: QuorumSeen): string | undefined {
  const answers = seen.members.some((member) => member.machine === machine && member.is === "answering");
  return answers ? `${machine} responds` : signOfQuorum(seen);
}

/**
 * The control planes that confirm a lost quorum, in words. An etcd that has restarted may serve no request until it has seen a quorum, so
 * for a restarted machine it is enough that the machine responds.
 *
 * @param restarted the machines that were power-cycled in this outage
 */
export function memberWitness({ members }: QuorumSeen, restarted: readonly string[]): string | undefined {
  const leaderless = members.filter(({ lacksLeader }) => lacksLeader).map(({ machine }) => machine);
  if (leaderless.length > 0) return `etcd has no leader on ${listed(leaderless)}`;
  const back = members.find(({ is, machine }) => is === "answering" && restarted.includes(machine));
  return back && `${back.machine} responds after its power cycle, and reports no etcd leader`;
}

/** The approval request of `quorum-lost`. Its step must not be renamed: guards look it up in the journal of that run. */
export const quorumApproval = { function: "quorum-lost", asked: "approve the power cycles" };

/** The step of `quorum-lost` that starts the run for a machine. */
export const childStepOf = (machine: string): string => `recover ${machine}`;

/** The plan of the approval request. `covers` lists, by machine, what the guards need approved, in the format of `approvalItems`. */
export type QuorumPlan = { readonly machines: readonly string[]; readonly covers: Readonly<Record<string, readonly string[]>> };

/** The items that are covered when an operator approves a guard's approval request. */
export const approvalItems = (
  guard: string,
  { about, reason }: { readonly about?: readonly string[]; readonly reason: string },
): string[] => (about ?? [reason]).map((thing) => `${guard}: ${thing}`);

/** The name under which the guard `quorum-loss` requests approval for a machine whose BMC reads Off. */
export const offDoubt = "off";

/** The text of the approval request of `quorum-lost`. Machines that are off need only a power-on, not a power cycle. */
export function quorumQuestion({ covers, machines }: QuorumPlan): string {
  const areOff = machines.every((machine) => covers[machine]?.includes(`quorum-loss: ${offDoubt}`));
  const names = machines.join(", ");
  if (machines.length === 1) return `the control plane ${names} ${areOff ? "is off. Power it on" : "does not respond. Power-cycle it"}?`;
  const what = areOff ? "are off. Power them on" : "do not respond. Power-cycle them";
  return `the control planes ${names} ${what} one at a time, until etcd has quorum?`;
}
