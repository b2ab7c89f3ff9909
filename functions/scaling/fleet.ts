import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import type { Load, NodeLoad, Scheduling } from "#adapters/scheduling/port.ts";
import {
  activeSettings,
  batteryBackRequested,
  covers,
  createPause,
  createRuns,
  type Drill,
  encodeToken,
  isAsleep,
  type LedgerEntry,
  listed,
  milliseconds,
  type PowerSeen,
  powerKey,
  type RunSummary,
  type RuntimeContext,
  settingsOf,
  sleepRequested,
  type Watts,
  wakeRequested,
  wattsKey,
} from "#events";
import type { Policy, Scale } from "../policy.ts";
import { leftAlone } from "../restrictions.ts";
import { annotationText } from "../rules/holds.ts";
import { onBattery, type Supply } from "../ups/supplies.ts";
import { type Demand, isDemandKey, type Learned, learnedKey, type PlannedWake, type PlannedWakes, wakesKey } from "./records.ts";

/**
 * `returning`: a run other than a wake is bringing it back. `leaving`: a sleep has begun and can still be called off. `away`: it does not
 * serve for another reason.
 */
export type MachineState = "serving" | "waking" | "returning" | "leaving" | "asleep" | "away";

/** One machine, as the scaler and the planner see it. */
export interface Member {
  readonly name: string;
  readonly machine: Machine;
  /** Absent if its pool does not scale. */
  readonly scale: Scale | undefined;
  readonly state: MachineState;
  readonly entry: LedgerEntry;
  readonly learned: Learned;
  readonly node: NodeLoad | undefined;
  readonly power: PowerSeen | undefined;
  readonly watts: Watts | undefined;
  readonly drill: Drill | undefined;
  /** As last measured by a wake or a drill, else as configured. */
  readonly bootMs: number;
  /** The open run that switches it. Of several, the one that waits for a person, or else a wake. */
  readonly run: RunSummary | undefined;
  readonly planned: PlannedWake | undefined;
  /** Why it must be left as it is: a freeze, a hold, a quarantine, a person's *off*, or a battery. */
  readonly restricted: string | undefined;
  readonly observed: boolean;
  /** Set while so many wakes of its pool have failed that no more are planned. */
  readonly poolStopped?: string;
}

/** All that scaling is decided on, at one moment. */
export interface Fleet {
  readonly now: number;
  /** `undefined` while the cluster cannot be read. Then nothing is planned. */
  readonly load: Load | undefined;
  readonly members: ReadonlyMap<string, Member>;
  readonly pools: ReadonlyMap<string, Pool>;
  readonly demands: ReadonlyMap<string, Demand>;
  readonly wakes: PlannedWakes;
  /** The ids of all runs that have not ended. */
  readonly open: ReadonlySet<string>;
}

/** A pool that scales. */
export interface Pool {
  readonly name: string;
  readonly scale: Scale;
  readonly members: readonly Member[];
  /** How many machines must be awake now: by `min`, by a schedule, or on request. */
  readonly minimum: number;
}

export interface FleetSources {
  readonly runtime: Pick<RuntimeContext, "clock" | "picture" | "specs">;
  readonly ports: {
    readonly inventory: Inventory;
    readonly policy: Policy;
    readonly scheduling: Scheduling;
    readonly supplies: readonly Supply[];
  };
  readonly stopFile: () => string | undefined;
}

/** Reads the fleet from memory. It asks no device and no API. */
export async function readFleet({ runtime, ports, stopFile }: FleetSources, planned?: PlannedWakes): Promise<Fleet> {
  const { clock, picture, specs } = runtime;
  const { inventory, policy } = ports;
  const store = await picture.read();
  const [records, ledger, seen, set, open, batteryOf] = await Promise.all([
    picture.records<unknown>("capacity"),
    picture.records<LedgerEntry>("ledger"),
    picture.records<PowerSeen>("seen"),
    picture.records<unknown>("settings"),
    createRuns(store).open(),
    onBattery(ports.supplies, store),
  ]);
  const [now, load] = [clock.now(), ports.scheduling.seen()];
  const { freeze, holds } = activeSettings(set, now);
  const stop = stopFile();
  const frozen = stop === undefined ? freeze && `frozen by ${freeze.by}: ${freeze.reason}` : `the STOP file ${stop} exists`;
  const wakes = planned ?? ((records.get(wakesKey)?.value ?? {}) as PlannedWakes);
  const aims = new Map(specs.map(({ aim, id }) => [id, aim]));
  const runs = Map.groupBy(
    open.filter((run) => aims.get(run.function) !== undefined),
    ({ key }) => key,
  );
  const backRuns = new Map(open.filter(({ event }) => event.type === batteryBackRequested.type).map((run) => [run.key, run]));
  const isReturnOnTime = (machine: string, bootMs: number) => {
    const run = backRuns.get(machine);
    if (!run) return ports.supplies.some(({ feeds }) => feeds.has(machine));
    return !waitsForPerson(run) && now - Date.parse(run.startedAt) < bootMs + returnMs;
  };
  const demands = new Map<string, Demand>();
  for (const { key, value } of records.values()) if (isDemandKey(key)) demands.set((value as Demand).cause, value as Demand);

  const members = new Map<string, Member>();
  const pause = createPause();
  for (const machine of inventory.machines()) {
    if (members.size % 256 === 255) await pause();
    const { name } = machine;
    const scale = policy.scale.get(machine.pool);
    const entry = ledger.get(encodeToken(name))?.value ?? { machine: name };
    const learned = (records.get(learnedKey(name))?.value ?? { machine: name }) as Learned;
    const own = scale || entry.asleep ? settingsOf(machine, set) : undefined;
    const { drill, nodeHold, trust = machine.trust } = own ?? {};
    const hold = holds.find((one) => covers(one, machine));
    // A wake takes a sleeper from a run that waits for the end of quiet hours.
    const sleepsOn = isAsleep(entry) && runs.get(name)?.every(({ guard }) => guard === "quiet") === true;
    const run = sleepsOn ? undefined : (runs.get(name)?.find(waitsForPerson) ?? runs.get(name)?.find(isWake) ?? runs.get(name)?.[0]);
    const facts = { entry, run, node: load?.nodes.get(machine.node), planned: Object.hasOwn(wakes, name) ? wakes[name] : undefined };
    const bootMs = learned.bootMs ?? drill?.bootMs ?? milliseconds(machine.bootTime);
    const returns = run !== undefined && aims.get(run.function) === "on" && now - Date.parse(run.startedAt) < bootMs + returnMs;
    const battery = entry.want === "off" ? batteryOf(name) : undefined;
    // With mains, what a battery has switched off comes back by itself.
    const isHeldBack = frozen !== undefined || hold !== undefined || (run?.guard !== undefined && run.guard !== "freeze");
    const comesBack = entry.shed && (battery ?? frozen) === undefined && !isHeldBack && !entry.quarantine && isReturnOnTime(name, bootMs);
    const power = seen.get(powerKey(name))?.value;
    members.set(name, {
      ...{ name, machine, scale, learned, drill, bootMs, ...facts },
      state: comesBack ? "returning" : stateOf(facts, returns, sleepsOn, power),
      power,
      watts: records.get(wattsKey(name))?.value as Watts | undefined,
      restricted: frozen ?? leftAlone({ hold, annotated: annotationText(nodeHold, now), entry }, "may be woken") ?? battery,
      observed: own !== undefined && trust === "observe",
    });
  }
  const byPool = Map.groupBy(members.values(), ({ machine }) => machine.pool);
  const requests = [...demands.values()].flatMap(({ request }) => (request && request.until > now ? request : []));
  const pools = [...policy.scale].map(([name, scale]): [string, Pool] => {
    const requested = requests.map(({ awake = 0, pool }) => (pool === name ? awake : 0));
    const ofPool = byPool.get(name) ?? [];
    const poolStopped = whyPoolStops(ofPool);
    if (poolStopped) for (const member of ofPool) Object.assign(member, { poolStopped });
    return [name, { name, scale, members: ofPool, minimum: Math.max(scale.minAt(now), ...requested) }];
  });
  return { now, load, members, pools: new Map(pools), demands, wakes, open: new Set(open.map(({ run }) => run)) };
}

/** Each new cause may fail twice, and Jobs with ever new names are ever new causes. So a pool has a limit too. */
const mostFailures = 4;

/** Counts the quarantined sleepers that failed well after the pool's last good wake. Of many wakes together, the failed ones end last. */
function whyPoolStops(members: readonly Member[]): string | undefined {
  const wokeAt = members.reduce((last, { learned }) => Math.max(last, learned.lately?.at(-1)?.at ?? 0), 0);
  const failed = members.filter(
    ({ entry: { asleep, quarantine }, machine }) =>
      asleep && quarantine && Date.parse(quarantine.since) - milliseconds(machine.bootTime) - returnMs > wokeAt,
  );
  return failed.length < mostFailures ? undefined : `the last wakes in the pool have failed: ${listed(failed.map(({ name }) => name))}`;
}

/** Pods wait for a machine that is being restarted, but only this much longer than its boot takes. */
const returnMs = 10 * 60_000;

const isWake = ({ event }: RunSummary): boolean => event.type === wakeRequested.type;
export const isSleep = (run: RunSummary | undefined): boolean => run?.event.type === sleepRequested.type;
export const waitsForPerson = (run: RunSummary | undefined): boolean => run?.status === "asking" || run?.status === "parked";
export const takesPods = (node: NodeLoad | undefined): node is NodeLoad => node?.ready === true && !node.cordoned;

/** Whether the machine counts for its pool's minimum: it serves, or will soon. */
export const isAwake = ({ state }: Member): boolean => state === "serving" || state === "waking" || state === "returning";

function stateOf(
  { entry, node, planned, run }: Pick<Member, "entry" | "node" | "planned" | "run">,
  returns: boolean,
  sleepsOn: boolean,
  power: Member["power"],
): MachineState {
  if (entry.want === "off" && !entry.asleep) return "away";
  const works = !waitsForPerson(run);
  const serves = !entry.asleep && takesPods(node);
  if (works && isSleep(run) && !entry.asleep && !planned) return "leaving";
  if (serves) return "serving";
  // Its wake waits for the BMC, and pods must not wait with it.
  if (entry.asleep && power?.silent && run?.guard !== undefined) return "asleep";
  if (works && (planned || (run && isWake(run) && run.guard !== "watts"))) return "waking";
  if (works && returns && run?.guard === undefined) return "returning";
  return entry.asleep || sleepsOn ? "asleep" : "away";
}

/** Whether a sleeper was seen to go on after it had been seen off. */
export const isSwitchedOn = ({ learned: { sleep }, power }: Member): boolean =>
  power?.state === "on" && sleep?.off !== undefined && Date.parse(power.since ?? "") > sleep.off.at;

/** Whether a sleeper that is off has a Node again, or was never noted as off: a wake or a sleep has ended early, or etcd was restored. */
export const isSleepUnfinished = ({ entry, learned: { sleep }, node, observed, power, restricted, scale }: Member): boolean =>
  entry.asleep === true &&
  sleep !== undefined &&
  restricted === undefined &&
  !observed &&
  power?.state === "off" &&
  !power.silent &&
  (!sleep.off || (scale?.node === "delete" && node?.ready === false));

/** Why a sleeping machine is not woken by itself now; `undefined` if it can be. */
export function whyNotWoken(member: Member, now: number): string | undefined {
  const { learned, node, observed, power, restricted, run } = member;
  if (restricted !== undefined) return restricted;
  if (observed) return "trust is observe";
  if (run && (!isSleep(run) || waitsForPerson(run))) return `${run.function} (run ${run.run}) holds it: ${run.reason}`;
  if (member.poolStopped && !node?.ready) return member.poolStopped;
  // A sleep is called off without the BMC.
  if (power?.silent && member.state !== "leaving") return `its BMC does not answer: ${power.silent.why}`;
  if (isSwitchedOn(member) && !node?.ready) return "it is on, but its Node is not Ready: somebody may be working on it";
  return learned.backoff?.of === "wake" && learned.backoff.until > now ? learned.backoff.why : undefined;
}

/** Why a machine never sleeps, by what is declared about it. */
export function neverSleeps({ bmc, carriesLightsout, pet, pool, role }: Machine, scale: Scale | undefined): string | undefined {
  if (!scale) return `its pool ${pool} has no scale: in lightsout.yaml`;
  if (role === "control-plane") return "it is a control plane";
  if (pet) return "it is a pet";
  if (carriesLightsout) return "it runs Lightsout";
  return bmc ? undefined : "it has no BMC that could wake it";
}

const otherScalers = { autoscaler: "cluster-autoscaler scales its pool", orders: "its pool wakes and sleeps only on orders" };

/** Says who decides about a machine of this pool, unless Lightsout does. */
export const otherScaler = (scale: Scale | undefined): string | undefined =>
  scale && scale.by !== "lightsout" ? otherScalers[scale.by] : undefined;
