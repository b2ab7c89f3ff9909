import { nodeLost } from "../catalogue/node.ts";
import type { PowerSeen } from "../observed/power.ts";
import type { AttentionEntry, NewEntry } from "../problems/list.ts";
import type { Problem } from "../problems/problem.ts";
import type { FunctionSpec } from "../runs/function.ts";
import type { Obligation } from "../runs/journal.ts";
import type { RunSummary } from "../runs/runs.ts";
import type { Incident } from "../state/incidents.ts";
import { isAsleep, type LedgerEntry, standingCut } from "../state/ledger.ts";
import { type Hold, holdsCovering } from "../state/settings.ts";
import type { Restored } from "../store/restored.ts";
import type { Diagnoses } from "./diagnosed.ts";

/** Something that needs a person after it has lasted for a while. */
export interface Found extends NewEntry {
  /** How long it must last without a break before it is listed. Default 0. */
  readonly afterMs?: number;
}

/** Where a machine is. Machines in the same place can have the same problem. */
export interface Place {
  readonly pool: string;
  readonly role?: string;
  readonly rack?: string;
  /** The trust in lightsout.yaml. */
  readonly trust?: string;
  /** Failure domains, such as `switch:a` and `pdu:3`. */
  readonly domains: readonly string[];
  /** Absent if the machine has no BMC. */
  readonly bmc?: { readonly can?: readonly string[] };
  /** Absent if the machine has no outlets that Lightsout can switch. */
  readonly mains?: object;
  /** Its problems are expected, so they are not grouped with those of other machines. */
  readonly isUnderRepair?: boolean;
}

/** A machine that is out for repair. */
export interface RepairWork {
  /** Nothing depends on the machine now, so work on it alerts nobody. */
  readonly isQuiet: boolean;
  /** It has been down for longer than its cordon explains. */
  readonly isOverdue?: boolean;
  readonly isCordoned?: boolean;
}

/** The records of a site in the store at one moment. */
export interface SiteRecords {
  readonly now: number;
  /** Unfinished runs, oldest first. */
  readonly runs: readonly RunSummary[];
  readonly ledger: ReadonlyMap<string, LedgerEntry>;
  readonly incidents: ReadonlyMap<string, Incident>;
  readonly power: Pick<ReadonlyMap<string, PowerSeen>, "get">;
  /** Whether its Node was last seen Ready; `undefined` if none was seen. */
  readonly isReady: (machine: string) => boolean | undefined;
  /** The Kubernetes API does not answer, so a Node that was last seen Ready may be down. */
  readonly areNodesStale?: boolean | undefined;
  /** Whether its kubelet reports that it is not ready. */
  readonly isSick?: (machine: string) => boolean;
  /** Whether its Talos has answered while it did not serve. */
  readonly isAlive?: (machine: string) => boolean;
  /** Whether its trust is `observe`, so that no recovery will bring it back. */
  readonly isObserved?: (machine: string) => boolean;
  /** The machines that were last seen off, or whose BMC does not answer. */
  readonly offOrSilent: readonly PowerSeen[];
  readonly freeze: { readonly reason: string; readonly by: string; readonly since: string } | undefined;
  readonly holds: readonly Hold[];
  /** Machines that a person has attested to be off. */
  readonly attested: ReadonlySet<string>;
  /** Absent if the store was never restored. */
  readonly restored?: Restored | undefined;
  /** Machines whose work is done by others while they are down. */
  readonly covered?: ReadonlySet<string>;
  /** The machines that are out for repair. */
  readonly repairs?: ReadonlyMap<string, RepairWork>;
  /** Absent while they cannot be known. */
  readonly diagnoses?: Diagnoses | undefined;
  /** Machines whose automatic recovery a mass failure has paused. */
  readonly paused?: ReadonlySet<string>;
  readonly specs: readonly Pick<FunctionSpec, "id" | "aim" | "own">[];
  /** Entries that other parts of Lightsout have added to the list. */
  readonly raised: readonly AttentionEntry[];
  /** `undefined` if the inventory has no such machine. */
  readonly placeOf: (machine: string) => Place | undefined;
}

/** Most problems are listed only after they have lasted this long, because many of them resolve themselves. */
export const patienceMs = 5 * 60_000;

/** Whether the machine is known to be lost. */
const isLost = (machine: string, { incidents }: SiteRecords): boolean => incidents.get(machine)?.state === "open";

/** Whether the machine is off according to its BMC. The last known state does not count if the BMC has not answered for `patienceMs`. */
export function isOff(machine: string, site: SiteRecords): boolean {
  const { now, power } = site;
  const { disproved, silent, state, unproven } = power.get(machine) ?? {};
  if (disproved && !disproved.readsOn && site.isReady(machine)) return false;
  // To a device that cannot prove off, a machine that hangs seems off too.
  if (unproven && isLost(machine, site)) return false;
  return state === "off" && (silent === undefined || now - Date.parse(silent.since) < patienceMs);
}

/** Whether the machine is meant to serve and does not. */
export const isDown = (machine: string, site: SiteRecords): boolean =>
  site.placeOf(machine) !== undefined && site.ledger.get(machine)?.want !== "off" && (isLost(machine, site) || isOff(machine, site));

/** Whether a run has switched the machine off and ended, although the machine is meant to serve and nobody chose to leave it off. */
export function isLeftOff(machine: string, { ledger }: SiteRecords): boolean {
  const entry = ledger.get(machine);
  const cut = entry && standingCut(entry);
  return cut !== undefined && cut.ended !== "ok" && cut.ended !== "denied" && entry?.want !== "off" && !isAsleep(entry);
}

/** Whether a run's marks say that it may have cut a machine that is meant to serve. No reading shows that if the outlets cannot be read. */
export function mayLackPower(machine: string, marks: readonly Obligation[] | undefined, site: SiteRecords): boolean {
  if (!marks?.some(({ kind }) => kind === "no-mains")) return false;
  const entry = site.ledger.get(machine);
  return entry?.want !== "off" && !isAsleep(entry) && !site.isReady(machine);
}

/** Whether a site's own function has replaced the recovery of lost machines. */
export const isRecoveryReplaced = ({ specs }: Pick<SiteRecords, "specs">): boolean =>
  specs.some(({ id, own }) => id === nodeLost.type && own === "replacement");

/**
 * A machine that Lightsout has left off is never covered: an outage of its own making does not wait. Nor is one that a replaced recovery
 * has left down, because that function may never recover any machine.
 */
function isCovered(machine: string, site: SiteRecords): boolean {
  if (!site.covered?.has(machine) || isLeftOff(machine, site)) return false;
  return !isRecoveryReplaced(site) || site.runs.some(({ key }) => key === machine);
}

/** Whether the machine is down and no others do its work. That cannot wait for the morning. */
export const isMissed = (machine: string, site: SiteRecords): boolean => isDown(machine, site) && !isCovered(machine, site);

/** Not urgent if each machine is covered by others, or held: whoever set the hold is working on it and knows its state. */
export const severityOfDown = (machines: readonly string[], site: SiteRecords): "normal" | "urgent" =>
  machines.every((machine) => isCovered(machine, site) || isHeld(machine, site)) ? "normal" : "urgent";

/** Whether a hold covers the machine. */
export function isHeld(machine: string, { holds, placeOf }: SiteRecords): boolean {
  const place = placeOf(machine);
  return place !== undefined && holdsCovering(holds, { name: machine, ...place }).length > 0;
}

/** A problem in more places than this is listed as one problem of the whole site. */
const maxPlaces = 3;

/** A machine that has a problem. */
interface Affected {
  readonly machine: string;
  /** ISO 8601. */
  readonly since?: string;
}

/** One problem of all affected machines in one place. */
interface Shared<Of extends Affected> extends Pick<Problem, "machines" | "since"> {
  readonly first: Of;
  /** Subject and verb of the message, such as `3 machines (rack a) are`. */
  readonly who: string;
}

/**
 * Groups machines with the same problem by place, because what they share is likely to be the cause.
 * @param domain prefix of the kind of failure domain that could be the cause, such as `switch:`. A machine without such a domain is grouped
 * by its rack
 */
export function groupByPlace<Kind extends string, Of extends Affected>(
  kind: Kind,
  domain: string,
  found: readonly Of[],
  placeOf: SiteRecords["placeOf"],
): (Shared<Of> & { readonly kind: Kind; readonly subject: string })[] {
  const { expected = [], others = [] } = Object.groupBy(found, ({ machine }) => (placeOf(machine)?.isUnderRepair ? "expected" : "others"));
  return [
    ...groupsOf(domain, others, placeOf).map((group) => ({ kind, ...group })),
    ...groupsOf(domain, expected, placeOf).map((group) => ({ kind, ...group, subject: `repair/${group.subject}` })),
  ];
}

function groupsOf<Of extends Affected>(
  domain: string,
  found: readonly Of[],
  placeOf: SiteRecords["placeOf"],
): (Shared<Of> & { readonly subject: string })[] {
  if (found.length === 0) return [];
  const where = ({ machine }: Of) => sharedPlace(placeOf(machine), domain) ?? machine;
  const places = Map.groupBy(
    found.toSorted((one, other) => (one.machine < other.machine ? -1 : 1)),
    where,
  );
  const everywhere = places.size > maxPlaces ? new Map([["many places", [...places.values()].flat()]]) : places;
  return [...everywhere].flatMap(([place, [first, ...more]]) => {
    if (!first) return [];
    const all = [first, ...more];
    const [since] = all.flatMap((one) => one.since ?? []).toSorted();
    const who = more.length === 0 ? `${first.machine} is` : `${all.length} machines (${place}) are`;
    return [{ subject: place, machines: all.map(({ machine }) => machine), ...(since && { since }), first, who }];
  });
}

/** Like `groupByPlace`, for a site's own plain entries. */
export const byPlace = <Of extends Affected>(
  problem: string,
  domain: string,
  found: readonly Of[],
  placeOf: SiteRecords["placeOf"],
): (Shared<Of> & Pick<Found, "id">)[] =>
  groupByPlace(problem, domain, found, placeOf).map(({ kind, subject, ...group }) => ({ id: `${kind}/${subject}`, ...group }));

const sharedPlace = ({ domains = [], rack }: Partial<Place> = {}, domain: string): string | undefined =>
  domains.find((name) => name.startsWith(domain)) ?? (rack === undefined ? undefined : `rack ${rack}`);
