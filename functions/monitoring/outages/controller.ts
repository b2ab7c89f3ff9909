import type { Cluster, NodeView } from "#adapters/cluster/port.ts";
import {
  type Bucket,
  type Controller,
  type ControllerContext,
  decodeToken,
  isSameJson,
  powerRecord,
  type Round,
  type RunSummary,
  type RuntimeContext,
  type Stop,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { readFacts } from "../../shared/fleet/read-facts.ts";
import { healthRecord } from "../../shared/records/diagnosis.ts";
import { coverageKey, coverageRecords, readOutageLog } from "../../shared/records/outages.ts";
import { takesItsPods } from "../../shared/rules/out-for-repair.ts";
import { createRecorder } from "./recorder.ts";
import { createRepairLog } from "./repairs.ts";
import { withNode } from "./rules/machine-log.ts";
import { heartbeatMs, staleMs, withWatched } from "./rules/spans.ts";
import { createSightings, type Sighting } from "./sightings.ts";

const atOnce = 8;
/** Limits the memory for a machine that flaps while the store is down. */
const maxQueued = 100;

/** The state that an instance keeps while it is the leader. */
interface Term {
  readonly since: number;
  /** The machines to record, each with its unrecorded sightings. */
  readonly due: Map<string, Sighting[]>;
  /** The machines with an open outage. */
  readonly open: Set<string>;
  /** The start time of the watch for which `compareAll` has run. */
  comparedWatch?: number;
  confirmedAt?: number;
  /** The open runs of the machines that are not up, as text, at the last round. */
  runs?: ReadonlyMap<string, string>;
}

/** Writes the outage log. A round reads only the machines whose Node, desired power, diagnosis or runs have changed. */
export function outagesController(runtime: RuntimeContext, ports: Ports, cluster: Pick<Cluster, "watch">): Controller {
  const { clock, picture, store } = runtime;
  const { inventory } = ports;
  const record = createRecorder(runtime, ports);
  const repairs = createRepairLog(runtime, ports);
  let term: Term | undefined;
  let wake = (): void => undefined;

  function enqueue(machine: string, sighting?: Sighting): void {
    if (!term || !inventory.has(machine)) return;
    if (sighting?.state === "down") repairs.follow(machine);
    const queue = term.due.get(machine) ?? [];
    if (sighting) queue[Math.min(queue.length, maxQueued)] = sighting;
    term.due.set(machine, queue);
    wake();
  }
  const sightings = createSightings(runtime, (machine, sighting) => (sighting.isFirst ? wake() : enqueue(machine, sighting)));

  function onRecordChange(bucket: Bucket, key: string): void {
    const isReading = bucket === "seen" && (healthRecord.isKey(key) || powerRecord.isKey(key));
    if (!term || !(isReading || bucket === "ledger" || bucket === "claims")) return;
    const machine = decodeToken(key.slice(key.indexOf(".") + 1));
    if (isReading ? term.open.has(machine) : sightings.current(machine).state !== "up") enqueue(machine);
  }

  /** Finds what changed while this instance did not lead, or could not see the cluster. */
  async function compareAll(): Promise<void> {
    const { machines, outages } = await readOutageLog(runtime);
    for (const { machine, number } of outages) if (machines.get(machine)?.next === number) enqueue(machine);
    for (const { name, pool } of inventory.machines()) {
      const log = machines.get(name);
      const { at, node, state } = sightings.current(name);
      const isCurrent = state === "up" && log?.pool === pool && !log.off && !log.removedAt && isSameJson(log, withNode(log, node, at));
      if (!isCurrent) enqueue(name);
      if (log?.repair || !takesItsPods(sightings.nodeOf(name))) repairs.follow(name);
    }
  }

  /** Finds the machines that are not up, and whose runs have started, ended or begun to wait. */
  async function compareRuns(current: Term): Promise<void> {
    const runs = new Map<string, string>();
    for (const { value } of (await picture.records<Partial<RunSummary>>("runs")).values()) {
      const { guard, key, run, status, step } = value;
      if (key !== undefined && sightings.current(key).state !== "up") runs.set(key, [runs.get(key), run, status, guard, step].join());
    }
    for (const machine of [...runs.keys(), ...(current.runs?.keys() ?? [])])
      if (runs.get(machine) !== current.runs?.get(machine)) enqueue(machine);
    current.runs = runs;
  }

  async function recordDue({ due, open }: Term, { each }: Round): Promise<void> {
    const machines = [...due.keys()];
    const nodes = new Map<string, NodeView>();
    const factsOf = await readFacts({ runtime, ports }, { nodes });
    await each(machines, atOnce, async (machine) => {
      const queue = due.get(machine) ?? [];
      const current = sightings.current(machine);
      due.delete(machine);
      if (queue.length === 0 || (current.node && queue.at(-1) !== current)) queue.push(current);
      const node = sightings.nodeOf(machine);
      if (node) nodes.set(machine, node);
      try {
        for (const sighting of [...queue]) {
          if (await record(sighting, factsOf(inventory.machine(machine)))) open.add(machine);
          else open.delete(machine);
          queue.shift();
        }
      } finally {
        if (queue.length > 0) due.set(machine, [...queue, ...(due.get(machine) ?? [])].slice(0, maxQueued));
      }
    });
  }

  /** Records that the cluster was watched until now. A long pause, for example while the process was suspended, leaves a gap. */
  async function confirm(current: Term): Promise<void> {
    const watchedSince = sightings.watchedSince();
    if (watchedSince === undefined) return;
    const now = clock.now();
    const last = Math.max(watchedSince, current.since, current.confirmedAt ?? 0);
    const from = now - last > staleMs ? now : Math.min(last, now);
    await coverageRecords(store).change(coverageKey, (known) => withWatched(known, [from, now]));
    current.confirmedAt = now;
  }

  return {
    name: "outages",
    task: "record outages",
    runsOn: "leader",
    everyMs: heartbeatMs,
    minPauseMs: () => 5000,
    async watch(context: ControllerContext): Promise<Stop> {
      wake = context.wake;
      return await cluster.watch((seen) => {
        sightings.see(seen);
        if (term && repairs.see(seen)) wake();
      });
    },
    lead(): () => void {
      term = { since: clock.now(), due: new Map(), open: new Set() };
      const unsubscribe = picture.onChange(onRecordChange);
      return () => {
        term = undefined;
        unsubscribe();
      };
    },
    async reconcile(round: Round): Promise<void> {
      const current = term;
      const watch = sightings.watchedSince();
      if (!current || watch === undefined) return;
      await confirm(current);
      if (current.comparedWatch !== watch) await compareAll();
      current.comparedWatch = watch;
      await compareRuns(current);
      if (current.due.size > 0) await recordDue(current, round);
      await repairs.record(round);
    },
  };
}
