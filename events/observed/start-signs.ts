// Signs that a lost machine has started again. They can only delay a power cut: without a record, the ordinary grace period applies.
import { isSameJson } from "../util/json.ts";
import { type Dated, elapsedBetween, minJumpMs } from "../util/uptime.ts";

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
}

/** The value of a mark that has shown a start. */
export type StartSign = "power" | "bmc" | "last-reset" | "lease" | "api-outage" | "activity";

/** What a machine has done since it was lost. */
export interface Life {
  /** The incident or the API outage. Absent while Lightsout has not detected the loss itself. */
  readonly loss?: string;
  readonly mark: LifeMark;
  /** The last sign of a start. */
  readonly started?: Dated & { readonly sign: StartSign };
  /** How many starts have followed each other closely. */
  readonly starts: number;
  /** The machine's grace period at the last change, for a writer that does not know it. */
  readonly graceMs: number;
}

export type LifeReading = Pick<Life, "graceMs" | "mark"> & { readonly loss: string | undefined };

/** The start that shows a boot loop, or a BMC that lies. Another grace period would not end either. */
const loopStarts = 5;

function signOfStart(before: LifeMark, read: LifeMark): StartSign | undefined {
  const hasChanged = (key: keyof LifeMark): boolean => before[key] !== undefined && read[key] !== undefined && before[key] !== read[key];
  if (read.power === "off") return undefined;
  if (read.power === "on" && hasChanged("power")) return before.power === "off" ? "power" : "bmc";
  if (hasChanged("lastReset")) return "last-reset";
  if (hasChanged("lease")) return "lease";
  if (hasChanged("apiOutage") && read.apiOutage !== 0) return "api-outage";
  return hasChanged("signs") || (hasChanged("signalMoved") && read.signalMoved) ? "activity" : undefined;
}

/** Applies a reading. Returns the same object if nothing has changed, so that nothing is written. */
export function nextLife(life: Life | undefined, { graceMs, loss, mark: read }: LifeReading, now: Dated): Life {
  const isSameLoss = life !== undefined && (life.loss === undefined || life.loss === loss);
  const before: Life = isSameLoss ? life : { mark: {}, starts: 0, graceMs };
  const quietMs = before.started ? elapsedBetween(before.started, now) : Number.POSITIVE_INFINITY;
  const sign = signOfStart(before.mark, read);
  // One boot changes the signs of life several times, and must count once.
  const isStart = sign !== undefined && (sign !== "activity" || quietMs >= graceMs);
  // The reset that belongs to this power-on is not a second start.
  const { lastReset: _, ...withoutReset } = before.mark;
  const mark = { ...(sign === "power" || sign === "bmc" ? withoutReset : before.mark), ...read };
  const next: Life = {
    ...before,
    ...(loss !== undefined && { loss }),
    mark,
    // A date in the future would delay the recovery without a limit.
    ...(before.started && quietMs < -minJumpMs && { started: { ...now, sign: before.started.sign } }),
    ...(isStart && { started: { ...now, sign }, starts: quietMs < 2 * graceMs ? before.starts + 1 : 1 }),
  };
  return life && isSameJson(next, life) ? life : { ...next, graceMs };
}

/** Until when the machine may be booting, in milliseconds on the clock of `now`; `undefined` if nothing delays a power cut. */
export function mayBeBooting(life: Life | undefined, graceMs: number, now: Dated): number | undefined {
  if (!life?.started || life.starts >= loopStarts || life.mark.power === "off") return undefined;
  const leftMs = graceMs - elapsedBetween(life.started, now);
  return leftMs > 0 ? now.at + leftMs : undefined;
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
