import type { Diagnosis } from "#adapters/operator/port.ts";
import {
  type ActVerb,
  builtinTypeOf,
  createRuns,
  type EventStore,
  isSickRepair,
  lastAct,
  outcomeOf,
  readJournal,
  switchesOff,
} from "#events";
import { repairRecord } from "../records/repair.ts";
import { type Attempt, attemptsFor, type RepairRecord } from "../rules/repair.ts";

/** What the store keeps for the repairs of unhealthy machines. Each change may be repeated. */
export interface Repairs {
  of(machine: string): Promise<RepairRecord | undefined>;
  /** Notes an attempt, and forgets those for an earlier cause. */
  note(machine: string, cause: string, attempt: Attempt): Promise<void>;
  /** The attempts for this cause. First records any power cycle that another function has done since the cause began. */
  triedFor(machine: string, diagnosis: Pick<Diagnosis, "cause" | "causeSince">): Promise<readonly Attempt[]>;
}

export function createRepairs(store: EventStore): Repairs {
  const of: Repairs["of"] = (machine) => repairRecord.get(store, machine);
  const note: Repairs["note"] = async (machine, cause, attempt) => {
    await repairRecord.change(store, machine, (record) => {
      const attempts = attemptsFor(record, cause);
      const isNoted = attempts.some(({ level, run }) => level === attempt.level && run === attempt.run);
      return isNoted ? undefined : { cause, attempts: [...attempts, attempt] };
    });
  };
  return {
    of,
    note,
    async triedFor(machine, { cause, causeSince }) {
      for (const { at, run, wasOn } of await startsSince(store, machine, Date.parse(causeSince), isSickRepair)) {
        if (wasOn) await note(machine, cause, { level: "power-cycle", run, at, byOther: true });
      }
      return attemptsFor(await of(machine), cause);
    },
  };
}

/** A power-on of a machine by a run. */
interface Start {
  readonly run: string;
  readonly at: number;
  readonly verb: ActVerb;
  /** The same run had powered the machine off before. */
  readonly wasOn: boolean;
}

/** The runs that have powered the machine on since this time, or may have. Leaves out runs whose event type matches `except`. */
export async function startsSince(store: EventStore, machine: string, since: number, except: (type: string) => boolean): Promise<Start[]> {
  const others = (await createRuns(store).since(since, machine)).filter(({ event }) => !except(builtinTypeOf(event)));
  const found = others.map(async ({ run, subject }) => {
    const { entries } = await readJournal(store, subject);
    const act = lastAct(entries, (verb) => verb === "mains-on") ?? lastAct(entries, (verb) => verb === "power-on");
    if (!act) return [];
    // A start with an unknown outcome counts too. If it did not happen, the machine is off until another start.
    const { at, result } = outcomeOf(entries, act) ?? { at: act.at, result: undefined };
    if (result === "already" || at < since) return [];
    return [{ run, at, verb: act.verb, wasOn: lastAct(entries, switchesOff) !== undefined }];
  });
  return (await Promise.all(found)).flat();
}
