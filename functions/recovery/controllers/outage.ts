import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import {
  bucketCopy,
  createPause,
  createRuns,
  filterAsync,
  holdsCovering,
  isAsleep,
  type LedgerEntry,
  manualFenceOf,
  milliseconds,
  offSince,
  powerRecord,
  type RuntimeContext,
  recordsIn,
  type Switched,
  switchesOn,
} from "#events";
import { lastRenewal } from "../../shared/fleet/leases.ts";
import { leftAlone } from "../../shared/fleet/restrictions.ts";
import { bootTimeout } from "../../shared/probes/lost.ts";
import { blackoutRecord } from "../../shared/records/blackout.ts";
import { disrupts, recovers } from "../../shared/rules/acts.ts";
import { type Blackout, isInBlackout } from "../../shared/rules/blackout.ts";
import { annotationText } from "../../shared/rules/holds.ts";
import { lateMs } from "../../shared/rules/recovery/evidence.ts";
import {
  failureTime,
  fleet,
  isBeyondMost,
  type Outage,
  type StormLimits,
  separateFailures,
  stormsIn,
  withFailedHost,
} from "../../shared/rules/storms.ts";
import { isVm, wakesOnly } from "../../shared/rules/ways.ts";

/** What an outage is read from. */
export type OutageSources = Pick<
  RuntimeContext,
  "claims" | "clock" | "incidents" | "ledger" | "picture" | "settings" | "specs" | "store"
> & {
  readonly inventory: Inventory;
};

/** The same sources, read from the fleet picture. */
export async function fromPicture(
  { clock, picture, specs }: Pick<RuntimeContext, "clock" | "picture" | "specs">,
  inventory: Inventory,
): Promise<OutageSources> {
  const store = await picture.read();
  return { ...recordsIn(store, clock, 0), clock, picture, specs, store, inventory };
}

/** Whether one request for a whole bucket is cheaper than a request for each of this many machines. */
const areMany = (count: number, inventory: Inventory) => count > Math.max(200, inventory.machines().length / 5);

const isUnknown = ({ machine, ready }: NodeView) => ready === "unknown" && machine !== undefined;

/** Whether a mass failure is possible at all. This cheap test runs every few seconds, and usually no machine is lost. */
export const areSeveralUnknown = (nodes: readonly NodeView[]): boolean => nodes.filter(isUnknown).length > 1;

/** Whether to count a quarantined machine whose Node is Unknown. */
type Counts = (entry: LedgerEntry) => Promise<boolean>;

/** Each Node that belongs to a machine of the inventory, with that machine. */
function withMachines(nodes: readonly NodeView[], inventory: Inventory): (readonly [Machine, NodeView])[] {
  const known: (readonly [Machine, NodeView])[] = [];
  for (const node of nodes)
    if (node.machine !== undefined && inventory.has(node.machine)) known.push([inventory.machine(node.machine), node]);
  return known;
}

/** A machine that should be on. */
interface Meant {
  readonly machine: Machine;
  readonly node: NodeView;
  readonly entry: LedgerEntry | undefined;
}

/** The machines of these Nodes that should be on. Reads only those machines' records, unless there are many of them. */
async function meantAmong(nodes: readonly NodeView[], sources: OutageSources, counts?: Counts): Promise<Meant[]> {
  const { clock, inventory, ledger, settings } = sources;
  const pause = createPause();
  const known = withMachines(nodes, inventory);
  const machines = known.map(([machine]) => machine);
  const now = clock.now();
  const [entries, holds] = await Promise.all(
    areMany(machines.length, inventory)
      ? [ledger.all(), settings.holds(now)]
      : [Promise.all(machines.map(({ name }) => ledger.of(name))), settings.holds(now, machines)],
  );
  const entryOf = new Map(entries.map((entry) => [entry.machine, entry]));
  const meant: Meant[] = [];
  for (const [index, [machine, node]] of known.entries()) {
    // Yield to the event loop, so that actions do not wait until thousands of machines are judged.
    if (index % 500 === 499) await pause();
    let entry = entryOf.get(machine.name);
    if (entry?.quarantine && isUnknown(node) && (await counts?.(entry))) {
      const { quarantine: _, ...rest } = entry;
      entry = rest;
    }
    const [hold] = holdsCovering(holds, machine);
    if (!isAsleep(entry) && leftAlone({ hold, annotated: annotationText(node.hold, now), entry }) === undefined)
      meant.push({ machine, node, entry: entryOf.get(machine.name) });
  }
  return meant;
}

/**
 * Judges the whole cluster: a machine is lost when its Node is Unknown and no run, other than a recovery, has taken it down or is starting it.
 * It reads the records of every machine, so give it the sources of `fromPicture`.
 */
export async function readOutage(nodes: readonly NodeView[], sources: OutageSources, counts?: Counts): Promise<Outage> {
  const meant = await meantAmong(nodes, sources, counts);
  const gone = meant.filter(({ node }) => isUnknown(node));
  const lost = await filterAsync(gone, async (one) => !(await isDownOnRequest(one, sources)));
  return { meant: machinesOf(meant), lost: inOrderOf(sources.inventory, machinesOf(lost)) };
}

const machinesOf = (meant: readonly Meant[]): Machine[] => meant.map(({ machine }) => machine);

function inOrderOf(inventory: Inventory, machines: readonly Machine[]): readonly Machine[] {
  if (machines.length < 2) return machines;
  const names = new Set(machines.map(({ name }) => name));
  return inventory.machines().filter(({ name }) => names.has(name));
}

/** For this long, a machine whose recovery failed counts as a sign of a broken network. */
const failedMs = 3_600_000;

const hasJustFailed = ({ quarantine }: LedgerEntry, now: number): boolean => now - Date.parse(quarantine?.since ?? "") < failedMs;

/** Adds which lost machines share a failed host, and when each failed. The times are not read if so many are lost that they do not matter. */
export async function withFailureTimes(
  found: Outage,
  nodes: readonly NodeView[],
  sources: OutageSources,
  limits: StormLimits,
): Promise<Outage> {
  const { clock, incidents, ledger, picture } = sources;
  const seen = found.lost.some(isVm) ? await bucketCopy(picture, "seen") : undefined;
  const outage = seen ? withFailedHost(found, (name) => powerRecord.in(seen, name), clock.now()) : found;
  if (isBeyondMost(separateFailures(outage, outage.lost).length, limits)) return outage;
  const unknownSince = new Map(nodes.filter(isUnknown).map(({ machine, readySince }) => [machine, readySince]));
  const justFailedAt = new Map<string, number>();
  const times = outage.lost.map(async ({ name }): Promise<[string, number | undefined]> => {
    const [entry, incident] = await Promise.all([ledger.of(name), incidents.of(name)]);
    if (hasJustFailed(entry, clock.now())) justFailedAt.set(name, Date.parse(entry.quarantine?.since ?? ""));
    const renewal = lastRenewal(sources, name);
    return [name, failureTime({ renewal, incident, unknownSince: unknownSince.get(name), switchedAt: entry.switched?.at })];
  });
  const dated = await Promise.all(times);
  const failedAt = new Map(dated);
  // A machine whose recovery has just failed gets no time, so it counts as simultaneous with any other failure. If the others all failed
  // long before, it counts as failing now, and so only together with the next failure.
  for (const [name, since] of justFailedAt) {
    const hasCompany = dated.some(([other, at = since]) => other !== name && at >= since - failedMs);
    failedAt.set(name, hasCompany ? undefined : clock.now());
  }
  return { ...outage, failedAt };
}

/**
 * The part of the outage that a broken network may have caused, which is what counts towards a mass failure.
 *
 * A machine whose BMC reads Off has lost its power, not its network, so it does not count as lost. Otherwise several such machines would
 * count as a mass failure, which would keep Lightsout from powering them on. A Wake-on-LAN machine that is only silent does count, because
 * a dead switch makes it silent too. A machine does not count while it boots after a blackout, or after an operator has fenced it.
 *
 * A quarantined machine counts for an hour: its recovery may have failed because of the network, and then the next machine would be
 * power-cycled for nothing. After that hour it counts only if it came back and was lost again.
 */
export async function readCutOff(nodes: readonly NodeView[], sources: OutageSources, limits: StormLimits): Promise<Outage> {
  const { clock, incidents } = sources;
  const outage = await readOutage(nodes, sources, async (entry) => {
    if (hasJustFailed(entry, clock.now())) return true;
    const incident = await incidents.of(entry.machine);
    return incident?.state === "open" && incident.openedAt > Date.parse(entry.quarantine?.since ?? "");
  });
  const blackout = outage.lost.length === 0 ? undefined : await blackoutRecord.get(sources.store);
  const tainted = new Set(nodes.filter(({ outOfService }) => outOfService).map(({ machine }) => machine));
  const isFencedByHand = async ({ name }: Machine): Promise<boolean> =>
    tainted.has(name) && manualFenceOf(await incidents.of(name))?.stage === "plug-in";
  // A confirmation makes its machine read Off. That alone must not end a mass failure, and so start the recoveries of the others.
  const awaitsFence = async ({ name }: Machine): Promise<boolean> =>
    !tainted.has(name) && (await sources.settings.attestation(name, clock.now()))?.answers !== undefined;
  const isOff = async (machine: Machine): Promise<boolean> =>
    (await hasLostPower(machine, blackout, sources)) && !(await awaitsFence(machine));
  const lost = await filterAsync(outage.lost, async (one) => !(await isFencedByHand(one)) && !(await isOff(one)));
  return withFailureTimes({ ...outage, lost }, nodes, sources, limits);
}

async function hasLostPower(machine: Machine, blackout: Blackout | undefined, { clock, store }: OutageSources): Promise<boolean> {
  const off = await offSince(store, machine.name);
  if (off !== undefined && (off.isProven || !wakesOnly(machine))) return true;
  return blackout !== undefined && isInBlackout(blackout, await powerRecord.get(store, machine.name), clock.now());
}

/**
 * The groups that have a mass failure now, as `stormsIn` judges `readCutOff`, but without reading the whole fleet. It reads the machines
 * whose Nodes are Unknown, and then only as many other machines as are needed to show that a group is large enough to tolerate its losses.
 * If the whole fleet has a mass failure, other groups may be missing.
 *
 * @param more with 1, returns the groups in which one more lost machine would cause a mass failure now
 * @param isOnHealthyHost whether that machine is a VM whose host answers
 */
export async function readStorms(
  nodes: readonly NodeView[],
  sources: OutageSources,
  limits: StormLimits,
  more: 0 | 1 = 0,
  isOnHealthyHost = false,
): Promise<readonly string[]> {
  const unknown = nodes.filter(isUnknown);
  if (unknown.length + more < 2) return [];
  const { clock, inventory } = sources;
  const outage = await readCutOff(unknown, sources, limits);
  if (isBeyondMost(separateFailures(outage, outage.lost).length + more, limits)) return [fleet];
  const oneMoreAt = more === 1 ? clock.now() : undefined;
  const meant = [...outage.meant];
  const others = nodes.filter((node) => !isUnknown(node));
  const unread = new Map(withMachines(others, inventory));
  for (let each = 8; ; each *= 2) {
    // A larger group tolerates more losses. A mass failure is certain if it remains even when all unread machines count towards the group's
    // size, and possible if it exists only without them.
    const certain = stormsIn({ ...outage, meant: [...meant, ...unread.keys()] }, limits, oneMoreAt, isOnHealthyHost);
    const possible = stormsIn({ ...outage, meant }, limits, oneMoreAt, isOnHealthyHost).filter((group) => !certain.includes(group));
    if (certain.includes(fleet) || possible.length === 0) return certain;
    const wanted = new Map(possible.map((group) => [group, each]));
    const next: NodeView[] = [];
    for (const [machine, node] of unread) {
      const group = [...machine.domains, fleet].find((one) => wanted.get(one));
      if (group === undefined) continue;
      wanted.set(group, (wanted.get(group) ?? 0) - 1);
      unread.delete(machine);
      next.push(node);
    }
    meant.push(...machinesOf(await meantAmong(next, sources)));
  }
}

/** Whether a run, other than a recovery, explains the machine's silence: it may have switched the machine off, or is starting it. */
async function isDownOnRequest({ entry, machine: { name }, node }: Meant, sources: OutageSources): Promise<boolean> {
  const { claims, clock, specs, store } = sources;
  const otherThanRecovery = (id: string | undefined) => specs.find((spec) => spec.id === id && !recovers({ function: spec }));
  const isBooting = (switched: Switched | undefined): boolean => {
    if (!switched || switched.to === "off") return false;
    const startedAt = Date.parse(switched.at);
    const now = clock.now();
    const renewal = lastRenewal(sources, name);
    const hasFailedSince = renewal?.wasSeen === true && renewal.at > startedAt && now - renewal.at > lateMs(node);
    return !hasFailedSince && Math.abs(now - startedAt) < milliseconds(bootTimeout(name, sources));
  };
  if (otherThanRecovery(entry?.switched?.function) && isBooting(entry?.switched)) return true;

  const holder = await claims.holder(name);
  const spec = otherThanRecovery(holder?.function);
  if (!holder || !spec) return false;
  if (spec.acts.some((verb) => disrupts({ function: spec, verb }))) return true;
  if (!spec.acts.some(switchesOn)) return false;
  // The ledger records a power-on only when its run ends, so read the run's summary.
  const { switched } = (await createRuns(store).get(holder.run, name)) ?? {};
  return switched ? isBooting(switched) : entry?.before?.want === "off";
}
