import type { Cluster } from "#adapters/cluster/port.ts";
import {
  cached,
  type EventDefinition,
  isSameJson,
  LightsoutError,
  listed,
  RefusedError,
  type RuntimeContext,
  wakeRequested,
} from "#events";
import type { ChildRuns } from "../../shared/fleet/child-runs.ts";
import { type Fleet, isAwake, isInService, type Member, whyNotWoken } from "../../shared/fleet/fleet.ts";
import { readFleet, type ScalingSources } from "../../shared/fleet/read-fleet.ts";
import type { Outcome, Planner, Request, Wake } from "../../shared/ports/capacity.ts";
import { airingCause, type Demand, isAnonymous, isSameSize, type PlannedWake, type ScaleRecords } from "../../shared/records/scaling.ts";
import { turnStep } from "../../shared/rules/journals.ts";
import { heldCauses, planWakes } from "./up.ts";

export interface PlannerSources extends ScalingSources {
  readonly runtime: ScalingSources["runtime"] & Pick<RuntimeContext, "ledger">;
  readonly ports: ScalingSources["ports"] & { readonly childRuns: ChildRuns; readonly cluster: Cluster };
}

/** The name of the step that starts a machine's wake. The id of the wake's run is derived from this name. */
export const wakeStep = (machine: string): string => `wake ${machine}`;

/** Limits the open requests, because programs may send them without a token, and each cause is a record in the store. */
const maxRequests = 1000;
/** How many times the planner tries while other Lightsout instances keep changing the records that it has read. */
const attempts = 20;
/** A plan that is younger than this is not checked again. */
const freshMs = 5000;
/** How many cordoned Nodes are read again before machines are woken in their place. */
const maxRead = 20;

export function createPlanner(sources: PlannerSources, records: ScaleRecords): Planner {
  const { ports, runtime } = sources;
  const readNow = async () => readFleet(sources, (await records.wakes()).value);
  const readShared = cached(runtime.clock, readNow);

  /** Whether the store and the cluster still match the facts that the plan is based on. The fleet picture may lag behind them. */
  const isCurrent = async ({ demands, members }: Fleet, wakes: readonly Wake[], only: string | undefined): Promise<boolean> => {
    const causes = new Set([...wakes.flatMap(({ causes }) => causes), ...(only === undefined ? [] : [only])]);
    const cordoned =
      wakes.length === 0 ? [] : [...members.values()].filter(({ node, state }) => state === "away" && node?.ready && node.cordoned);
    const checks = await Promise.all([
      ...[...causes].map(async (cause) => isSameJson(await records.demand(cause), demands.get(cause))),
      ...wakes.map(async ({ machine }) => isSameJson(await runtime.ledger.of(machine), members.get(machine)?.entry)),
      ...cordoned.slice(0, maxRead).map(async ({ name }) => (await ports.cluster.node(name))?.unschedulable !== false),
    ]);
    return checks.every(Boolean);
  };

  return {
    async preview(cause, asked) {
      const seen = await readFleet(sources);
      if (!seen.load) throw clusterUnknownError();
      const demands = new Map(seen.demands);
      const request = cause !== undefined && asked ? requestOf(seen, cause, "plan", asked) : undefined;
      if (cause !== undefined) {
        if (!request && !demands.has(cause)) throw noCause(cause);
        demands.set(cause, {
          cause,
          since: seen.now,
          ...demands.get(cause),
          ...(request && { request }),
          moves: undefined,
          stopped: undefined,
          tried: undefined,
        });
      }
      const fleet = { ...seen, demands };
      const { vetoed, wakes } = planWakes(fleet, seen.load, ports, cause);
      const chosen = new Set(wakes.map(({ machine }) => machine));
      const members = request ? membersFor(request, fleet) : [];
      const others = members.filter((one) => !isAwake(one) && !chosen.has(one.name));
      const awake = members.length - others.length;
      const wanted = request ? (request.awake ?? 1) : 0;
      return {
        wakes,
        ...(awake < wanted && { lacks: `only ${awake} of ${wanted} would be awake: ${whyNotAwake(others, vetoed, fleet)}` }),
      };
    },

    async request(cause, run, asked) {
      if (asked.cancel) return records.changeDemand(cause, () => undefined);
      const fleet = await readFleet(sources);
      const request = requestOf(fleet, cause, run, asked);
      const { demands, members, now } = fleet;
      await records.changeDemand(cause, (demand) => (demand?.request?.run === run ? demand : { cause, since: now, ...demand, request }));
      if (asked.to !== 0 || isAnonymous(cause)) return;
      // When an operator scales a pool to zero, the requests that programs have made for that pool end too.
      for (const { cause: other, request: otherRequest } of demands.values()) {
        const pool = otherRequest?.pool ?? members.get(otherRequest?.machine ?? "")?.machine.pool;
        if (otherRequest && pool === request.pool && isAnonymous(other)) await records.changeDemand(other, () => undefined);
      }
    },

    retry: (cause) =>
      records.changeDemand(cause, (demand) => {
        if (demand) return { ...demand, failed: undefined, moves: undefined, stopped: undefined, tried: undefined };
        throw noCause(cause);
      }),

    changeMoves: (cause, change) => records.changeDemand(cause, (demand) => demand && { ...demand, moves: change(demand.moves ?? []) }),

    async reserve(run, only) {
      for (let attempt = 1; attempt <= attempts; attempt += 1) {
        const { revision, value: planned } = await records.wakes();
        const own = Object.entries(planned).filter(([, { planner }]) => planner === run);
        if (own.length > 0) return own.map(([machine, { causes, why }]) => ({ machine, causes, why }));
        const fleet = await readFleet(sources, planned);
        if (!fleet.load) throw clusterUnknownError();
        const { wakes } = planWakes(fleet, fleet.load, ports, only);
        const added = wakes.map(({ machine, ...wake }): [string, PlannedWake] => [
          machine,
          { ...wake, planner: run, run: ports.childRuns.idOf(run, wakeStep(machine), wakeRequested as EventDefinition), at: fleet.now },
        ]);
        const write = () => records.replaceWakes({ ...planned, ...Object.fromEntries(added) }, revision);
        if ((await isCurrent(fleet, wakes, only)) && (wakes.length === 0 || (await write()))) return wakes;
        await runtime.clock.sleep(20 * attempt);
      }
      // The demands are stored, so the scaler plans for them again.
      return [];
    },

    async isNeeded(machine, { at, causes }) {
      if (causes.length === 0 || Math.abs(runtime.clock.now() - at) < freshMs) return true;
      const fleet = await readFleet(sources);
      const member = fleet.members.get(machine);
      if (!fleet.load || !member) return true;
      if (causes.includes(airingCause)) return ports.policy.quietUntil(fleet.now) === undefined;
      return planWakes(withOnlySleeper(fleet, member, causes), fleet.load, ports).wakes.some((wake) => wake.machine === machine);
    },

    async outcomeOf(cause) {
      const { request } = (await records.demand(cause)) ?? {};
      if (!request) return { isMet: true, text: "the request has ended" };
      // The shared reading may be older than the request, so an outcome is confirmed with a fresh reading.
      return outcomeIn(await readShared(), cause, request, ports) && outcomeIn(await readNow(), cause, request, ports);
    },
  };
}

/**
 * The fleet as if the member's wake were not planned, and the member were the only sleeping machine. Machines of the same size whose turn
 * comes later are left out, so that pods do not wait for them.
 */
function withOnlySleeper(fleet: Fleet, member: Member, causes: readonly string[]): Fleet {
  const own = member.learned.template;
  const comesLater = ({ learned: { template }, planned, run }: Member) =>
    run?.step === turnStep &&
    Date.parse(run.nextWake ?? "") > fleet.now &&
    isSameJson(planned?.causes, causes) &&
    own &&
    template &&
    isSameSize(own, template);
  const members = new Map([...fleet.members].filter(([, one]) => one.state !== "asleep" && !comesLater(one)));
  members.set(member.name, { ...member, state: "asleep", run: undefined, planned: undefined });
  const pools = new Map(
    [...fleet.pools].map(([name, pool]) => [name, { ...pool, members: pool.members.flatMap((one) => members.get(one.name) ?? []) }]),
  );
  return { ...fleet, members, pools, wakes: {} };
}

type Recorded = NonNullable<Demand["request"]>;

function requestOf({ demands, load, members, now, pools }: Fleet, cause: string, run: string, asked: Request): Recorded {
  const { add = 0, forMs, machine, pool: named = "", to } = asked;
  const name = members.get(machine ?? "")?.machine.pool ?? named;
  const pool = pools.get(name);
  if (!pool)
    throw new RefusedError(`scaling is not enabled for pool ${name}`, { hint: "Set scale: { min: 1 } for that pool in lightsout.yaml" });
  if (pool.scale.by === "autoscaler") {
    throw new RefusedError(`cluster-autoscaler scales pool ${name}`, { hint: "To wake one machine anyway: lightsout wake <machine>" });
  }
  if (!load && !asked.times) throw clusterUnknownError();
  const isOfItsKind = (other: Demand) => other.request && isAnonymous(other.cause) === isAnonymous(cause);
  if (!demands.has(cause) && [...demands.values()].filter(isOfItsKind).length >= maxRequests) {
    throw new RefusedError(`${maxRequests} requests are open already`, { hint: "Reuse the same cause to update an existing request" });
  }
  const until = now + forMs;
  // Programs repeat their requests, and a repeat must not add more machines.
  const earlier = isAnonymous(cause) ? demands.get(cause)?.request : undefined;
  const before = earlier?.before ?? pool.members.filter(isAwake).length;
  const awake = Math.min(pool.members.length, to ?? before + add);
  return {
    run,
    until,
    ...(machine === undefined ? { pool: name, awake, ...(to === undefined && { before }) } : { machine, ...asked.times }),
  };
}

function outcomeIn(fleet: Fleet, cause: string, request: Recorded, ports: ScalingSources["ports"]): Outcome | undefined {
  if (!fleet.load || !fleet.demands.has(cause)) return undefined;
  const { awake = 1, until } = request;
  const members = membersFor(request, fleet);
  const serving = members.filter(isInService).map(({ name }) => name);
  if (awake === 0) return { isMet: true, text: `${cause} no longer keeps any machine awake` };
  if (serving.length >= awake)
    return { isMet: true, text: `awake: ${listed(serving)}. The request lasts until ${new Date(until).toISOString()}` };
  if (members.filter(isAwake).length > serving.length) return undefined;
  const { vetoed, wakes } = planWakes(fleet, fleet.load, ports, cause);
  if (wakes.length > 0) return undefined;
  const others = members.filter((member) => !isInService(member));
  const why = heldCauses(fleet).get(cause) ?? whyNotAwake(others, vetoed, fleet);
  return { isMet: false, text: `only ${serving.length} of ${awake} are awake: ${why}` };
}

const membersFor = ({ machine, pool }: Recorded, { members }: Fleet) =>
  [...members.values()].filter((member) => member.name === machine || member.machine.pool === pool);

const whyNotAwake = (members: readonly Member[], vetoed: ReadonlyMap<string, string>, { now }: Fleet) =>
  listed(members.map((one) => `${one.name} (${whyNotWoken(one, now) ?? vetoed.get(one.name) ?? "it is not asleep, but accepts no pods"})`));

const noCause = (cause: string) => new RefusedError(`there is no cause named ${cause}`, { hint: "`lightsout capacity` lists the causes" });

/** The error while the watch has no list of pods and Nodes. */
export const clusterUnknownError = () =>
  new LightsoutError("LO_CAPACITY_UNKNOWN", "the cluster's pods and Nodes cannot be read, so nothing can be planned", {
    hint: "lightsout doctor",
  });
