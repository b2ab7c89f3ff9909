import { keepsAllPodsOff, keepsGpuPodsOff, keepsGpuPodsOffForUs, type NodeView, noGpuPods } from "#adapters/cluster/port.ts";
import {
  builtinTypeOf,
  type Claim,
  createRuns,
  type EventDefinition,
  encodeToken,
  explain,
  type Found,
  forEachConcurrently,
  gpuReleaseRequested,
  gpuRepairDue,
  gpuRepairRequested,
  gpusKey,
  isEndedByPerson,
  isGpuRepair,
  type LedgerEntry,
  type MachineGpus,
  outcomeOfRun,
  type RunStatus,
  type RunSummary,
  type RuntimeContext,
  rebootLabelled,
  type Stop,
  stableId,
  startPolling,
  whileLeading,
} from "#events";
import type { Ports } from "../define.ts";
import { trustNow } from "../fleet/restrictions.ts";
import { faultsText, repairsGpus, setAside } from "../rules/gpu-repair.ts";
import { seriousFaults } from "../rules/gpu-storms.ts";
import { isClusterOnly } from "../rules/precedence.ts";
import { type RebootRequest, requestKey } from "./repairs.ts";

type Watching = Pick<Ports, "inventory" | "cluster" | "gpus" | "gpuRepairs" | "policy">;

/** A run that a machine needs. */
interface Need {
  readonly event: EventDefinition;
  readonly data: { readonly machine: string; readonly reason?: string };
  /** When its cause began. Runs that began earlier were about something else. */
  readonly since: number;
  /** Its cause is an open fault. */
  readonly isFault?: true;
  /** A restart has fulfilled the request, so its run only removes the label. */
  readonly isFulfilled?: boolean;
  /** When Lightsout first saw the machine's present boot. */
  readonly bootAt?: number | undefined;
}

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;

/**
 * Starts the runs that GPUs need: a repair for a serious fault, for a label that is missing or left over, and a reboot for a request of
 * NVSentinel. It decides by the fleet picture and not by events, so a repair that another run has interrupted begins again. Nothing is
 * started unless `gpuFaults` or `nvsentinel` asks for it.
 */
export function watchGpuRepairs(runtime: RuntimeContext, ports: Watching, everyMs = 5000): Stop | undefined {
  if (!repairsGpus(ports)) return undefined;
  const { clock, log } = runtime;
  const round = createRound(runtime, ports);
  let trouble: string | undefined;
  const poll = async (signal: AbortSignal) => {
    const now = await round(signal).then(() => undefined, explain);
    if (now !== undefined && now !== trouble) log.note("warn", `cannot tell which GPUs need a repair: ${now}`);
    trouble = now;
  };
  return whileLeading(runtime, () => startPolling(clock, poll, () => everyMs), everyMs);
}

function createRound(runtime: RuntimeContext, ports: Watching) {
  const { clock, picture } = runtime;
  const clusterOnly = runtime.specs.filter(isClusterOnly).map(({ id }) => id);
  /** A need that lasts is judged once a minute, because that asks the store and the cluster. */
  const judged = new Map<string, { readonly about: string; readonly at: number }>();
  return async (signal: AbortSignal): Promise<void> => {
    const [seen, ledger, claims, runs] = await Promise.all([
      picture.records("seen"),
      picture.records<LedgerEntry>("ledger"),
      picture.records<Claim>("claims"),
      picture.records<RunSummary>("runs"),
    ]);
    /** A repair that queued behind another run would start from stale facts. */
    const isBusy = (holder: Claim | undefined) =>
      holder && !clusterOnly.includes(holder.function) && runs.get(holder.run)?.value.guard !== "quiet";
    const look = async (node: NodeView) => {
      const { machine } = node;
      if (machine === undefined || node.bootID === "") return;
      const key = encodeToken(machine);
      const [entry, record] = [ledger.get(key)?.value, seen.get(gpusKey(machine))?.value as MachineGpus | undefined];
      const stored = seen.get(requestKey(machine))?.value as RebootRequest | undefined;
      const known = { entry, record, request: await trackRequest(machine, node, stored, clock.now(), ports) };
      // The request of a lost machine is noted all the same, so that its recovery fulfils it.
      const need = node.ready === "unknown" ? undefined : needOf(machine, node, known, ports);
      if (!need || entry?.want === "off" || entry?.quarantine || isBusy(claims.get(key)?.value)) return void judged.delete(machine);
      const [about, before] = [`${need.event.type} ${need.since}`, judged.get(machine)];
      if (before?.about === about && clock.mono() - before.at < minuteMs) return;
      // The picture may still show the labels from before the last run.
      const live = await ports.cluster.node(machine, signal);
      const confirmed = live && needOf(machine, live, known, ports);
      if (confirmed) await begin(confirmed, runtime, ports);
      judged.set(machine, { about, at: clock.mono() });
    };
    const { nodes = [], reachable } = ports.cluster.seen() ?? {};
    if (reachable) await forEachConcurrently(nodes, 16, look, signal);
  };
}

/** Records the boot in which NVSentinel's label asked for a reboot, and deletes the record when the label is gone. */
async function trackRequest(machine: string, node: NodeView, stored: RebootRequest | undefined, now: number, ports: Watching) {
  const { rebootLabel: label } = ports.policy;
  if (label === undefined) return undefined;
  if ((node.labels[label] === undefined) === (stored === undefined)) return stored;
  const live = await ports.cluster.node(machine);
  if (live?.labels[label] === undefined) return void (await ports.gpuRepairs.endRequest(machine));
  // NVSentinel asks when its own drain is over. By then a repair may have restarted the machine for the same fault.
  const repaired = seriousFaults(await ports.gpus.of(machine)).find(({ repairs }) => repairs.length > 0);
  return await ports.gpuRepairs.request(machine, { bootId: repaired?.bootId ?? live.bootID, at: now });
}

function needOf(
  machine: string,
  node: NodeView,
  known: { record: MachineGpus | undefined; entry: LedgerEntry | undefined; request: RebootRequest | undefined },
  { inventory }: Watching,
): Need | undefined {
  const { entry, record, request } = known;
  const isFulfilled = request?.bootId !== node.bootID;
  const reboot = request && { event: rebootLabelled as EventDefinition, data: { machine }, since: request.at, isFulfilled };
  if (!inventory.machine(machine).gpuFaults) return reboot;
  const repair = (reason: string, since: number) => ({ event: gpuRepairDue as EventDefinition, data: { machine, reason }, since });
  const [aside] = setAside(record);
  if (aside?.lemon && !keepsGpuPodsOff(node)) return repair(`its Node has lost the label ${noGpuPods}`, aside.lemon.at);
  // A GPU that is set aside gets no further restart. So a run starts only to remove the label of a request that is already fulfilled.
  if (aside) return isFulfilled ? reboot : undefined;
  const faults = seriousFaults(record);
  const isMarked = keepsGpuPodsOffForUs(node) || entry?.left?.obligations.some(({ kind }) => kind === "no-gpu-pods");
  const since = Math.max(...faults.map(({ openedAt }) => openedAt));
  if (faults.length > 0) return { ...repair(faultsText(faults), since), isFault: true, bootAt: record?.boot?.at };
  if (!isMarked) return reboot;
  return repair("its GPUs have no fault any more", Math.max(0, ...(record?.faults ?? []).map(({ ended }) => ended?.at ?? 0)));
}

/** Publishes the event of a need, unless a run works on it, a person has said no, a run has given up, or the last has only just ended. */
async function begin(need: Need, runtime: RuntimeContext, { inventory }: Watching): Promise<void> {
  const { bootAt = 0, data, event, isFault, isFulfilled, since } = need;
  const { bus, clock, settings, site, store } = runtime;
  const { machine } = data;
  const now = clock.now();
  if (await settings.holdOn(inventory.machine(machine), now)) return;
  const runs = await createRuns(store).since(since, machine);
  if (
    runs.some(
      (run) =>
        run.status !== "finished" && (isGpuRepair(builtinTypeOf(run.event)) || builtinTypeOf(run.event) === gpuReleaseRequested.type),
    )
  )
    return;
  const types = event === gpuRepairDue ? [event.type, gpuRepairRequested.type] : [event.type];
  const earlier = runs.filter((run) => types.includes(builtinTypeOf(run.event)));
  const [last] = earlier;
  const outcome = last && outcomeOfRun(last);
  // If the last repair was refused and a person has restarted the machine since, its GPUs are checked at once.
  const isOvertaken = last && outcome?.status === "refused" && Date.parse(last.updatedAt) < bootAt;
  // A person's no was about the reboot. A label that stayed for ever would hide every later request.
  const isDeclined = outcome && isEndedByPerson(outcome) && !isFulfilled;
  if (last && !isOvertaken && (isDeclined || now - Date.parse(last.updatedAt) < restMs(outcome?.status, earlier.length))) return;
  if (isFault && outcome?.code === "unknown-gpu") return;
  if (outcome?.status === "observed" && (await trustNow(machine, settings, inventory, undefined)).set === "observe") return;
  // The id is stable, so workers that reach the same decision publish only one event.
  await bus.publish(event, data, { id: stableId(event.type, machine, since, last?.run ?? ""), source: `lightsout/${site}/gpus` });
}

/** The pause before the next run: none after one that was interrupted or left work to do. Otherwise it doubles each time, up to a day. */
const restMs = (ended: RunStatus | undefined, count: number): number =>
  count <= 3 && (ended === "ok" || ended === "superseded" || ended === "observed") ? 0 : Math.min(5 * minuteMs * 2 ** (count - 1), dayMs);

/** The machines with a GPU that is set aside. */
export async function findSetAside({ cluster, gpus }: Pick<Ports, "cluster" | "gpus">): Promise<Found[]> {
  const aside = (await gpus.all()).filter((record) => setAside(record).length > 0);
  const tainted = new Set(aside.length === 0 ? [] : cluster.seen()?.nodes.flatMap((node) => (keepsAllPodsOff(node) ? node.machine : [])));
  return aside.map((record) => {
    const { machine } = record;
    const cards = setAside(record);
    const names = cards.map(({ address, serial }) => (serial ? `${address} (serial ${serial})` : address)).join(", ");
    const rest = tainted.has(machine) ? "no new pods at all, because deploy/kubernetes/gpu-pods.yaml was not applied" : "no new GPU pods";
    return {
      id: `gpu-aside/${machine}`,
      severity: "normal",
      what: `GPU ${names} of ${machine} is set aside: ${cards[0]?.lemon?.why}`,
      why: `${machine} takes ${rest}. That ends when the card is replaced, or when somebody releases it`,
      machines: [machine],
      hands: "Have the card replaced; the report is for its vendor",
      commands: [`lightsout gpus report ${machine}`, `lightsout gpus release ${machine}`],
      since: new Date(cards[0]?.lemon?.at ?? 0).toISOString(),
    };
  });
}
