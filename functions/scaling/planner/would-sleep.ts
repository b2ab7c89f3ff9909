// What sleep would have done to machines with trust `observe`, for `lightsout shadow`.
import type { BoundPod } from "#adapters/scheduling/port.ts";
import { dayMs } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { Fleet, Member } from "../../shared/fleet/fleet.ts";
import type { Learned } from "../../shared/records/scaling.ts";
import { placeOnServing } from "./up.ts";

/** `lightsout shadow` shows two weeks by default. A machine sleeps about six times a day at most. */
const keptMs = 30 * dayMs;
const maxPeriods = 300;
const maxPods = 10;

/** Whether the machine would be asleep or still booting now. */
function wouldBeDown({ bootMs, learned }: Member, now: number): boolean {
  const last = learned.wouldSleep?.at(-1);
  return last !== undefined && (last.to ?? now) + bootMs > now;
}

/**
 * Returns a function that names the pods that have arrived on a machine that would be down, and had no room on an awake machine. The
 * scheduler prefers empty machines, so an arrival alone does not show that a pod needed its machine.
 */
export function createWaitFinder(ports: Pick<Ports, "scheduling">): (fleet: Fleet) => ReadonlySet<string> {
  /** Each pod is judged once, by the room at its arrival. */
  let hadRoom = new Map<string, boolean>();
  return ({ load, members, now }) => {
    const down = [...members.values()].filter((member) => member.scale && wouldBeDown(member, now));
    const pods = down.flatMap(({ node }) => node?.pods ?? []);
    const arrived = pods.filter(({ name }) => !hadRoom.has(name));
    // Earlier pods that had room would have taken it.
    const earlier = pods.filter(({ name }) => hadRoom.get(name));
    const except = new Set(down.map(({ machine }) => machine.node));
    const placed =
      load && arrived.length > 0 ? placeOnServing([...earlier, ...arrived], load, except, ports.scheduling.selects) : undefined;
    const hasRoom = ({ name }: BoundPod): boolean => placed?.has(name) === true;
    const displacesEarlier = !earlier.every(hasRoom);
    hadRoom = new Map(pods.map((pod) => [pod.name, hadRoom.get(pod.name) ?? (hasRoom(pod) && !displacesEarlier)]));
    return new Set(hadRoom.keys().filter((name) => !hadRoom.get(name)));
  };
}

/**
 * The periods in which the machine would have slept, each with the pods that would have waited for its boot. Any pod ends a period, so the
 * saving is a low estimate. Returns the stored array if nothing has changed.
 */
export function sleepPeriodsOf(member: Member, inMs: number | undefined, waiting: ReadonlySet<string>, now: number): Learned["wouldSleep"] {
  const { bootMs, learned, node, observed, watts } = member;
  const periods = learned.wouldSleep ?? [];
  const last = periods.at(-1);
  const isOpen = last !== undefined && last.to === undefined;
  if (observed && inMs === 0 && !isOpen) {
    return [...periods.filter(({ to = now }) => now - to < keptMs), { from: now, watts: watts?.now }].slice(-maxPeriods);
  }
  if (!last || (isOpen && observed && inMs !== undefined)) return learned.wouldSleep;
  const { to = now, waits = [] } = last;
  const added = (node?.pods ?? [])
    .filter(({ name }) => waiting.has(name) && !waits.some(({ pod }) => pod === name))
    .map(({ name }) => ({ pod: name, waitMs: Math.round(to + bootMs - now) }))
    .slice(0, maxPods - waits.length);
  return isOpen || added.length > 0 ? periods.with(-1, { ...last, to, waits: [...waits, ...added] }) : learned.wouldSleep;
}
