import { createRecords } from "../store/records.ts";
import { type EventStore, encodeToken } from "../store/store.ts";
import type { Clock } from "../util/clock.ts";
import { isSameJson } from "../util/json.ts";
import type { Action } from "./command.ts";
import { type Problem, severities } from "./problem.ts";
import type { Suggestion } from "./suggestion.ts";

/** Something that needs a person. The entry stays on the list until its cause is over. */
export interface AttentionEntry {
  /** Names the problem and what it affects, such as `storm/the fleet`. The same cause always has the same id. */
  readonly id: string;
  /** The kind of problem, such as `storm`. Absent in a site's own entries, and in those that an earlier release stored. */
  readonly kind?: string;
  /** `urgent` cannot wait for the morning, `normal` can, `news` need only be read. */
  readonly severity: "urgent" | "normal" | "news";
  /** One sentence that describes the problem. */
  readonly what: string;
  /** What was observed, if that adds anything. */
  readonly why?: string;
  /** The affected machines. A problem that many machines share is one entry. */
  readonly machines: readonly string[];
  /** Set if it is about machines that are down. Such entries come first among equally severe ones. */
  readonly down?: true;
  /** Set if its machines are out for repair, and work on them may be the cause. */
  readonly outForRepair?: true;
  /** The kinds of parts that have failed, such as `drive`, if it is about nothing else. One failing part notifies people once. */
  readonly parts?: readonly string[];
  /** The run that waits for the person's answer. */
  readonly run?: string;
  /** What a person must do at the machine, or elsewhere outside Lightsout, because no command helps before that. One sentence. */
  readonly hands?: string;
  /** The commands with which a person can respond. Without `hands`, the first one is accepted now and helps, if any does. */
  readonly commands: readonly string[];
  /** The `lightsout` commands among `commands`, as data. Absent where `kind` is. */
  readonly actions?: readonly Action[];
  /** `hands` and `commands` as one ordered list of data. Absent in a site's own entries, and in those of an earlier release. */
  readonly advice?: readonly Suggestion[];
  /** The command that shows the troubleshooting entry for its kind, in a terminal or in chat. Absent in a site's own entries. */
  readonly help?: string;
  /** ISO 8601. */
  readonly since: string;
}

/** An entry as passed to `raise`. By default, `since` is the time when the entry was first raised. */
export type NewEntry = Omit<AttentionEntry, "since"> & Partial<Pick<AttentionEntry, "since">> & Pick<Problem, "faults">;

/** The durable list of what needs a person. */
export interface Attention {
  /** Urgent entries first. Among equally severe ones, machines that are down come first, and then the oldest. */
  all(): Promise<AttentionEntry[]>;
  /** Adds an entry, or updates the one with the same id. `since` stays unless a new one is given. An unchanged entry is not written. */
  raise(entry: NewEntry): Promise<void>;
  /** Removes an entry because its cause is over. */
  end(id: string): Promise<void>;
  /** Replaces all entries of one source by these. Entries of other sources are left alone, even if they have the same id. */
  sync(source: string, current: readonly NewEntry[]): Promise<void>;
}

/** An entry as it is stored, with the source that keeps it up to date, if there is one. */
export type StoredEntry = AttentionEntry & Pick<Problem, "faults"> & { readonly source?: string };

export function createAttention(store: EventStore, clock: Clock): Attention {
  const records = createRecords<StoredEntry>(store.kv, "attention");
  const kept = async () => (await records.all()).map(({ value }) => value);
  const raise = (entry: NewEntry & { readonly source?: string }) =>
    records.change(encodeToken(entry.id), (now) => {
      if (entry.source !== undefined && now && now.source !== entry.source) return undefined;
      const next = nextOf(now, entry, clock);
      return now && isSameJson(now, next) ? undefined : next;
    });
  return {
    async all() {
      return (await kept()).map(({ source: _, faults: _faults, ...entry }) => entry).toSorted(byUrgency);
    },
    async raise(entry) {
      await raise(entry);
    },
    async end(id) {
      await records.change(encodeToken(id), () => null);
    },
    async sync(source, current) {
      const before = new Map((await kept()).map((entry) => [entry.id, entry]));
      for (const entry of current) {
        const now = before.get(entry.id);
        const next = { ...entry, source };
        if (!now || !isSameJson(now, nextOf(now, next, clock))) await raise(next);
      }
      const wanted = new Set(current.map(({ id }) => id));
      for (const { id, source: whose } of before.values()) {
        if (whose === source && !wanted.has(id))
          await records.change(encodeToken(id), (now) => (now?.source === source ? null : undefined));
      }
    },
  };
}

const nextOf = (now: StoredEntry | undefined, entry: NewEntry, clock: Clock): StoredEntry => ({
  ...entry,
  since: entry.since ?? now?.since ?? new Date(clock.now()).toISOString(),
});

/** Orders entries by severity, and puts machines that are down first. */
export const byImportance = (one: AttentionEntry, other: AttentionEntry): number =>
  severities.indexOf(one.severity) - severities.indexOf(other.severity) || Number(!one.down) - Number(!other.down);

const byUrgency = (one: AttentionEntry, other: AttentionEntry): number =>
  byImportance(one, other) || Date.parse(one.since) - Date.parse(other.since);
