import { type AttentionEntry, createRecords, type EventStore, isSameJson, type Suggestion } from "#events";
import type { Question } from "../operator/port.ts";

/** What one message is about: entries of the attention list that belong together, from the first of them until all have ended. */
export interface Notification {
  readonly id: string;
  readonly openedAt: number;
  /** `open`: it needs a person. `working`: it needs nobody now, and its end is not known yet. */
  readonly state: "open" | "working" | "over";
  readonly stateSince: number;
  readonly severity: AttentionEntry["severity"];
  readonly text: string;
  readonly lines: readonly string[];
  /** The manual step and the commands among `lines`. */
  readonly advice?: readonly Suggestion[] | undefined;
  /** The command that explains the first problem of the message. */
  readonly help?: string | undefined;
  /** Who has answered what, oldest first. */
  readonly notes: readonly string[];
  /** Later entries join the matter if they share one of these: an entry's id, a machine, a rollout or a place. */
  readonly keys: readonly string[];
  readonly machines: readonly string[];
  /** Those that its message names now, and those that a person has left alone. Absent in the records of earlier releases. */
  readonly shown?: readonly string[];
  /** The runs that have waited for a person. */
  readonly runs: readonly string[];
  /** The open questions. */
  readonly asked: readonly AskedQuestion[];
  /** The problems that people know of, each with the time when it went away; `null` while it lasts. Any other may start a new alarm. */
  readonly known: Readonly<Record<string, number | null>>;
  /** It began soon after another matter with the same entry had ended, so its problem is likely to return. */
  readonly recurs?: boolean;
  readonly alarm: Alarm;
  readonly offers: readonly Offer[];
  /** By `Recipient.name`. */
  readonly sent: Readonly<Record<string, Sent>>;
  /** Only in a function's message and in the report of a recovery, which belong to no attention entry. */
  readonly notice?: {
    readonly from: string;
    readonly to: readonly string[];
    /** For the reply to a command: the service that the command came from, and the run whose end the reply waits for. */
    readonly chat?: string;
    readonly run?: string;
    /** It is a draft while it is `working`, and is sent when it is `over`. */
    readonly isRecovery?: true;
  };
  /** Only in the digest: what sleep had saved in total when it was written. */
  readonly savedKWh?: number | undefined;
}

/** An edit makes no sound. So a matter that gets worse starts a new alarm, which replaces its message by a new one. */
export interface Alarm {
  readonly count: number;
  /** The `count` of the first urgent alarm that is still unanswered. The next person's turn is counted from that one. */
  readonly first: number;
  readonly at: number;
  /** A person has responded, so nobody else is woken. */
  readonly answered?: true;
  /** That response was to an earlier alarm, so the person may not have seen this one. */
  readonly isUnseen?: true;
  /** A person is waiting for this message, so it reaches the recipients of the last one at once, also in quiet hours. */
  readonly isAwaited?: true;
}

/** The alarm after a person has responded to it. */
export const answeredAlarm = ({ at, count, first }: Alarm): Alarm => ({ count, first, at, answered: true });

export type AskedQuestion = Pick<Question, "run" | "step" | "nonce" | "digest" | "until">;

/** What a button does. It covers exactly the questions or machines that its message showed. */
export type Action =
  | { readonly does: "approve" | "refuse"; readonly questions: readonly AskedQuestion[] }
  | { readonly does: "hold"; readonly machines: readonly string[] }
  | { readonly does: "freeze" | "acknowledge" | "cold-start" };

/** A button. One that is no longer `shown` may still be on a phone, and works while its questions are open. */
export interface Offer {
  readonly nonce: string;
  readonly action: Action;
  readonly shown: boolean;
  readonly usedBy?: string;
  /** When it replaced a button that approved something else. */
  readonly changedAt?: number;
}

/** A message that was sent, in its last version. */
export interface Sent {
  readonly id: string;
  readonly reference: string;
  /** The `count` of its alarm. */
  readonly alarm: number;
  readonly severity: Notification["severity"];
  /** Since when the recipient's answer is awaited. */
  readonly at: number;
  readonly editedAt: number;
  /** Digests of the whole message, and of the parts whose change cannot wait. */
  readonly whole: string;
  readonly essence: string;
  readonly over: boolean;
  /** The messages of earlier alarms, until they are marked as replaced. */
  readonly replaces: readonly Pick<Sent, "id" | "reference">[];
}

/** Whether `time` is less than `ms` from now. A stored time can be in the future, because clocks are set back. */
export const isWithin = (ms: number, time: number, now: number): boolean => Math.abs(now - time) < ms;

/** A matter without content. */
export const newMatter = (id: string, now: number): Notification => ({
  ...{ id, openedAt: now, state: "open", stateSince: now, severity: "normal", text: "", alarm: { count: 0, first: 0, at: now }, sent: {} },
  ...{ lines: [], notes: [], keys: [], machines: [], runs: [], asked: [], known: {}, offers: [] },
});

export type Matters = ReturnType<typeof createMatters>;

/** The matters in the store. */
export function createMatters({ kv }: EventStore) {
  const records = createRecords<Notification>(kv, "messages");
  return {
    all: async () => (await records.all()).map(({ value }) => value),
    get: async (id: string) => (await records.get(id))?.value,
    /** Writes only if something changes. A matter that is not stored begins as `first`; without that, nothing is written. */
    change: (id: string, change: (now: Notification) => Notification | null, first?: Notification) =>
      records.change(id, (stored) => {
        const now = stored ?? first;
        const next = now && change(now);
        return stored && next && isSameJson(stored, next) ? undefined : next;
      }),
  };
}
