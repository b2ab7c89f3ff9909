import type { Machine } from "#adapters/inventory/port.ts";
import { type Incident, minuteMs, type PowerSeen, type Storm, silentHostOf } from "#events";

/**
 * Which of the machines that should be on are lost now. Machines that are held, quarantined or meant to be off are in neither list, except
 * quarantined ones that `readOutage` is told to count.
 */
export interface Outage {
  readonly meant: readonly Machine[];
  readonly lost: readonly Machine[];
  /** When each lost machine failed, in wall clock milliseconds. A machine without a time counts as failed together with any other. */
  readonly failedAt?: ReadonlyMap<string, number | undefined>;
  /** The lost VMs of one failed host, which count as one failure. */
  readonly onFailedHost?: ReadonlySet<string>;
  /** With `onFailedHost`: the lost VMs of other hosts, for which Proxmox answers. */
  readonly onHealthyHost?: ReadonlySet<string>;
}

/** For this long after a VM can be read again, the failure of its host explains why it does not serve yet. */
const guestStartMs = 5 * minuteMs;

/** The id of the host whose failure explains why a VM is lost. A host that answers explains nothing, because its bridge may be broken. */
function failedHostOf(seen: PowerSeen | undefined, now: number): string | undefined {
  const { endedAt = "", id } = seen?.hostOutage ?? {};
  return silentHostOf(seen)?.id ?? (Math.abs(now - Date.parse(endedAt)) < guestStartMs ? id : undefined);
}

/** Adds `onFailedHost` and `onHealthyHost`. If several hosts are silent, the network is the likely cause, so each of their VMs counts. */
export function withFailedHost(outage: Outage, powerOf: (machine: string) => PowerSeen | undefined, now: number): Outage {
  const names = outage.lost.map(({ name }) => name);
  const byHost = Map.groupBy(names, (name) => failedHostOf(powerOf(name), now));
  byHost.delete(undefined);
  if (byHost.size !== 1) return outage;
  const [guests] = byHost.values();
  const onFailedHost = new Set(guests);
  const hasHealthyHost = (name: string): boolean => {
    const { host, silent } = powerOf(name) ?? {};
    return host !== undefined && !silent && !byHost.has(host.id) && !onFailedHost.has(name);
  };
  return { ...outage, onFailedHost, onHealthyHost: new Set(names.filter(hasHealthyHost)) };
}

/** One machine for each failure. The VM that failed last stands for its host, because the others may have failed before the host. */
export function separateFailures({ failedAt, onFailedHost }: Outage, lost: readonly Machine[]): readonly Machine[] {
  if (!onFailedHost) return lost;
  const { guests = [], others = [] } = Object.groupBy(lost, ({ name }) => (onFailedHost.has(name) ? "guests" : "others"));
  const timeOf = ({ name }: Machine): number => failedAt?.get(name) ?? Number.MAX_SAFE_INTEGER;
  return [...others, ...guests.toSorted((a, b) => timeOf(a) - timeOf(b)).slice(-1)];
}

/** The last renewal of a lease, in wall clock milliseconds. Unless it `wasSeen`, it may have been earlier. */
export interface Renewal {
  readonly at: number;
  readonly wasSeen: boolean;
}

/** The evidence of when a machine failed. */
export interface FailureSigns {
  readonly renewal: Renewal | undefined;
  readonly incident: Incident | undefined;
  /** When the machine's Node became Unknown. ISO 8601. */
  readonly unknownSince?: string | undefined;
  /** When a run last changed the machine's power state. ISO 8601. */
  readonly switchedAt: string | undefined;
}

/**
 * When a machine failed; `undefined` if there is no evidence. A lease renewal that Lightsout saw is exact. All other evidence can only be
 * too late, so the earliest time counts: an incident opens late after an API outage, and a restarted control plane may give an Unknown Node
 * a new timestamp.
 */
export function failureTime({ incident, renewal, switchedAt, unknownSince }: FailureSigns): number | undefined {
  const open = incident?.state === "open" ? incident : undefined;
  const signs = [renewal?.at ?? Number.NaN, open?.silentSince ?? open?.openedAt ?? Number.NaN, Date.parse(unknownSince ?? "")];
  const known = signs.filter(Number.isFinite);
  if (known.length === 0) return undefined;
  const silentSince = renewal?.wasSeen ? renewal.at : Math.min(...known);
  // A machine that was off counts as failed from the time it was started. A machine that was already unresponsive before that keeps its
  // original time, so that a power cycle cannot split a mass failure.
  const startedAt = Date.parse(switchedAt ?? "");
  return startedAt > silentSince && !(open && open.openedAt < startedAt) ? startedAt : silentSince;
}

/**
 * The largest set of failures that happened together: the longest chain without a gap of more than `windowMs`, and all failures whose time
 * is unknown. Failures are compared only with each other, so a mass failure does not end by growing old.
 */
function lostTogether<Failure extends { readonly at: number | undefined }>(failures: readonly Failure[], windowMs: number): Failure[] {
  const times = failures.flatMap(({ at }) => (at === undefined || Number.isNaN(at) ? [] : at)).toSorted((a, b) => a - b);
  let longest = { from: 0, to: 0, count: 0 };
  let chain = longest;
  for (const at of times) {
    chain = chain.count > 0 && at - chain.to <= windowMs ? { ...chain, to: at, count: chain.count + 1 } : { from: at, to: at, count: 1 };
    if (chain.count >= longest.count) longest = chain;
  }
  return failures.filter(({ at }) => at === undefined || Number.isNaN(at) || (at >= longest.from && at <= longest.to));
}

/** Something that several lost machines have in common. */
export interface Shared {
  /** `switch:tor-1`, `rack r7`, `pool gpu`. */
  readonly what: string;
  readonly lost: number;
  readonly of: number;
}

/**
 * The failure domains, racks and pools that contain most of the lost machines, but not the whole fleet. Those that explain most of the
 * outage come first.
 */
export function inCommon({ lost, meant }: Outage): readonly Shared[] {
  const traits = ({ domains, pool, rack }: Machine) => [...domains, ...(rack === undefined ? [] : [`rack ${rack}`]), `pool ${pool}`];
  const count = (machines: readonly Machine[]) => {
    const counted = new Map<string, number>();
    for (const trait of machines.flatMap(traits)) counted.set(trait, (counted.get(trait) ?? 0) + 1);
    return counted;
  };
  const all = count(meant);
  return [...count(lost)]
    .map(([what, lostOfIt]) => ({ what, lost: lostOfIt, of: all.get(what) ?? lostOfIt }))
    .filter((one) => one.lost > 1 && one.lost * 2 > lost.length && one.of < meant.length)
    .toSorted((a, b) => b.lost - a.lost || a.of - b.of)
    .slice(0, 3);
}

export interface StormLimits {
  /** Share of a group that may be lost at once, 0 to 1. One lost machine is always allowed. */
  readonly share: number;
  /** How many machines of the fleet may be lost, however large the fleet is and whenever they failed. */
  readonly most: number;
  /** Machines that are lost within this time of each other have failed together. */
  readonly windowMs: number;
  /** For how long after a mass failure no recovery begins. */
  readonly cooldownMs: number;
}

/** The group of all machines. */
export const fleet = "the fleet";

type Limits = Omit<StormLimits, "cooldownMs">;

/** Whether this many lost machines are a mass failure regardless of when they failed. A network switch may lose its ports one by one. */
export const isBeyondMost = (count: number, { most }: Pick<StormLimits, "most">): boolean => count > Math.max(1, most);

/** The lost machines of a group that count towards a mass failure of that group. */
export function lostTogetherIn(group: string, { failedAt, lost }: Outage, limits: Limits): readonly Machine[] {
  if (group === fleet && isBeyondMost(lost.length, limits)) return lost;
  const within = lost.filter(({ domains }) => group === fleet || domains.includes(group));
  const failures = within.map((machine) => ({ machine, at: failedAt?.get(machine.name) }));
  return lostTogether(failures, limits.windowMs).map(({ machine }) => machine);
}

interface CountedFailure {
  readonly at: number | undefined;
  readonly isHost?: boolean | undefined;
  readonly isOnHealthyHost?: boolean | undefined;
}

/**
 * Whether more than `allowed` failures happened together. A failed host and one VM of a healthy host are always allowed, because the answer
 * of the healthy host shows that the network reaches it.
 */
function areTooMany(failures: readonly CountedFailure[], allowed: number, windowMs: number): boolean {
  const count = lostTogether(failures, windowMs).length;
  if (count !== 2) return count > allowed;
  const withoutHost = failures.filter(({ isHost }) => !isHost);
  const withoutVms = failures.filter(({ isOnHealthyHost }) => !isOnHealthyHost);
  return [withoutHost, withoutVms].some((rest) => lostTogether(rest, windowMs).length > allowed);
}

/**
 * The groups in which more machines than allowed have failed together: the whole fleet, or one failure domain, such as a switch.
 *
 * @param oneMoreAt judges each group as if it lost one more machine at this time
 * @param isOnHealthyHost whether that machine is a VM whose host answers
 */
export function stormsIn(outage: Outage, limits: Limits, oneMoreAt?: number, isOnHealthyHost = false): readonly string[] {
  const { failedAt, lost, meant, onFailedHost, onHealthyHost } = outage;
  const more = oneMoreAt === undefined ? [] : [{ at: oneMoreAt, isOnHealthyHost }];
  // One lost machine is always allowed.
  if (lost.length + more.length < 2) return [];
  const sizes = countByGroup(meant);
  const memberships = lost.flatMap((machine) => [fleet, ...machine.domains].map((group) => ({ group, machine })));
  return [...Map.groupBy(memberships, ({ group }) => group)].flatMap(([group, members]) => {
    const machines = members.map(({ machine }) => machine);
    const inGroup = separateFailures(outage, machines).map(({ name }) => ({
      at: failedAt?.get(name),
      isHost: onFailedHost?.has(name),
      isOnHealthyHost: onHealthyHost?.has(name),
    }));
    if (group === fleet && isBeyondMost(inGroup.length + more.length, limits)) return group;
    return areTooMany([...inGroup, ...more], maxLost(group, sizes.get(group) ?? 0, limits), limits.windowMs) ? group : [];
  });
}

/** How many machines of a group of this size may fail together without counting as a mass failure. */
export const maxLost = (group: string, size: number, { most, share }: Pick<StormLimits, "most" | "share">): number =>
  Math.max(1, Math.min(share * size, group === fleet ? most : Number.POSITIVE_INFINITY));

function countByGroup(machines: readonly Machine[]): ReadonlyMap<string, number> {
  const counts = new Map([[fleet, machines.length]]);
  for (const { domains } of machines) for (const domain of domains) counts.set(domain, (counts.get(domain) ?? 0) + 1);
  return counts;
}

/** Updates the list of mass failures: keeps earlier entries until their cooldown is over, and adds the groups that have one now. */
export function nextStorms(before: readonly Storm[], groups: readonly string[], now: number, cooldownMs: number): readonly Storm[] {
  if (before.length === 0 && groups.length === 0) return [];
  const at = new Date(now).toISOString();
  const remaining = before.flatMap((storm): Storm[] => {
    const { calm, group, since } = storm;
    if (groups.includes(group)) return [{ group, since }];
    if (calm === undefined) return [{ group, since, calm: at }];
    return now - Date.parse(calm) < cooldownMs ? [storm] : [];
  });
  const begun = groups.filter((group) => !before.some((storm) => storm.group === group));
  return [...remaining, ...begun.map((group) => ({ group, since: at }))];
}
