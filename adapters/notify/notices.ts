// Messages of a site's functions. They are stored as notifications, so the notifier retries them and reports a service that fails.
import { listed, type Notice, type Notify, oneAtATime, type RuntimeContext, shellWord, stableId } from "#events";
import { createMatters, isWithin, type Notification, newMatter } from "./notification.ts";
import { truncateLines } from "./wording.ts";

/** Begins the id of each such notification. */
export const noticePrefix = "notice-";
/** A delivered notice is kept this long, to limit the rate and to recognise a step that is repeated. */
export const noticeWindowMs = 10 * 60_000;
/** Limits for each function. Chat services throttle a bot as a whole, so a flood would delay urgent messages. */
const maxPerWindow = 30;
const maxStored = 300;

/** Who can get a notice, and who gets one that names nobody. */
export interface NoticeAudience extends Readonly<Record<Notification["severity"], readonly string[]>> {
  readonly reachable: readonly string[];
}

/** A text of any length as the content of a message. */
export function contentOf(whole: string): Pick<Notification, "text" | "lines"> {
  const [text = "", ...lines] = truncateLines(whole.trim().split(/\r?\n/));
  return { text, lines };
}

/** A silent notice without content, which is due at once. */
export const newNotice = (id: string, notice: NonNullable<Notification["notice"]>, now: number): Notification => ({
  ...newMatter(noticePrefix + id, now),
  severity: "news",
  alarm: { count: 1, first: 1, at: now },
  notice,
});

/** Creates the store's side of `step.notify`. A message that cannot be sent is logged, and does not fail a run that may have a machine to finish. */
export function createNotify({ clock, log, store }: Pick<RuntimeContext, "clock" | "log" | "store">, audience: NoticeAudience): Notify {
  const matters = createMatters(store);

  async function put({ function: from, id, severity = "news", text }: Notice, to: readonly string[]): Promise<void> {
    const notice = { ...newNotice(id, { from, to }, clock.now()), severity, ...contentOf(text) };
    await matters.change(notice.id, (stored) => stored, notice);
  }

  async function isOverLimit({ function: from, id }: Notice): Promise<boolean> {
    const stored = (await matters.all()).filter(({ notice }) => notice?.from === from);
    if (stored.some((one) => one.id === noticePrefix + id)) return false;
    return (
      stored.length >= maxStored || stored.filter(({ openedAt }) => isWithin(noticeWindowMs, openedAt, clock.now())).length >= maxPerWindow
    );
  }

  /** Notifies the usual recipients about a function's messages, once while that warning is stored. */
  async function warn({ function: from }: Notice, kind: string, problem: string): Promise<void> {
    const text = `The function ${from} ${problem}`;
    log.note("warn", text);
    if (audience.normal.length > 0) await put({ id: stableId(from, kind), function: from, text, severity: "normal" }, audience.normal);
  }

  async function queue(notice: Notice): Promise<string> {
    const wanted = notice.to ?? [...new Set([...audience.normal, ...audience[notice.severity ?? "news"]])];
    const { known = [], unknown } = Object.groupBy(wanted, (person) => (audience.reachable.includes(person) ? "known" : "unknown"));
    if (unknown)
      await warn(notice, "unknown", `cannot notify ${listed(unknown)}. Add the name with an address to people in lightsout.yaml.`);
    if (known.length === 0) return "not sent: no recipient has an address in people";
    if (await isOverLimit(notice)) {
      await warn(
        notice,
        "limit",
        `sends too many messages, so some are dropped. To stop it: lightsout functions pause ${shellWord(notice.function)}`,
      );
      return `not sent: a function may send ${maxPerWindow} messages in 10 minutes, and have ${maxStored} undelivered`;
    }
    await put(notice, known);
    return `queued for ${listed(known)}`;
  }

  // One at a time, so that runs which start together count each other's messages.
  const inTurn = oneAtATime();
  return (notice) => inTurn(() => queue(notice));
}
