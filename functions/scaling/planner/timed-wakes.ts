import { dayMs, groupByPlace, humanDuration, lightsout, type Problem, patienceMs } from "#events";
import { type Fleet, isAwake, type Member, waitsForPerson, whyNotWoken } from "../../shared/fleet/fleet.ts";
import { type Demand, openRequests, type Times } from "../../shared/records/scaling.ts";
import { isBootMeasured } from "./arrival.ts";

// A timed wake is a request for one machine that begins later. Until then it is only a record, so it claims no machine and needs no running
// Lightsout instance.

type TimedWake = Times & { readonly cause: string; readonly machine: string };

/** Extra time for the steps before the power-on, and for a boot that is slower than the last one. */
const marginMs = 60_000;

const iso = (at: number): string => new Date(at).toISOString();

/** The timed wakes whose period is not over, the soonest first. */
export const timedWakes = (demands: ReadonlyMap<string, Demand>, now: number): TimedWake[] =>
  openRequests(demands, now, Number.POSITIVE_INFINITY)
    .flatMap(({ at, cause, from, machine, until }) => (at && from && machine ? { at, cause, from, machine, until } : []))
    .toSorted((a, b) => a.from - b.from);

/** In how many milliseconds the next timed wake begins. */
export const nextTimedMs = ({ demands, now }: Fleet): number =>
  (timedWakes(demands, now).find(({ from }) => from > now)?.from ?? Number.POSITIVE_INFINITY) - now;

/**
 * When the machine must be powered on to be in service at `at`. Machines start `staggerMs` apart, so each further machine for the same time
 * starts earlier. A machine whose boot has not been measured starts at `at`.
 */
export function timesFor(member: Member, { demands, now }: Fleet, order: { at: number; forMs: number; staggerMs: number }): Times {
  const { at, forMs, staggerMs } = order;
  const others = timedWakes(demands, now).filter((one) => one.at === at && one.machine !== member.name);
  const leadMs = isBootMeasured(member) ? Math.ceil(member.bootMs / 1000) * 1000 + marginMs + others.length * staggerMs : 0;
  return { at, from: at - leadMs, until: at + forMs };
}

/** What a timed wake does, as the rest of a sentence about its machine. */
export function timedText({ at, from, until }: Times, now: number): string {
  const stays = `stays awake until ${iso(until)}`;
  if (from <= now) return `is scheduled to be awake from ${iso(at)}, and ${stays}`;
  if (from === at) return `starts at ${iso(at)}, because its boot time has not been measured, and ${stays}`;
  return `starts at ${iso(from)} to be ready at ${iso(at)}, and ${stays}`;
}

/** The reply to a request for a timed wake, including anything that would keep the machine from being ready in time. */
export function orderedText(member: Member, times: Times, now: number): string {
  const { bootMs, name } = member;
  const isLate = times.from <= now && member.state !== "serving";
  const block = member.restricted ?? (member.state === "asleep" ? whyNotWoken(member, now) : undefined);
  const boot = isLate ? `. It starts now, and a boot takes about ${humanDuration(bootMs)}` : "";
  return `${name} ${timedText(times, now)}${block === undefined ? boot : `. Waking is currently blocked: ${block}`}`;
}

/** The timed wakes that are due but are not happening. Quarantines and approval requests are reported separately. */
export function findMissedWakes({ demands, members, now }: Fleet): Problem[] {
  const due = new Map(timedWakes(demands, now).flatMap(({ at, from, machine }) => (from <= now ? [[machine, at]] : [])));
  const missed = [...due].flatMap(([machine, at]) => {
    const member = members.get(machine);
    if (!member || isAwake(member) || member.isLost || member.entry.quarantine || waitsForPerson(member.run)) return [];
    return { machine, at, why: whyNotWoken(member, now) };
  });
  return groupByPlace("timed-wake", "rack", missed, (name) => members.get(name)?.machine).map(
    ({ first: { at, machine, why }, who, ...rest }) => ({
      ...rest,
      severity: "normal",
      what: `${who} not in service, although a timed wake is due`,
      why: `${machine} should be awake from ${iso(at)}${why === undefined ? "" : `, but ${why}`}`,
      commands: [lightsout("capacity"), lightsout("wake", machine, "--cancel")],
      afterMs: patienceMs,
    }),
  );
}

/**
 * The record to keep after a request has ended. There is none, unless the request is a timed wake that its machine slept through. That
 * record is kept for a day.
 */
export function afterPeriod(demand: Demand, { members, now }: Fleet): Demand | undefined {
  const { cause, request, since } = demand;
  const member = members.get(request?.machine ?? "");
  if (!request?.from || member?.state !== "asleep" || member.entry.quarantine) return undefined;
  if (!(Date.parse(member.entry.since ?? "") <= Math.max(request.from, since))) return undefined;
  if (request.missedAt === undefined) return { cause, since, request: { ...request, missedAt: now } };
  return now - request.missedAt < dayMs ? demand : undefined;
}

/** The timed wakes whose whole period has passed while their machine slept. */
export function findSleptThrough({ demands, members }: Fleet): Problem[] {
  const missed = [...demands.values()].flatMap(({ request }) =>
    request?.missedAt && request.at && request.machine ? { machine: request.machine, at: request.at, until: request.until } : [],
  );
  const latest = new Map(missed.toSorted((a, b) => a.at - b.at).map((one) => [one.machine, one]));
  return groupByPlace("slept-through", "rack", [...latest.values()], (name) => members.get(name)?.machine).map(
    ({ first: { at, machine, until }, who, ...rest }) => ({
      ...rest,
      severity: "news",
      what: `${who} still asleep after a timed wake`,
      why: `${machine} should have been awake from ${iso(at)} until ${iso(until)}, but Lightsout was down or could not wake it`,
      commands: [lightsout("why", machine)],
    }),
  );
}
