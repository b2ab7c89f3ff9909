import type { Load, NodeLoad, Scheduling } from "#adapters/scheduling/port.ts";
import { type Fleet, isInService, type Member, takesPods } from "../../shared/fleet/fleet.ts";
import { gpuUseOf } from "../rules/gpu-use.ts";
import { byText } from "../rules/packing.ts";
import { createRelocation, type Relocation } from "../rules/relocation.ts";

/**
 * `surplus`: all pods of the machine fit on machines that stay awake. Otherwise, the reason why the machine is needed. `costlier`: the pods
 * found no room without the machines that draw more and could sleep instead.
 */
export type Standing = "surplus" | "no-room" | "costlier" | "minimum";

interface Choosing {
  readonly fleet: Pick<Fleet, "members" | "pools">;
  readonly load: Load;
  /** The machines that only their pods keep awake. */
  readonly busy: readonly Member[];
  /** The empty machines that may sleep. */
  readonly empty: readonly Member[];
  /** The machines that stay awake for a reason that will end, such as a request or a periodic wake. */
  readonly keptForNow: readonly Member[];
  /** The last surplus, in the order in which it was chosen. */
  readonly earlier: readonly string[];
  readonly selects: Scheduling["selects"];
}

type Serving = Member & { readonly node: NodeLoad };

/** With `drain`, no taint keeps evicted pods off the machines that are drained next. So only this many are chosen at a time. */
const maxUntainted = 10;
/** Machines that are alike report slightly different draws. */
const sameDraw = 1.1;

/** Whether pods have requested over half of the Node's GPUs or, if it has none, of its cores or its memory. */
export function isWellUsed({ free, template }: NodeLoad): boolean {
  const { total, used } = gpuUseOf(template, free);
  if (total > 0) return 2 * used > total;
  return ["cpu", "memory"].some((name) => 2 * (free.amounts[name] ?? 0) < (template.room.amounts[name] ?? 0));
}

/** Whether the machine's pods may be evicted so that it can sleep, provided that they fit elsewhere. */
export function mayBeDrained({ node, observed, scale }: Member): boolean {
  if (!node || observed || node.pods.some(({ unmovable }) => unmovable)) return false;
  return scale?.consolidate ? !isWellUsed(node) : scale?.drain === true;
}

/** Measures of a machine's idle draw, the best first. The draw itself is known only after a sleep, and only if the BMC reports it. */
const drawOf = ({ learned, machine, node: { free, template } }: Serving): (number | undefined)[] => [
  learned.idleWatts,
  machine.watts,
  gpuUseOf(template, free).total,
  template.allocatable.cpu,
];

/** Compares two machines by the first measure that is known for both and tells them apart. */
function drawsMore(one: Ranked, other: Ranked): boolean {
  for (const [at, ours] of one.draw.entries()) {
    const theirs = other.draw[at];
    if (ours !== undefined && theirs !== undefined && ours !== theirs) return ours > sameDraw * theirs;
  }
  return false;
}

/** How a machine can become empty, the quickest way first. */
const emptying = { byDrain: 0, byItself: 1, unlikely: 2 };

type Ranked = { readonly member: Serving; readonly empties: number; readonly draw: ReturnType<typeof drawOf> };

function rank(member: Serving): Ranked {
  const isPinned = member.node.pods.some(({ isJob, unmovable }) => unmovable && !isJob);
  const otherwise = isPinned ? emptying.unlikely : emptying.byItself;
  return { member, empties: mayBeDrained(member) ? emptying.byDrain : otherwise, draw: drawOf(member) };
}

const easiestFirst = (a: Ranked, b: Ranked): number =>
  a.empties - b.empties || a.member.node.pods.length - b.member.node.pods.length || byText(b.member.name, a.member.name);

const rankAll = (members: readonly Member[]): Ranked[] =>
  members.filter((one): one is Serving => one.node !== undefined && !one.observed && !one.isLost).map(rank);

/** Whether the target could sleep in the place of the source: when its Jobs have ended, and its services have moved to the source. */
function couldSleepInstead({ empties, member: { node, scale } }: Ranked, source: Ranked, plan: Relocation): boolean {
  const services = node.pods.filter(({ isJob }) => !isJob);
  if (services.length === 0) return true;
  const waitsForJobs = empties === emptying.byItself && services.length < node.pods.length && (scale?.consolidate || scale?.drain);
  return (waitsForJobs || empties === emptying.byDrain) && plan.hasRoom(source.member.node, services);
}

const isCandidate = (member: Member): boolean => (member.scale?.consolidate ? !member.observed : mayBeDrained(member));

/** Starts a plan that fills the machines that stay awake first, and reserves room for the pods of leaving and lost machines. */
function startPlan({ busy, fleet, load, selects }: Choosing, candidates: readonly Ranked[], empty: readonly Member[]): Relocation {
  const going = [...fleet.members.values()].filter(({ isLost, state }) => isLost || state === "leaving");
  const displaced = going.flatMap(({ node }) => (node ? { ...node, pods: node.pods.filter(({ noSuccessor }) => !noSuccessor) } : []));
  const chosenFrom = candidates.map(({ member }) => member.node);
  // Someone may be about to power off a held machine, so no other machine may sleep because of the room there.
  const restricted = fleet.members.values().filter((member) => member.restricted !== undefined);
  const mayGo = new Set([...chosenFrom, ...[...going, ...empty, ...restricted].map(({ node }) => node)]);
  const staying = load.nodes.values().filter((node) => takesPods(node) && !mayGo.has(node));
  const targets = [...staying, ...chosenFrom.toReversed()];
  const sources = [...displaced, ...busy.flatMap(({ isLost, node }) => (node && !isLost ? node : []))];
  const plan = createRelocation({ sources, targets, nodes: load.nodes, selects });
  for (const node of displaced) plan.vacate(node);
  return plan;
}

/**
 * Decides which busy machines of pools with `consolidate` or `drain` are surplus. The last surplus is tried first and in the same order, so
 * the choice stays the same while the pods do.
 */
export function chooseSurplus(choosing: Choosing): ReadonlyMap<string, Standing> {
  const { busy, earlier, empty, fleet, keptForNow } = choosing;
  const standings = new Map<string, Standing>();
  if (!busy.some(isCandidate)) return standings;
  const ranked = rankAll(busy);
  // The services of a kept machine may be the reason why it is kept, as with a disruption budget.
  const kept = rankAll(keptForNow).map((one) => ({ ...one, empties: emptying.unlikely }));
  const byNode = new Map([...ranked, ...kept].map((one) => [one.member.node, one]));
  const candidates = ranked.filter(({ member }) => isCandidate(member)).sort(easiestFirst);

  const spare = new Map(fleet.pools.values().map(({ members, minimum, name }) => [name, members.filter(isInService).length - minimum]));
  const spareBeside = ({ machine }: Member): number => spare.get(machine.pool) ?? 0;
  const countAsAsleep = (member: Member): unknown => spare.set(member.machine.pool, spareBeside(member) - 1);
  // An empty machine can take pods only if its pool's minimum lets no machine sleep.
  const fallingAsleep = empty.filter((member) => spareBeside(member) > 0);
  const plan = startPlan(choosing, candidates, fallingAsleep);
  for (const member of empty) if (!member.observed) countAsAsleep(member);

  const isCostlier = (node: NodeLoad, source: Ranked): boolean => {
    const target = byNode.get(node);
    return target !== undefined && drawsMore(target, source) && spareBeside(target.member) > 0 && couldSleepInstead(target, source, plan);
  };
  const standingOf = (source: Ranked): Standing => {
    // With `drain`, the minimum is applied later, so that the idle timer runs while a schedule keeps the machine awake.
    if (source.member.scale?.consolidate && spareBeside(source.member) <= 0) return "minimum";
    let otherwise: Standing = "no-room";
    const accepts = (node: NodeLoad): boolean => {
      if (!isCostlier(node, source)) return true;
      otherwise = "costlier";
      return false;
    };
    return plan.vacate(source.member.node, accepts) ? "surplus" : otherwise;
  };

  const positions = new Map(earlier.map((name, at) => [name, at]));
  const positionOf = ({ member }: Ranked): number => positions.get(member.name) ?? earlier.length;
  let untainted = 0;
  for (const source of candidates.toSorted((a, b) => a.empties - b.empties || positionOf(a) - positionOf(b))) {
    const { name, scale } = source.member;
    if (!scale?.consolidate && untainted === maxUntainted) continue;
    const standing = standingOf(source);
    standings.set(name, standing);
    if (standing !== "surplus") continue;
    countAsAsleep(source.member);
    if (!scale?.consolidate) untainted += 1;
  }
  return standings;
}
