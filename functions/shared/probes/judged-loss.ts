// Gives `judgeLoss` its facts: the Node, the watcher's readings, and the stored signs of a start.
import type { NodeView } from "#adapters/cluster/port.ts";
import { ifAnswered, type Life, type LifeMark } from "#events";
import type { Ports } from "../define/define.ts";
import { findingOfNode, type Grace, judgeLoss, type LossVerdict, waitForBoot } from "../rules/recovery/loss.ts";
import { hindranceOfDiagnosis } from "../rules/recovery/preconditions.ts";
import type { Sightings } from "../rules/recovery/sightings.ts";
import { hasPowerControl, readMissedNode, withAdviceForNode } from "./lost.ts";
import { graceMsOf, type Needs, pauseAfter, readLost, recordLife, type WatcherPorts, watchesOf, watchOf } from "./watcher.ts";

/** How a caller wants a machine judged. */
export interface LossQuestion {
  /** Lightsout saw the machine disappear, so it still counts as lost if somebody deletes its Node. */
  readonly seenToGo?: boolean;
  /** The power is about to be cut, so no earlier reading is reused. */
  readonly isFresh?: boolean;
  /** Nothing is recorded, as for a plan. */
  readonly isReadOnly?: boolean | undefined;
  /** Starts until this time, in milliseconds since the epoch, do not delay the verdict. */
  readonly ignoresStartsUntil?: number | undefined;
  /** Only a cordon depends on the verdict, so a slow BMC is spared a new reading for longer. */
  readonly mayBeOlder?: boolean;
  readonly grace?: Grace | undefined;
  /** If given, a machine that Talos reboots because of its configuration counts as alive. */
  readonly diagnoses?: Ports["diagnoses"];
  readonly signal?: AbortSignal | undefined;
}

/** A reading is reused for this long, or longer if the BMC is slow. */
const reuseMs = 5000;
/** Reading the activity takes up to six requests, so it is reused for this much longer. */
const activityReuseMs = 10_000;
/** An API outage shorter than this is ignored, because it hides less than the pause between two probes does. */
const blindMs = 30_000;

/** The boot signal is read at most once for each reading of the watcher, which spares a slow BMC. */
const searched = new WeakSet<Sightings>();

function needsOf(machine: string, { isFresh, mayBeOlder }: LossQuestion, ports: WatcherPorts): Required<Needs> {
  if (isFresh) return { signs: 0, activity: 0, power: 0 };
  const ms = Math.max(reuseMs, (mayBeOlder ? 2 : 1) * pauseAfter(watchOf(machine, ports)));
  return { signs: ms, activity: ms + activityReuseMs, power: ms };
}

/** Reads and judges a machine that the cluster may have lost. Throws if its Node cannot be read. */
export async function readLoss(machine: string, question: LossQuestion, ports: WatcherPorts): Promise<LossVerdict> {
  const { diagnoses, isReadOnly, seenToGo = false, signal } = question;
  const readNode = async () => {
    const { isOutdated, missed, node } = await readMissedNode(machine, ports, signal);
    return { missed, node, reported: isOutdated ? undefined : findingOfNode(node, seenToGo), at: ports.history.mono() };
  };
  const first = await readNode();
  const seen = first.reported ? watchOf(machine, ports).seen : await readLost(machine, needsOf(machine, question, ports), ports, signal);
  // The machine may have returned while a slow BMC was read.
  const { missed, node, reported } = ports.history.mono() - first.at < reuseMs ? first : await readNode();
  if (reported?.is === "returned") return reported;

  const judge = (life: Life | undefined): Promise<LossVerdict> => judgeSeen(machine, seen, life, { ...question, missed }, ports);
  const found = reported ?? (await judge(undefined));
  const whyAlive = found.is === "alive" ? found.why : hindranceOfDiagnosis(await diagnoses?.of(machine))?.why;
  const signs = whyAlive !== undefined ? "alive" : seen.signs?.some(({ refused }) => refused) ? "refusing" : "none";
  const isRecorded = !isReadOnly && (signs !== "alive" || (await ports.history.loss(machine)) !== undefined);
  const life = isRecorded
    ? await recordLife(machine, { ...(await markOfNode(machine, node, ports)), signs }, ports)
    : await ports.history.life(machine);
  if (whyAlive !== undefined) return reported ?? withAdviceForNode({ is: "alive", why: whyAlive }, machine, node, seen.signs);
  return await judge(isRecorded ? await withStartInSilence(machine, seen, life, ports) : life);
}

/** Reads and judges a control plane while the Kubernetes API is down. The other etcd members are the witnesses of its silence. */
export async function readLossWithoutApi(
  machine: string,
  question: LossQuestion,
  ports: WatcherPorts,
): Promise<{ readonly verdict: LossVerdict; readonly isOff: boolean; readonly seemsOff: boolean }> {
  const { activity, power } = needsOf(machine, question, ports);
  const { signs: _, ...seen } = await readLost(machine, { activity, power }, ports, question.signal);
  const life = question.isReadOnly
    ? await ports.history.life(machine)
    : await withStartInSilence(machine, seen, await recordLife(machine, {}, ports), ports);
  const { seems, state } = typeof seen.last?.bmc === "object" ? seen.last.bmc.status : {};
  const verdict = await judgeSeen(machine, seen, life, question, ports);
  return { verdict, isOff: state === "off", seemsOff: (seems ?? state) === "off" };
}

/** Judges the last reading again, whatever its age: a gate has no time to read a BMC. `undefined` if this instance has no reading. */
export async function judgeLastReading(machine: string, question: LossQuestion, ports: WatcherPorts): Promise<LossVerdict | undefined> {
  const life = await ports.history.life(machine);
  const seen = watchesOf(ports).get(machine)?.seen;
  return seen && (await judgeSeen(machine, seen, life, question, ports));
}

async function judgeSeen(
  machine: string,
  seen: Sightings,
  life: Life | undefined,
  { grace, ignoresStartsUntil, missed = "it is silent" }: LossQuestion & { readonly missed?: string },
  ports: WatcherPorts,
): Promise<LossVerdict> {
  const { history } = ports;
  const terms = { missed, grace, hasPowerControl: hasPowerControl(machine, ports), bootMs: await graceMsOf(machine, ports) };
  const ignoresStarts = ignoresStartsUntil !== undefined && (life?.started?.at ?? 0) <= ignoresStartsUntil;
  return judgeLoss(seen, ignoresStarts ? undefined : life, terms, { ...history.moment(), mono: history.mono() });
}

/** The lease and any API outage, because a machine can return and fail again between two readings, or while the API is down. */
async function markOfNode(machine: string, node: NodeView | undefined, { history }: WatcherPorts): Promise<LifeMark> {
  if (node?.ready !== "unknown") return {};
  const outage = await history.apiOutageDuringLoss(machine);
  // The instance that has reported an outage may be dead, so an outage without an end counts too.
  const isLong = outage !== undefined && (outage.until ?? history.now()) - outage.since >= blindMs;
  return { apiOutage: isLong ? outage.since : 0, ...(node.leaseRenewed !== undefined && { lease: node.leaseRenewed }) };
}

/**
 * Records a start that the silence of a BMC has hidden, if a person was sent to the machine. A BMC that was dark from the beginning has left
 * no reset time to compare, so this uses the date of the reset, and the boot signal from the time when the machine was healthy.
 */
async function withStartInSilence(
  machine: string,
  seen: Sightings,
  life: Life | undefined,
  ports: WatcherPorts,
): Promise<Life | undefined> {
  if (!life?.visit || life.visit.startedAt !== undefined || life.mark.power !== "on" || searched.has(seen)) return life;
  searched.add(seen);
  const { since } = life.visit;
  // A boot signal that moved before the visit, as after a panic, counts again only with a newer sign of a start.
  const hasMovedBefore = life.mark.signalMoved && Object.values(life.streaks ?? {}).every(({ at }) => at < since);
  const hasStarted = Date.parse(seen.lastReset ?? "") > since || (!hasMovedBefore && (await hasNewBootSignal(machine, ports)));
  return hasStarted ? await ports.history.noteLife(machine, {}, life.graceMs, "start") : life;
}

async function hasNewBootSignal(machine: string, { history, power }: WatcherPorts): Promise<boolean> {
  const { baseline, calibration } = await history.evidence.of(machine);
  const kind = calibration?.signal;
  if (!baseline || !kind) return false;
  const value = (await ifAnswered(() => power.of(machine).bootSignals?.({ withLog: kind === "log" })))?.values[kind];
  return value !== undefined && value !== baseline.values[kind];
}

/** Why a machine must not be forced off yet, and until when; `undefined` if no recent start is recorded. Reads only the store. */
export async function whyBooting(machine: string, ports: WatcherPorts): Promise<string | undefined> {
  return waitForBoot(await ports.history.life(machine), await graceMsOf(machine, ports), ports.history.moment())?.why;
}
