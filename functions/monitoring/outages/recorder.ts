import type { OutageCause } from "#adapters/operator/port.ts";
import { isSameJson, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { MachineFacts } from "../../shared/fleet/status.ts";
import { machineLogKey, machineLogs, outageKey, outageRecords } from "../../shared/records/outages.ts";
import type { MachineLog, OutageRecord } from "../../shared/rules/outage.ts";
import { createDescriber } from "./describe.ts";
import { observeDurations } from "./durations.ts";
import { readSleepSaving } from "./energy.ts";
import { maxOutages, offKindOf, withNode, withOffEnded } from "./rules/machine-log.ts";
import { type Sighting, stateOf } from "./sightings.ts";

/** Applies a sighting to the log, and returns whether the machine has an open outage afterwards. Repeating it is safe. */
export type Recorder = (sighting: Sighting, facts: MachineFacts) => Promise<boolean>;

/**
 * One sighting can end several outages: an earlier outage and an unobserved restart. The limit keeps a bug from causing an endless loop.
 */
const maxEnded = 4;

export function createRecorder(runtime: RuntimeContext, ports: Pick<Ports, "cluster">): Recorder {
  const { clock, site, store } = runtime;
  const logs = machineLogs(store);
  const outages = outageRecords(store);
  const describer = createDescriber(runtime, ports);

  /** Does nothing if another instance has moved on to a later outage. */
  async function changeLog(log: MachineLog, change: (log: MachineLog) => MachineLog): Promise<MachineLog> {
    if (isSameJson(change(log), log)) return log;
    return (await logs.change(machineLogKey(log.machine), (now) => (now?.next === log.next ? change(now) : undefined))) ?? log;
  }

  /** A sighting that is older than the record may come from a lagging watch, so it is checked against the Kubernetes API. */
  async function isOutdated({ at, state }: Sighting, recordedAt: number, machine: string): Promise<boolean> {
    return at < recordedAt && stateOf(await ports.cluster.node(machine), site) !== state;
  }

  /** The log of a new machine starts when the machine is first in service, so that its installation does not count as an outage. */
  async function logOf({ at, isFirst, node, state }: Sighting, { entry, machine }: MachineFacts): Promise<MachineLog | undefined> {
    const { name, pool } = machine;
    return await logs.change(machineLogKey(name), (known) => {
      if (known && known.removedAt === undefined) return known.pool === pool ? undefined : { ...known, pool };
      if (state !== "up" && !offKindOf(entry) && !(isFirst && node?.bootID)) return undefined;
      const blank = { machine: name, pool, since: at, next: known?.next ?? 1, lastEnd: at, bootId: "", versions: { os: "", kubelet: "" } };
      return withNode(blank, node, at);
    });
  }

  async function open(log: MachineLog, sighting: Sighting, facts: MachineFacts, cause?: OutageCause): Promise<OutageRecord> {
    const outage = await describer.begin(log, sighting, facts, cause);
    return (await outages.change(outageKey(outage), (known) => (known ? undefined : outage))) ?? outage;
  }

  async function amend(outage: OutageRecord, fields: Partial<OutageRecord>, pool: string): Promise<OutageRecord> {
    let written: OutageRecord | undefined;
    const stored = await outages.change(outageKey(outage), (known) => {
      written = known && known.end === undefined && !isSameJson(known, { ...known, ...fields }) ? { ...known, ...fields } : undefined;
      return written;
    });
    if (written) observeDurations(runtime, pool, written);
    return stored ?? outage;
  }

  /**
   * Advances the log to the next outage number. If an instance dies before this, the next leader finds the ended outage and advances the
   * log.
   */
  async function advance(log: MachineLog, { end = clock.now(), endBootId, machine, number }: OutageRecord): Promise<MachineLog> {
    const oldest = number > maxOutages ? (await outages.get(outageKey({ machine, number: number - maxOutages })))?.value : undefined;
    const since = Math.max(log.since, oldest?.end ?? 0);
    const next = await changeLog(log, (now) => ({ ...now, since, next: number + 1, lastEnd: end, bootId: endBootId ?? now.bootId }));
    if (oldest) await outages.change(outageKey(oldest), () => null);
    return next;
  }

  /** Updates an open outage, or ends it. */
  async function follow(outage: OutageRecord, sighting: Sighting, facts: MachineFacts): Promise<OutageRecord> {
    const { entry, machine } = facts;
    if (sighting.state === "up" && !(await isOutdated(sighting, outage.start, machine.name)))
      return amend(outage, await describer.update(outage, facts, sighting), machine.pool);
    // While `before` is set, the request to power off can still be withdrawn.
    if (!offKindOf(entry) || entry.before) return amend(outage, await describer.update(outage, facts), machine.pool);
    const fields = await describer.update(outage, facts, { state: "down", at: clock.now(), node: undefined });
    const endedBy = entry.emitted || entry.asleep ? ({ kind: "lightsout" } as const) : ({ kind: "person", name: entry.by } as const);
    // Record the current boot as part of this outage. Otherwise it would be counted again, as an unobserved restart.
    const endBootId = sighting.state === "down" ? undefined : sighting.node?.bootID;
    return amend(outage, { ...fields, endBootId, endedBy, isAbandoned: true }, machine.pool);
  }

  /** Ends an off period when the machine is in service again, or should be. */
  async function followOff(log: MachineLog, sighting: Sighting, facts: MachineFacts): Promise<boolean> {
    const kind = offKindOf(facts.entry);
    const isUp = sighting.state === "up";
    if (!isUp && (kind === log.off?.kind || (!kind && facts.run))) return false;
    const at = isUp ? sighting.at : clock.now();
    if (await isOutdated(sighting, isUp ? (log.off?.since ?? at) : at, log.machine)) return false;
    const savedWh = (await readSleepSaving(runtime))(log, at, isUp);
    const off = kind && !isUp ? { since: at, kind } : undefined;
    const next = await changeLog(log, (now) => ({ ...withNode(withOffEnded(now, at, savedWh), sighting.node, at), off }));
    if (isUp || off) return false;
    await open(next, { state: "down", at, node: sighting.node }, facts, "failed-run");
    return true;
  }

  return async function record(sighting, facts, ended: number = 0): Promise<boolean> {
    if (ended > maxEnded) throw new Error(`The outage log of ${facts.machine.name} does not settle: one change ended ${ended} outages`);
    const log = await logOf(sighting, facts);
    if (!log || log.removedAt !== undefined) return false;
    if (log.off) return followOff(log, sighting, facts);
    const { at, node, state } = sighting;
    let outage = (await outages.get(outageKey({ machine: log.machine, number: log.next })))?.value;
    if (!outage && state === "down") {
      if (await isOutdated(sighting, log.lastEnd, log.machine)) return false;
      const kind = offKindOf(facts.entry);
      if (kind) await changeLog(log, (now) => ({ ...now, off: { since: Math.max(at, now.lastEnd), kind } }));
      else outage = await open(log, sighting, facts);
    } else if (!outage && at >= log.lastEnd) {
      const hasRestartedUnseen = log.bootId !== "" && Boolean(node?.bootID) && node?.bootID !== log.bootId;
      if (hasRestartedUnseen) outage = await open(log, { state: "down", at, node: undefined, isFirst: true }, facts);
      else await changeLog(log, (now) => withNode(now, node, at));
    }
    if (!outage) return false;
    if (outage.end === undefined) outage = await follow(outage, sighting, facts);
    if (outage.end === undefined) return true;
    await advance(log, outage);
    return record(sighting, facts, ended + 1);
  };
}
