// What lost machines mean for scaling.
import type { Machine } from "#adapters/inventory/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import { builtinTypeOf, type Incident, isAsleep, isRecovery, type Storm } from "#events";
import { failureTime, fleet, type Renewal, type StormLimits, stormsIn, withFailedHost } from "../rules/storms.ts";
import type { DisplacedPod, Member } from "./fleet.ts";

/** The facts about machine failures that `Member` does not include. */
export interface Losses {
  incidentOf(machine: string): Incident | undefined;
  renewalOf(machine: string): Renewal | undefined;
  isHeld(machine: Machine): boolean;
  readonly now: number;
  readonly storms: readonly Storm[];
  /** If `undefined`, only the stored `storms` count as mass failures. */
  readonly limits: StormLimits | undefined;
  /** The machines whose lease is late. They reveal a mass failure before its last Node is Unknown. */
  readonly late: ReadonlySet<string> | undefined;
}

const hasRecovery = ({ run }: Member): boolean => run !== undefined && isRecovery(builtinTypeOf(run.event));

/** The machines that are lost or being recovered, unless they are part of a mass failure: its likely cause is the network. */
export function findLost(members: readonly Member[], losses: Losses): Member[] {
  const isLost = (member: Member): boolean => member.hasIncident === true || hasRecovery(member);
  const lost = members.filter((member) => (member.state === "returning" || member.state === "away") && isLost(member));
  if (lost.length === 0) return lost;
  const { isHeld, late, limits, storms } = losses;
  const meant = members.filter(({ entry, machine }) => entry.want !== "off" && !isAsleep(entry) && !entry.quarantine && !isHeld(machine));
  const isSilent = (member: Member): boolean =>
    isLost(member) ? !member.node?.ready : !member.run && !member.node?.cordoned && late?.has(member.name) === true;
  // As in the storm guard, a machine that is off has lost its power, not its network.
  const silent = meant.filter((member) => member.power?.state !== "off" && isSilent(member));
  const timeOf = ({ entry, name }: Member): number | undefined =>
    failureTime({ renewal: losses.renewalOf(name), incident: losses.incidentOf(name), switchedAt: entry.switched?.at });
  const failedAt = new Map(silent.map((member) => [member.name, timeOf(member)]));
  const counted = { meant: meant.map(({ machine }) => machine), lost: silent.map(({ machine }) => machine), failedAt };
  const powers = new Map(silent.map(({ name, power }) => [name, power]));
  const outage = withFailedHost(counted, (name) => powers.get(name), losses.now);
  const groups = new Set([...storms.map(({ group }) => group), ...(limits ? stormsIn(outage, limits) : [])]);
  return lost.filter(({ machine }) => ![fleet, ...machine.domains].some((group) => groups.has(group)));
}

/** The pods that will need another Node when these machines are fenced. A machine that an operator has taken over is not fenced. */
export function displacedFrom(lost: readonly Member[], load: Load | undefined, { incidentOf, isHeld }: Losses): DisplacedPod[] {
  const pods = lost.flatMap(({ entry, machine, name, node }) => {
    if (!node || node.ready || entry.want === "off" || incidentOf(name)?.ended || isHeld(machine)) return [];
    return node.pods.flatMap((pod) => (pod.noSuccessor ? [] : { ...pod, lostNode: machine.node }));
  });
  // Skip pods that are already pending, which is possible for a pod that names its Node.
  const pending = new Set(pods.length > 0 ? load?.pending.map(({ name }) => name) : []);
  return pods.filter(({ name }) => !pending.has(name));
}
