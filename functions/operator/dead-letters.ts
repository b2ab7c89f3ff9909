import type { DeadLetter, OperatorApi } from "#adapters/operator/port.ts";
import { dayMs, explain, isObject, LightsoutError, type LogRecord, type RuntimeContext, type RuntimeLog, readNewest } from "#events";

interface StoredDeadLetter {
  readonly reason: string;
  readonly function?: string;
  readonly run?: string;
  readonly event: {
    readonly type?: string;
    readonly id?: string;
    readonly lsowner?: string;
    readonly lsmasked?: true;
    readonly data?: unknown;
  };
}

/** Reads the dead letters: events that could not be used or whose run failed, with the reason. */
export function createDeadLetters({
  secrets,
  store: { log },
}: Pick<RuntimeContext, "secrets" | "store">): Pick<OperatorApi, "dead" | "deadEvent"> {
  const shown = (record: LogRecord): DeadLetter => {
    const damaged: StoredDeadLetter = { reason: "this dead letter is damaged", event: {} };
    const { reason, function: functionId, run, event } = isObject(record.data) ? (record.data as unknown as StoredDeadLetter) : damaged;
    return {
      seq: record.seq,
      at: new Date(record.time).toISOString(),
      reason,
      ...(functionId === undefined ? {} : { function: functionId }),
      ...(run === undefined ? {} : { run }),
      event,
    };
  };
  return {
    async dead(page) {
      const { older, records } = await readNewest(log, "dead", page);
      return { dead: records.map(shown), older };
    },
    async deadEvent(seq) {
      const [record] = await log.read("dead", ">", { after: seq - 1, limit: 1 });
      if (record?.seq !== seq)
        throw new LightsoutError("LO_DEAD_UNKNOWN", `there is no dead letter ${seq}`, { hint: "lightsout dead list" });
      const { event } = record.data as unknown as StoredDeadLetter;
      if (typeof event?.type !== "string") {
        throw new LightsoutError("LO_DEAD_UNUSABLE", `dead letter ${seq} holds no event envelope: it cannot be replayed`);
      }
      const meant = event.lsowner === "lightsout" ? { isByName: false } : {};
      const data = event.lsmasked ? secrets.unseal(event.data) : event.data;
      return { type: event.type, data, ...meant, ...(event.id === undefined ? {} : { cause: event.id }) };
    },
  };
}

const maxRefusedPerDay = 100;

/**
 * Stores refused events as dead letters, and logs them. Anybody can send such events, so the subject and reason are truncated, and a
 * Lightsout instance stores no more than 100 a day.
 */
export function keepRefused({ clock, secrets, store }: Pick<RuntimeContext, "clock" | "secrets" | "store">, log: Pick<RuntimeLog, "note">) {
  let since = Number.NEGATIVE_INFINITY;
  let refused = 0;
  return (subject: string, why: string, body: string): void => {
    if (clock.mono() - since >= dayMs) {
      since = clock.mono();
      refused = 0;
    }
    refused += 1;
    if (refused > maxRefusedPerDay) {
      if (refused > maxRefusedPerDay + 1) return;
      const until = new Date(clock.now() + since + dayMs - clock.mono()).toISOString();
      log.note(
        "warn",
        `${maxRefusedPerDay} messages were refused within a day: further refused messages are neither kept nor logged until ${until}`,
      );
      return;
    }
    const about = secrets.mask(subject).slice(0, 256);
    const reason = secrets.mask(why).slice(0, 1024);
    log.note("warn", `${about}: refused: ${reason}`);
    store.log
      .append("dead", "door", { reason, event: { subject: about, body: secrets.mask(body) } })
      .catch((error: unknown) => log.note("error", `a refused event could not be stored: ${explain(error)}`));
  };
}
