// Which faults of a machine's parts last, from one reading of its BMC to the next.

import { machineRecord } from "../store/typed-records.ts";
import { hourMs } from "../util/duration.ts";
import type { Hardware, PartFault, PartKind } from "./hardware.ts";
import type { BmcAlert } from "./power.ts";

/** A fault that the BMC has reported, and that has not ended. Times are wall clock milliseconds. */
export interface TrackedFault extends PartFault {
  readonly since: number;
  /** The worst health that the part has had since then. */
  readonly worst: PartFault["health"];
  /** A later reading has confirmed it. */
  readonly isLasting?: true;
  /** Set while readings neither show it nor say that all parts of its kind are healthy. */
  readonly missingSince?: number;
  /** The messages of the BMC's events that had announced it. */
  readonly alerts?: readonly string[];
}

export interface PartFaults {
  readonly machine: string;
  readonly faults: readonly TrackedFault[];
}

/** Written only when the faults change, and deleted with the last one. */
export const partFaultsRecord = machineRecord<PartFaults>("seen", "part-faults.");

/** The time between the reading that shows a change and the one that confirms it. */
export const confirmMs = 15 * 60_000;

/** BMCs do not say in any common way which part an event is about. */
const partWords: Readonly<Record<PartKind, RegExp>> = {
  supply: /power ?suppl|\bPSU|\bPS ?\d|power redundancy/i,
  fan: /fan/i,
  memory: /memory|DIMM/i,
  drive: /drive\b|disk|\b(HDD|SSD)/i,
};

const textOf = ({ code = "", message }: BmcAlert): string => `${code} ${message}`;

/** The kind of part that an event is about; `undefined` if it names none. A GPU comes first, because it has memory and fans of its own. */
export function partOfAlert(alert: BmcAlert): string | undefined {
  const text = textOf(alert);
  return /\bGPU/i.test(text) ? "gpu" : Object.entries(partWords).find(([, words]) => words.test(text))?.[0];
}

/** The `parts` of a problem, from the kind of part of each finding. `undefined` if any finding is about something else. */
export const commonParts = (kinds: readonly (string | undefined)[]): string[] | undefined =>
  kinds.includes(undefined) ? undefined : [...new Set(kinds.filter((kind) => kind !== undefined))];

/** Whether an event adds nothing to these faults: it has announced one of them, or says that such a part was taken out. */
export function isExplained(alert: BmcAlert, faults: readonly TrackedFault[]): boolean {
  const isRemoval = /remov|absent|not present|missing/i.test(textOf(alert));
  return faults.some(
    ({ alerts, isLasting, kind }) => alerts?.includes(alert.message) || (isLasting && isRemoval && partOfAlert(alert) === kind),
  );
}

/** One reading, and what else is known at that time. */
interface Observation {
  readonly reading: Hardware;
  readonly now: number;
  readonly isOff: boolean;
  readonly alerts: readonly BmcAlert[];
}

/** Tells the faults of one kind of part apart. */
export const partKey = ({ name, raw }: PartFault): string => name ?? raw;

const isSamePart = (one: PartFault, other: PartFault): boolean =>
  one.kind === other.kind && partKey(one) === partKey(other) && (!one.serial || !other.serial || one.serial === other.serial);

/** The faults after a reading. */
export function nextFaults(before: readonly TrackedFault[], observation: Observation): TrackedFault[] {
  const { isOff, reading } = observation;
  // Fans stand still while the machine is off.
  const shown = reading.faults.filter(({ kind }) => !isOff || kind !== "fan");
  const missing = before.filter((known) => !shown.some((fault) => fault.kind === known.kind && partKey(fault) === partKey(known)));
  return [
    ...shown.map((fault) => afterSighting(fault, before, observation)),
    ...missing.flatMap((one) => afterMiss(one, observation) ?? []),
  ];
}

function afterSighting(fault: PartFault, before: readonly TrackedFault[], { alerts, now }: Observation): TrackedFault {
  const known = before.find((one) => isSamePart(one, fault));
  const since = known?.since ?? now;
  const tracked = { ...fault, since, worst: known?.worst === "failed" ? known.worst : fault.health };
  if (!known?.isLasting && Math.abs(now - since) < confirmMs) return tracked;
  const announced = alerts.filter((alert) => partWords[fault.kind].test(textOf(alert)));
  return { ...tracked, isLasting: true, alerts: known?.alerts ?? [...new Set(announced.map(({ message }) => message))] };
}

/** `undefined` if the fault has ended. */
function afterMiss(fault: TrackedFault, { isOff, now, reading }: Observation): TrackedFault | undefined {
  const health = reading.parts[fault.kind];
  // Only supplies are monitored while the machine is off.
  const isMonitored = !isOff || fault.kind === "supply";
  if (health === "ok" && isMonitored) return undefined;
  if (reading.isPartial || !isMonitored) return fault;
  if (!fault.isLasting) return undefined;
  // IPMI names no part and never reports `ok`. A BMC that named the part may only have lost sight of it.
  const isOutOfSight = fault.name !== undefined && health === "unknown" && reading.system !== "ok";
  const { missingSince = now } = fault;
  return Math.abs(now - missingSince) < (isOutOfSight ? 24 * hourMs : confirmMs) ? { ...fault, missingSince } : undefined;
}

/** Whether a fault has begun or gone so recently that the next reading should come after `confirmMs`. */
export const awaitsConfirmation = (record: PartFaults | undefined, now: number): boolean =>
  record?.faults.some(({ isLasting, missingSince = 0, since }) => Math.abs(now - (isLasting ? missingSince : since)) < hourMs) ?? false;
