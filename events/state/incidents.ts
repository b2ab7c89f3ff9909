import { controlPlaneLost } from "../catalogue/cluster.ts";
import { stableId } from "../catalogue/define-event.ts";
import { nodeLost, recoveryRequested } from "../catalogue/node.ts";
import type { RunStatus } from "../runs/journal.ts";
import { createRecords } from "../store/records.ts";
import { type EventStore, encodeToken } from "../store/store.ts";
import { minuteMs } from "../util/duration.ts";
import { isSameJson } from "../util/json.ts";
import { type Dated, elapsedBetween } from "../util/uptime.ts";
import type { ManualFence } from "./manual-fence.ts";

/** A lost machine, from the time when it leaves Ready until its return is proven. */
export interface Incident {
  readonly machine: string;
  readonly id: string;
  readonly state: "open" | "closed";
  readonly reason: string;
  /** Wall clock milliseconds. */
  readonly openedAt: number;
  /** The event position at that time, which orders it even if a clock is wrong. Versions before 0.8.0 did not store it. */
  readonly openedPosition?: number;
  readonly closedAt?: number;
  /** Its last sign of life, or the end of the time in which none could be expected or seen. On the same clock as `openedAt`. */
  readonly silentSince?: number;
  /** Its Node had announced a shutdown. */
  readonly announced?: true;
  /** Set if it was proven off while its Node still said Ready. That Ready is stale as long as the lease has this value. */
  readonly lastLease?: string;
  /** The number of the current round. Each round has one event, and the same round never starts two runs. */
  readonly round: number;
  readonly bootID?: string;
  /** Set if nobody observed how the machine was lost: the reason to ask a person before anything is done. */
  readonly doubt?: string;
  /** Why the last recovery did not succeed. */
  readonly last?: { readonly run: string; readonly why: string; readonly status?: RunStatus };
  /**
   * Set if a person has ended the recovery. No other recovery starts until a person wants the machine back. A closed incident has it if the
   * recovery was ended before anybody saw that the machine was lost.
   */
  readonly ended?: { readonly why: string; readonly at: number };
  /**
   * The event position when the incident was opened or a person last wanted the machine back. Recoveries that ended earlier do not count.
   */
  readonly position?: number;
  /** What ran on the machine when it was lost, as `namespace/Kind/name` (no DaemonSets). */
  readonly workloads?: readonly string[];
  /** One of those workloads has a PersistentVolumeClaim. */
  readonly hasClaims?: true;
  /** The workloads that could have crashed the machine. If two lost machines have the same suspect, that is suspicious. */
  readonly suspects?: readonly string[];
  /** The workloads with a pod that had arrived only minutes before. Absent if the age of the pods is unknown. */
  readonly newcomers?: readonly string[];
  /** Set while its recovery cannot cut the power, and depends on an operator. */
  readonly manualFence?: ManualFence;
  /** The recovery that has asked an operator to unplug the machine, until its fence is over. */
  readonly fenceRequest?: string;
  /** A person has requested the recovery, so a mass failure does not block a manual fence. */
  readonly isRequested?: true;
}

/** The incident during which a person has attested, and when. */
export interface FenceAnswer extends Dated {
  readonly incident: string;
  /** Empty, except in an answer from 0.8.0, which counts only while the incident has this `fenceRequest`. */
  readonly run: string;
  /** The fence is over, and the operator was told that the machine may be plugged in. */
  readonly isUsed?: true;
}

/** After this time, somebody may have plugged the machine in again. */
const confirmsForMs = 10 * minuteMs;

/** Whether an answer allows the fence of this incident now. */
export function confirmsFence(answer: FenceAnswer, incident: Incident | undefined, now: Dated): boolean {
  const isOver = answer.isUsed || (answer.run !== "" && answer.run !== incident?.fenceRequest);
  return incident?.state === "open" && incident.id === answer.incident && !isOver && Math.abs(elapsedBetween(answer, now)) < confirmsForMs;
}

export const withoutManualFence = ({ fenceRequest: _request, manualFence: _fence, ...rest }: Incident): Incident => rest;

/** Changes an incident, if it is open. */
export async function changeIncident({ kv }: Pick<EventStore, "kv">, machine: string, change: (open: Incident) => Incident): Promise<void> {
  await createRecords<Incident>(kv, "incidents").change(encodeToken(machine), (before) => {
    const next = before?.state === "open" ? change(before) : before;
    return isSameJson(next, before) ? undefined : next;
  });
}

/** The incident with another manual fence. A request is remembered until its fence is over, because the answer may be on the way. */
export function withManualFence(incident: Incident, manualFence: ManualFence | undefined): Incident {
  const asking = incident.fenceRequest ?? (manualFence?.stage === "unplug" ? manualFence.run : undefined);
  const fenceRequest = manualFence?.stage === "plug-in" ? undefined : asking;
  return { ...withoutManualFence(incident), ...(manualFence && { manualFence }), ...(fenceRequest !== undefined && { fenceRequest }) };
}

export interface Incidents {
  of(machine: string): Promise<Incident | undefined>;
  all(): Promise<Incident[]>;
  /**
   * Opens an incident unless one is open. Returns the open one. If a person has ended a recovery of the machine since it was last healthy,
   * that counts for this incident.
   */
  open(
    machine: string,
    reason: string,
    now: number,
    seen?: Pick<
      Incident,
      "bootID" | "doubt" | "workloads" | "suspects" | "newcomers" | "silentSince" | "announced" | "lastLease" | "hasClaims"
    > & {
      readonly healthyAt?: number;
    },
  ): Promise<Incident>;
  /** Moves an open incident to its next round. Returns `undefined` if no incident is open, or if it is no longer in the round `from`. */
  nextRound(machine: string, from?: number): Promise<Incident | undefined>;
  close(machine: string, now: number): Promise<void>;
  /** Records why a recovery did not succeed. `position` is the event position when that recovery ended. */
  note(machine: string, last: NonNullable<Incident["last"]>, position: number): Promise<void>;
  /**
   * Records that a person ended a recovery at event position `position`. Does nothing if the machine was lost, or wanted back, after that.
   */
  end(machine: string, why: string, { at, position }: { readonly at: number; readonly position: number }): Promise<void>;
  /**
   * Records that a person wants the machine back, so recovery may start again. With `asOf`, does nothing if the recovery was ended after
   * that time, because the person could not know about it.
   */
  resume(machine: string, asOf?: number): Promise<void>;
  /** Makes the recovery of every open incident ask a person first, with this reason. */
  doubtAll(doubt: string): Promise<void>;
}

/** Whether runs of this event type recover a lost machine, either automatically or on a person's order. */
export const isRecovery = (type: string): boolean =>
  type === nodeLost.type || type === recoveryRequested.type || type === controlPlaneLost.type;

/** The id of an incident's event in one round. */
export const incidentEventId = (incident: Incident): string => stableId("incident", incident.machine, incident.id, incident.round);

export function createIncidents(store: EventStore): Incidents {
  const records = createRecords<Incident>(store.kv, "incidents");
  const position = () => store.log.position("events");
  return {
    of: async (machine) => (await records.get(encodeToken(machine)))?.value,
    all: async () => (await records.all()).map((record) => record.value),
    async open(machine, reason, now, { healthyAt = now, ...seen } = {}) {
      const openedPosition = await position();
      const fresh: Incident = {
        machine,
        id: stableId(machine, now, reason),
        state: "open",
        reason,
        openedAt: now,
        openedPosition,
        position: openedPosition,
        round: 1,
        ...seen,
      };
      const opened = await records.change(encodeToken(machine), (before) => {
        if (before?.state === "open") return undefined;
        const { ended } = before ?? {};
        return ended && ended.at > healthyAt ? { ...fresh, ended } : fresh;
      });
      return opened ?? fresh;
    },
    async nextRound(machine, from) {
      let moved = false;
      const after = await records.change(encodeToken(machine), (now) => {
        moved = now?.state === "open" && (from === undefined || now.round === from);
        return moved && now ? { ...now, round: now.round + 1 } : undefined;
      });
      return moved ? after : undefined;
    },
    async close(machine, now) {
      await records.change(encodeToken(machine), (before) => {
        if (!before || (before.state === "closed" && !before.ended)) return undefined;
        const { ended: _, ...rest } = before;
        return { ...withoutManualFence(rest), state: "closed", closedAt: now };
      });
    },
    async note(machine, last, position) {
      await records.change(encodeToken(machine), (before) => {
        if (before?.state !== "open" || position <= (before.position ?? 0) || before.last?.run === last.run) return undefined;
        return { ...before, last };
      });
    },
    async end(machine, why, { at, position }) {
      await records.change(encodeToken(machine), (before) => {
        const ended = { why, at };
        if (before?.state === "open") return before.ended || position <= (before.position ?? 0) ? undefined : { ...before, ended };
        if (at <= (before?.closedAt ?? 0)) return undefined;
        const unseen = {
          machine,
          id: stableId(machine, at, why),
          state: "closed",
          reason: why,
          openedAt: at,
          closedAt: at,
          round: 0,
        } as const;
        return { ...(before ?? unseen), ended };
      });
    },
    async doubtAll(doubt) {
      for (const { key, value } of await records.all())
        if (value.state === "open") await records.change(key, (now) => now && { ...now, doubt });
    },
    async resume(machine, asOf = Number.POSITIVE_INFINITY) {
      const now = await position();
      await records.change(encodeToken(machine), (before) => {
        if (!before || (before.state === "closed" && !before.ended) || (before.ended?.at ?? 0) > asOf) return undefined;
        const { ended: _, ...rest } = before;
        return { ...rest, position: now };
      });
    },
  };
}
