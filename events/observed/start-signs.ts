// Signs that a lost machine has started again. They can only delay a power cut: without a record, the ordinary grace period applies.
import { isSameJson } from "../util/json.ts";
import { type Dated, elapsedBetween, minJumpMs } from "../util/uptime.ts";
import { longSilenceMs } from "./power.ts";

/** What was read of a lost machine. A value that was not read is absent. */
export interface LifeMark {
  /** The last renewal of its lease. */
  readonly lease?: string;
  /** `silent`: its BMC does not respond, as when it has lost power too. */
  readonly power?: "on" | "off" | "silent";
  readonly lastReset?: string;
  /** When the last long outage of the Kubernetes API began, in milliseconds since the epoch; 0 if there was none. */
  readonly apiOutage?: number;
  /** `alive`: its operating system or its firmware shows activity. `refusing`: it only refuses connections. */
  readonly signs?: "alive" | "refusing" | "none";
  /** Whether its boot signal has moved. */
  readonly signalMoved?: boolean;
  /** The activity that its BMC last reported, if that rules out a power cycle, and `null` otherwise. */
  readonly activity?: { readonly code: "firmware" | "bmc-busy" | "bmc-booting"; readonly why: string } | null;
}

/** The value of a mark that has shown a start. */
export type StartSign = "power" | "bmc" | "last-reset" | "lease" | "api-outage" | "activity";

/** Signs are counted by kind, so that guesses never use up the protection of a real boot. */
type SignKind = "proven" | "guessed" | "activity";

const kinds: Readonly<Record<StartSign, SignKind>> = {
  power: "proven",
  "last-reset": "proven",
  lease: "proven",
  bmc: "guessed",
  "api-outage": "guessed",
  activity: "activity",
};

/** The last sign of one kind, and how many have followed each other closely. */
type Streak = Dated & { readonly sign: StartSign; readonly count: number };
type Streaks = Readonly<Partial<Record<SignKind, Streak>>>;

/** What is known of the last silence of the BMC: it was short and `harmless`, or it hid a `start`. `no-start` is ignored. */
export type GapFinding = "harmless" | "start" | "no-start";

/** What a machine has done since it was lost. */
export interface Life {
  /** The incident or the API outage. Absent while Lightsout has not detected the loss itself. */
  readonly loss?: string;
  readonly mark: LifeMark;
  /** The last sign of a start. */
  readonly started?: Dated & { readonly sign: StartSign };
  /** How many starts have followed each other closely. */
  readonly starts: number;
  /** Absent in the records of 0.7.0, which has only `started` and `starts`. */
  readonly streaks?: Streaks;
  /** Set while the machine shows signs of life. */
  readonly aliveSince?: Dated;
  /** Set while its BMC is silent. */
  readonly silentSince?: Dated;
  /** The BMC was silent for long enough for somebody to begin a repair. `hasStarted` covers that silence and the time after it. */
  readonly longSilence?: { readonly since: number; readonly hasStarted?: boolean };
  /**
   * A notification has sent a person to the machine. `since` is that time, or the beginning of the BMC's silence then. `startedAt` is when
   * the last start since then was proven.
   */
  readonly visit?: { readonly since: number; readonly startedAt?: number };
  /** The machine's grace period at the last change, for a writer that does not know it. */
  readonly graceMs: number;
}

export type LifeReading = Pick<Life, "graceMs" | "mark"> & { readonly loss: string | undefined; readonly gap?: GapFinding | undefined };

/** The start that shows a boot loop, or a BMC that lies. Another grace period would not end either. */
const loopStarts = 5;

function signOfStart(before: LifeMark, read: LifeMark, gap: GapFinding | undefined): StartSign | undefined {
  const hasChanged = (key: keyof LifeMark): boolean => before[key] !== undefined && read[key] !== undefined && before[key] !== read[key];
  if ((read.power ?? before.power) === "off") return undefined;
  if (read.power === "on" && before.power === "off") return "power";
  if (hasChanged("lastReset")) return "last-reset";
  if (hasChanged("lease")) return "lease";
  if (read.power === "on" && before.power === "silent" && gap !== "harmless") return "bmc";
  if (hasChanged("apiOutage") && read.apiOutage !== 0) return "api-outage";
  // The boot signal is compared with its healthy value, so even the first reading can show a start, such as a watchdog's reset.
  return hasChanged("signs") || (read.signalMoved && !before.signalMoved) ? "activity" : undefined;
}

/** An instance of an earlier release writes only `started`, so a start that no streak has counts too. */
function streaksOf({ started, starts, streaks }: Life): Streaks {
  if (!started || (streaks && (started.sign === "activity" || streaks[kinds[started.sign]]?.at === started.at))) return streaks ?? {};
  return { ...streaks, [kinds[started.sign]]: { ...started, count: starts } };
}

/** Applies a reading. Returns the same object if nothing has changed, so that nothing is written. */
export function nextLife(life: Life | undefined, { gap, graceMs, loss, mark: read }: LifeReading, now: Dated): Life {
  const isSameLoss = life !== undefined && (life.loss === undefined || life.loss === loss);
  const before: Life = isSameLoss ? withoutFutureDates(life, now) : { mark: {}, starts: 0, graceMs };
  const { aliveSince = now, silentSince = now, ...kept } = before;
  const sign = signOfStart(before.mark, read, gap);
  // The reset that belongs to this power-on is not a second start.
  const { lastReset: _, ...withoutReset } = before.mark;
  const mark = { ...(sign === "power" ? withoutReset : before.mark), ...read };
  const longSilence = elapsedBetween(silentSince, now) >= longSilenceMs ? { since: silentSince.at } : before.longSilence;
  const starts = sign && afterSign(before, sign, { graceMs, mark }, now);
  // Each new start needs its own approval, except in a boot loop, where no approval would last long enough.
  const isNewStart = sign && kinds[sign] === "proven" && (starts?.streaks?.proven?.count ?? 0) < loopStarts;
  const hasStarted = (sign && kinds[sign] === "proven") || gap === "start" || read.activity?.code === "bmc-booting";
  const visit = before.visit && hasStarted && { ...before.visit, startedAt: isNewStart ? now.at : (before.visit.startedAt ?? now.at) };
  const next: Life = {
    ...kept,
    ...(loss !== undefined && { loss }),
    mark,
    ...starts,
    ...(visit && { visit }),
    ...(mark.signs === "alive" && { aliveSince }),
    ...(mark.power === "silent" && { silentSince }),
    ...(longSilence && { longSilence: { ...longSilence, ...(hasStarted && { hasStarted }) } }),
  };
  return life && isSameJson(next, life) ? life : { ...next, graceMs };
}

function afterSign(before: Life, sign: StartSign, { graceMs, mark }: Pick<Life, "graceMs" | "mark">, now: Dated): Partial<Life> {
  const isWithin = (ms: number, date: Dated | undefined): boolean => date !== undefined && elapsedBetween(date, now) < ms;
  const streaks = streaksOf(before);
  const streak = streaks[kinds[sign]];
  const count = streak && isWithin(2 * graceMs, streak) ? streak.count + 1 : 1;
  const start = { started: { ...now, sign }, starts: isWithin(2 * graceMs, before.started) ? before.starts + 1 : 1 };
  if (sign !== "activity") return { ...start, streaks: { ...streaks, [kinds[sign]]: { ...now, sign, count } } };

  // One boot changes the signs of life several times, and is one start. Its grace period counts from the end of its last sign.
  const isNewStart = !isWithin(graceMs, before.started);
  if (mark.signs === "alive") return { ...(isNewStart && start), streaks };
  // The time for which the machine has answered does not end a streak, or a slow boot loop would never be cut.
  const activity = { ...now, sign, count: before.mark.signs === "alive" ? (streak?.count ?? 0) + 1 : count };
  return { ...(isNewStart && start), streaks: { ...streaks, activity } };
}

/** A date in the future, from the clock of another host, would delay the recovery without a limit. */
function withoutFutureDates(life: Life, now: Dated): Life {
  const { aliveSince, started, streaks } = life;
  const past = <Date extends Dated>(date: Date): Date => (elapsedBetween(date, now) < -minJumpMs ? { ...date, ...now } : date);
  return {
    ...life,
    ...(aliveSince && { aliveSince: past(aliveSince) }),
    ...(started && { started: past(started) }),
    ...(streaks && { streaks: Object.fromEntries(Object.entries(streaks).map(([kind, streak]) => [kind, past(streak)])) }),
  };
}

/** The last sign that the machine may be booting, and when that boot is overdue; `undefined` if nothing delays a power cut. */
export function possibleBoot(life: Life | undefined, graceMs: number, now: Dated): { sign: StartSign; until: number } | undefined {
  if (!life || life.mark.power === "off") return undefined;
  const { activity, guessed, proven } = streaksOf(life);
  if (proven && proven.count >= loopStarts && elapsedBetween(proven, now) < 2 * graceMs) return undefined;
  const boots = [proven, guessed, activity].flatMap((streak) =>
    streak && streak.count < loopStarts ? { sign: streak.sign, until: now.at + graceMs - elapsedBetween(streak, now) } : [],
  );
  return boots.filter(({ until }) => until > now.at).toSorted((one, other) => other.until - one.until)[0];
}

/** Until when the machine may be booting, in milliseconds on the clock of `now`; `undefined` if nothing delays a power cut. */
export const mayBeBooting = (life: Life | undefined, graceMs: number, now: Dated): number | undefined =>
  possibleBoot(life, graceMs, now)?.until;

/** Why somebody may be working on a machine that is on, such as in its firmware setup; `undefined` if nothing suggests that. */
export function whyUnderRepair(life: Life | undefined): string | undefined {
  if (life?.mark.power !== "on") return undefined;
  const startedAt = life.visit?.startedAt;
  if (startedAt !== undefined) return `it was started after an operator was sent to it (noticed at ${new Date(startedAt).toISOString()})`;
  return life.longSilence && "it may have been started during a long silence of its BMC or outlet";
}

/** What each sign says about the machine, to follow "it". */
export const startTexts: Readonly<Record<StartSign, string>> = {
  power: "has started (its power is on again)",
  "last-reset": "has started (its BMC reports a new reset)",
  lease: "has started (it has renewed its lease)",
  bmc: "may have started (its BMC responds again)",
  "api-outage": "may have started (the Kubernetes API was down)",
  activity: "may have started (its signs of life have changed)",
};
