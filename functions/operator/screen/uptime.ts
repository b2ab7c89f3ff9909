import type { MachineDetails, Series } from "#adapters/operator/port.ts";
import {
  type ActVerb,
  type Entry,
  nodeLost,
  nodeReady,
  nodeSick,
  outcomeOf,
  powerChanged,
  powerRecord,
  type RuntimeContext,
  type StoredEvent,
  switchesOff,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { readBoots } from "../../shared/fleet/boots.ts";
import { noticedMs } from "../../shared/fleet/status.ts";
import { sawReady } from "../../shared/rules/journals.ts";
import { everyMs, samplesOf } from "./history.ts";

type Span = readonly [from: number, to: number];

const maxPoints = 200;

/**
 * When a machine was on and Ready. Kubernetes never notices a restart that is shorter than `node-monitor-grace-period`: the Node stays
 * Ready, and no event says that it is back. So a machine counts as Ready while Kubernetes says so, except while it is known to be off or
 * restarting.
 */
export async function machineHistory(
  name: string,
  journals: readonly (readonly Entry[])[],
  runtime: Pick<RuntimeContext, "bus" | "clock" | "picture">,
  { cluster }: Pick<Ports, "cluster">,
): Promise<Omit<MachineDetails, "gpus" | "runs">> {
  const { bus, clock, picture } = runtime;
  const [switched, lost, sick, back, samples, boots] = await Promise.all([
    bus.since(powerChanged, name, 0),
    bus.since(nodeLost, name, 0),
    bus.since(nodeSick, name, 0),
    bus.since(nodeReady, name, 0),
    samplesOf(name, runtime),
    picture.read().then((memory) => readBoots(memory, name)),
  ]);
  const power = await powerRecord.inPicture(picture, name);
  const powered = withSamples(samples?.powered, [
    ...switched.map((one) => [timeOf(one), Number(one.event.data.state === "on")] as const),
    ...journals.flatMap(switchesIn),
    ...point(power?.since, power?.state === "on"),
    ...point(power?.silent?.since, null),
  ]);
  const returns = [
    ...back.map(timeOf),
    ...boots.map(({ at }) => at),
    ...journals.flatMap((journal) => journal.filter(sawReady).map(({ at }) => at)),
  ].toSorted((a, b) => a - b);
  const off = powered.flatMap(([at, value], index): Span[] => (value === 0 ? [[at, powered[index + 1]?.[0] ?? Infinity]] : []));
  const earlier = withSamples(samples?.ready, [
    ...off.flatMap(([from, to]): Series => (to - from > noticedMs ? [[from, 0]] : [])),
    ...lost.flatMap(({ event }) => point(event.data.openedAt, false)),
    ...sick.map((one) => [timeOf(one), 0] as const),
    ...returns.map((at) => [at, 1] as const),
  ]);
  const seen = cluster.seen();
  const node = seen?.reachable ? seen.nodes.find(({ machine }) => machine === name) : undefined;
  const since = node?.readySince ? Date.parse(node.readySince) : clock.now();
  const reported: Series = node ? [...earlier.filter(([at]) => at < since), [since, Number(node.ready === "true")]] : earlier;
  const booting = boots.flatMap(({ at, tookMs }): Span[] => (tookMs ? [[at - tookMs, at]] : []));
  const down = [...off, ...booting, ...journals.flatMap((journal) => restartsIn(journal, returns))];
  return {
    powered,
    ready: cluster.absent ? [] : except(reported, down),
    watts: samples?.watts ?? [],
    boots: boots.map(({ at, cold, run, tookMs }) => ({ at, cold, run, tookMs })).toReversed(),
  };
}

/** Lightsout's own events have no `time`, so the time at which they were received is used. */
const timeOf = ({ event, received }: StoredEvent): number => (event.time ? Date.parse(event.time) : received);

const point = (at: string | undefined, yes: boolean | null): Series => (at ? [[Date.parse(at), yes === null ? null : Number(yes)]] : []);

const changesOf = (points: Series): Series =>
  points
    .toSorted(([a], [b]) => a - b)
    .filter(([, value], index, all) => value !== (all[index - 1]?.[1] ?? null))
    .slice(-maxPoints);

/**
 * Merges samples with exact times. A sample shows a change up to five minutes late, and its value then applies for another five minutes. So
 * a sample is dropped if an exact time is known shortly before it.
 */
const withSamples = (samples: Series = [], exact: Series): Series =>
  changesOf([...samples.filter(([at, value]) => value === null || !exact.some(([time]) => time <= at && at - time < everyMs)), ...exact]);

/** Returns the series with its value set to 0 during these spans. */
const except = (series: Series, spans: readonly Span[]): Series =>
  changesOf(
    [...series.map(([at]) => at), ...spans.flat().filter(Number.isFinite)].map((at) => [
      at,
      spans.some(([from, to]) => from <= at && at < to) ? 0 : (series.findLast(([time]) => time <= at)?.[1] ?? null),
    ]),
  );

/** The actions that took effect, each with the times at which it was sent and confirmed. */
const actsIn = (journal: readonly Entry[]) =>
  journal.flatMap((entry) => {
    const outcome = entry.is === "intent" ? outcomeOf(journal, entry) : undefined;
    return entry.is === "intent" && outcome?.result === "done" ? { verb: entry.verb, sent: entry.at, done: outcome.at } : [];
  });

/**
 * When a run powered the machine on and off. A machine may stay off when its outlets are turned on, so that action counts as a start only
 * if the run saw the Node Ready and sent no `power-on`.
 */
function switchesIn(journal: readonly Entry[]): Series {
  const acts = actsIn(journal);
  const starting: ActVerb = acts.some(({ verb }) => verb === "power-on") || !journal.some(sawReady) ? "power-on" : "mains-on";
  return acts.flatMap(({ done, verb }): Series => (verb === starting || switchesOff(verb) ? [[done, Number(verb === starting)]] : []));
}

const restarting: readonly ActVerb[] = ["power-on", "os-reboot", "os-reset", "reset", "rollback"];

/** The spans from each action that stops or starts the machine until the machine is back or the run has ended. */
function restartsIn(journal: readonly Entry[], returns: readonly number[]): Span[] {
  const end = journal.find(({ is }) => is === "finished")?.at ?? Infinity;
  return actsIn(journal)
    .filter(({ verb }) => switchesOff(verb) || restarting.includes(verb))
    .map(({ sent }) => [sent, Math.min(end, returns.find((at) => at > sent) ?? Infinity)]);
}
