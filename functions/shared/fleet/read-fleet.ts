import { gpuFaultValue, isGpuResource, noGpuPods } from "#adapters/cluster/port.ts";
import { hypervisorsIn, type Inventory, type Machine } from "#adapters/inventory/port.ts";
import type { Scheduling, Template } from "#adapters/scheduling/port.ts";
import {
  activeSettings,
  batteryBackRequested,
  bucketCopy,
  builtinTypeOf,
  createPause,
  createRuns,
  createStorms,
  encodeToken,
  gpusRecord,
  holdsCovering,
  type Incident,
  isAsleep,
  isRepair,
  type LedgerEntry,
  listed,
  milliseconds,
  personText,
  powerRecord,
  type RunSummary,
  type RuntimeContext,
  settingsOf,
  type Watts,
  wattsKey,
} from "#events";
import { readPatterns } from "../records/outages.ts";
import { demandsIn, type Learned, learnedKey, openRequests, type PlannedWakes, wakesKey } from "../records/scaling.ts";
import { setAside } from "../rules/gpus/gpu-repair.ts";
import { annotationText } from "../rules/holds.ts";
import type { Policy, Scale } from "../rules/policy.ts";
import type { StormLimits } from "../rules/storms.ts";
import { type Fleet, isSleep, isWake, type MachineState, type Member, type Pool, takesPods, waitsForPerson } from "./fleet.ts";
import { lastRenewal } from "./leases.ts";
import { displacedFrom, findLost, type Losses } from "./losses.ts";
import { leftAlone } from "./restrictions.ts";
import { onBattery, type Supply } from "./supplies.ts";

/** What the fleet is read from. */
export interface ScalingSources {
  readonly runtime: Pick<RuntimeContext, "clock" | "picture" | "specs">;
  readonly ports: {
    readonly inventory: Inventory;
    readonly policy: Policy;
    readonly scheduling: Scheduling;
    readonly supplies: readonly Supply[];
    readonly history?: { readonly evidence: Pick<Losses, "late"> };
  };
  readonly storm?: StormLimits;
  readonly stopFile: () => string | undefined;
}

/** Pods wait for a machine that is being restarted, but only this much longer than its boot takes. */
const returnMs = 10 * 60_000;

const isUnderRepair = ({ run }: Member): boolean => run !== undefined && isRepair(builtinTypeOf(run.event));

/**
 * Reads the fleet from memory. It asks no device and no API.
 *
 * @param planned the planned wakes, if the caller has newer ones than the picture
 */
export async function readFleet(sources: ScalingSources, planned?: PlannedWakes): Promise<Fleet> {
  const { inventory, policy } = sources.ports;
  const site = await readSite(sources, planned);
  const { demands, load, now, open, wakes } = site;
  const members = new Map<string, Member>();
  const pause = createPause(sources.runtime.clock);
  for (const machine of inventory.machines()) {
    if (members.size % 256 === 255) await pause();
    members.set(machine.name, memberOf(machine, policy.scale.get(machine.pool), site));
  }
  const losses = await readLosses(sources, site);
  for (const member of members.values()) {
    if (losses.incidentOf(member.name)?.state === "open") Object.assign(member, { hasIncident: true });
  }
  const lost = findLost([...members.values()], losses);
  // A repair displaces no pods before it drains, so its machine only stops counting as capacity.
  for (const member of [...lost, ...members.values().filter(isUnderRepair)]) Object.assign(member, { isLost: true });
  const hypervisors = new Map(hypervisorsIn(inventory).map((machine) => [machine.name, memberOf(machine, undefined, site)]));
  return {
    now,
    load,
    displaced: displacedFrom(lost, load, losses),
    members,
    hypervisors,
    pools: poolsOf(members, policy, site),
    demands,
    wakes,
    open,
  };
}

async function readLosses({ ports, runtime, storm }: ScalingSources, { holds, now, settings }: Site): Promise<Losses> {
  const { picture } = runtime;
  const incidents = await picture.records<Incident>("incidents");
  return {
    incidentOf: (machine) => incidents.get(encodeToken(machine))?.value,
    renewalOf: (machine) => lastRenewal(runtime, machine),
    isHeld: (machine) =>
      holdsCovering(holds, machine).length > 0 || annotationText(settingsOf(machine, settings).nodeHold, now) !== undefined,
    storms: await createStorms(await picture.read()).all(),
    limits: storm,
    now,
    late: ports.history?.evidence.late,
  };
}

/** Returns a function that gives a machine's state if a run is changing its power or a wake is planned, and otherwise `undefined`. */
export async function readPhases(sources: Omit<ScalingSources, "stopFile">): Promise<(machine: Machine) => MachineState | undefined> {
  const site = await readSite({ ...sources, stopFile: () => undefined }, undefined);
  return (machine) =>
    site.switchingRuns.has(machine.name) || Object.hasOwn(site.wakes, machine.name)
      ? memberOf(machine, sources.ports.policy.scale.get(machine.pool), site).state
      : undefined;
}

type Site = Awaited<ReturnType<typeof readSite>>;

/** Reads once what is needed for every machine. */
async function readSite({ runtime: { clock, picture, specs }, ports, stopFile }: ScalingSources, planned: PlannedWakes | undefined) {
  const store = await picture.read();
  const [records, ledger, seen, settings, open, batteryOf] = await Promise.all([
    picture.records<unknown>("capacity"),
    picture.records<LedgerEntry>("ledger"),
    bucketCopy(picture, "seen"),
    picture.records<unknown>("settings"),
    createRuns(store).open(),
    onBattery(ports.supplies, store),
  ]);
  const now = clock.now();
  const { freeze, holds } = activeSettings(settings, now, clock);
  const stop = stopFile();
  const aims = new Map(specs.map(({ aim, id }) => [id, aim]));
  const switching = open.filter((run) => aims.get(run.function) !== undefined);
  const demands = demandsIn(records.values());
  return {
    ...{ now, records, ledger, seen, settings, holds, aims, demands, batteryOf },
    load: ports.scheduling.seen(),
    supplies: ports.supplies,
    offenders: new Set((await readPatterns(store)).offenders),
    frozen: stop === undefined ? freeze && `frozen by ${personText(freeze.by)}: ${freeze.reason}` : `the STOP file ${stop} exists`,
    wakes: planned ?? ((records.get(wakesKey)?.value ?? {}) as PlannedWakes),
    open: new Set(open.map(({ run }) => run)),
    switchingRuns: Map.groupBy(switching, ({ key }) => key),
    batteryBackRuns: new Map(open.filter(({ event }) => builtinTypeOf(event) === batteryBackRequested.type).map((run) => [run.key, run])),
  };
}

function memberOf(machine: Machine, scale: Scale | undefined, site: Site): Member {
  const { name } = machine;
  const { frozen, now, records, wakes } = site;
  const entry = site.ledger.get(encodeToken(name))?.value ?? { machine: name };
  const stored = (records.get(learnedKey(name))?.value ?? { machine: name }) as Learned;
  const learned = stored.template && takesNoGpuPods(entry, site) ? { ...stored, template: withoutGpus(stored.template) } : stored;
  const settings = scale || entry.asleep ? settingsOf(machine, site.settings) : undefined;
  const { drill, nodeHold, trust = machine.trust } = settings ?? {};
  const [hold] = holdsCovering(site.holds, machine);
  const battery = entry.want === "off" ? site.batteryOf(name) : undefined;
  const runs = site.switchingRuns.get(name);
  // A run that waits for the end of quiet hours is ignored, because a wake would take the sleeping machine over from that run.
  const sleepsOn = isAsleep(entry) && runs?.every(({ guard }) => guard === "quiet") === true;
  const facts: Facts = {
    name,
    machine,
    scale,
    entry,
    learned,
    drill,
    node: site.load?.nodes.get(machine.node),
    power: powerRecord.in(site.seen, name),
    watts: records.get(wattsKey(name))?.value as Watts | undefined,
    bootMs: learned.bootMs ?? drill?.bootMs ?? milliseconds(machine.bootTime),
    isOffender: site.offenders.has(name),
    run: sleepsOn ? undefined : (runs?.find(waitsForPerson) ?? runs?.find(isWake) ?? runs?.[0]),
    planned: Object.hasOwn(wakes, name) ? wakes[name] : undefined,
    restricted: frozen ?? leftAlone({ hold, annotated: annotationText(nodeHold, now), entry }, "may be woken") ?? battery,
    observed: settings !== undefined && trust === "observe",
  };
  const mayReturn = (frozen ?? hold ?? battery) === undefined;
  const state: MachineState = mayReturn && returnsWithMains(facts, site) ? "returning" : stateOf(facts, sleepsOn, site);
  return Object.assign(facts, { state });
}

/** Whether a GPU of the machine is set aside, or its repair was interrupted. */
const takesNoGpuPods = ({ left, machine }: LedgerEntry, { seen }: Site): boolean =>
  setAside(gpusRecord.in(seen, machine)).length > 0 || left?.obligations.some(({ kind }) => kind === "no-gpu-pods") === true;

/** A machine's template without its GPUs, for a machine that accepts no GPU pods, so that a pending GPU pod does not wake it. */
function withoutGpus({ labels, room, ...rest }: Template): Template {
  const amounts = Object.fromEntries(Object.entries(room.amounts).filter(([name]) => !isGpuResource(name)));
  return { ...rest, labels: { ...labels, [noGpuPods]: gpuFaultValue }, room: { amounts, devices: [] } };
}

type Facts = Omit<Member, "state">;

const isOnTime = (run: RunSummary, bootMs: number, now: number): boolean => now - Date.parse(run.startedAt) < bootMs + returnMs;

/** Whether a machine that was switched off on battery comes back by itself, and soon. */
function returnsWithMains({ bootMs, entry, name, run }: Facts, { batteryBackRuns, now, supplies }: Site): boolean {
  if (!entry.shed || entry.quarantine || (run?.guard !== undefined && run.guard !== "freeze")) return false;
  const back = batteryBackRuns.get(name);
  return back ? !waitsForPerson(back) && isOnTime(back, bootMs, now) : supplies.some(({ feeds }) => feeds.has(name));
}

function stateOf({ bootMs, entry, node, planned, power, run }: Facts, sleepsOn: boolean, { aims, now }: Site): MachineState {
  if (entry.want === "off" && !entry.asleep) return "away";
  if (!entry.asleep && isSleep(run) && !waitsForPerson(run) && !planned) return "leaving";
  if (!entry.asleep && takesPods(node)) return "serving";
  const otherwise = entry.asleep || sleepsOn ? "asleep" : "away";
  // Pending pods must not count on a machine whose run is waiting for an operator or for a BMC.
  const waitsForBmc = entry.asleep && power?.silent && run?.guard !== undefined;
  if (waitsForPerson(run) || waitsForBmc) return otherwise;
  // A wake may wait for hours behind a recovery that is held back.
  const isStuck = run?.behind !== undefined && !isOnTime(run, bootMs, now);
  if (planned || (run && isWake(run) && run.guard !== "watts" && !isStuck)) return "waking";
  if (run && aims.get(run.function) === "on" && run.guard === undefined && isOnTime(run, bootMs, now)) return "returning";
  return otherwise;
}

/** The pools that scale. Sets `poolStopped` on their members. */
function poolsOf(all: Fleet["members"], policy: Policy, { demands, now }: Site): Fleet["pools"] {
  const byPool = Map.groupBy(all.values(), ({ machine }) => machine.pool);
  const requests = openRequests(demands, now);
  const pools = new Map<string, Pool>();
  for (const [name, scale] of policy.scale) {
    const members = byPool.get(name) ?? [];
    const poolStopped = whyPoolStops(members);
    if (poolStopped) for (const member of members) Object.assign(member, { poolStopped });
    const requested = requests.map(({ awake = 0, pool }) => (pool === name ? awake : 0));
    pools.set(name, { name, scale, members, minimum: Math.max(scale.minAt(now), ...requested) });
  }
  return pools;
}

/**
 * How many failed wakes stop a pool. The pool needs its own limit, because each new cause may fail twice, and every Job with a new name is
 * a new cause.
 */
const maxFailures = 4;

/**
 * Why no more wakes are planned in a pool. Counts the sleeping machines that were quarantined well after the pool's last successful wake.
 * The margin is needed because, when several wakes start together, those that fail end last.
 */
function whyPoolStops(members: readonly Member[]): string | undefined {
  const wokeAt = members.reduce((last, { learned }) => Math.max(last, learned.lately?.at(-1)?.at ?? 0), 0);
  const failed = members.filter(
    ({ entry: { asleep, quarantine }, machine }) =>
      asleep && quarantine && Date.parse(quarantine.since) - milliseconds(machine.bootTime) - returnMs > wokeAt,
  );
  return failed.length < maxFailures ? undefined : `the most recent wakes in the pool failed: ${listed(failed.map(({ name }) => name))}`;
}
