import { type Entry, isObject } from "#events";
import { patienceFor } from "#functions/recovery/rules/patience.ts";

/** What the benchmark has seen. Times are in milliseconds of one wall clock. */
export interface Measured {
  readonly failedAt: number;
  /** When Kubernetes called the Node Unknown. */
  readonly unknownAt: number;
  /** When the StatefulSet's pod was Ready on another worker. */
  readonly movedAt: number;
  /** That of the recovery. */
  readonly journal: readonly Entry[];
  /** From another panic until a Deployment's pod was Ready elsewhere, while Lightsout was frozen. */
  readonly aloneMs: number;
}

/** The result of the benchmark, in seconds. */
export interface Figures {
  readonly withLightsout: number;
  readonly kubernetesAlone: number;
  readonly ratio: number;
  readonly goal: number;
  readonly isMet: boolean;
  /** Whose time `withLightsout` is. */
  readonly split: { readonly kubernetes: number; readonly hardware: number; readonly lightsout: number };
  readonly coldBoot: number;
  readonly patience: number;
  /** Calculated for a server that spends five minutes more in its firmware. */
  readonly withLongPost: { readonly patience: number; readonly withLightsout: number; readonly ratio: number };
}

const goal = 0.5;
const longPostMs = 5 * 60_000;
const seconds = (ms: number): number => Math.round(ms / 1000);

/**
 * Kubernetes has the time until it misses the Node, and from the taint until the pod runs. The hardware has the rest of a cold boot, in which
 * the machine might still return by itself, and the time that its BMC takes to cut the power. All else is ours.
 */
export function figuresOf({ aloneMs, failedAt, journal, movedAt, unknownAt }: Measured): Figures {
  const entry = (is: Entry["is"], step: string): Entry => {
    const found = journal.findLast((one) => one.is === is && "step" in one && one.step === step);
    if (!found) throw new Error(`The recovery's journal has no ${is} of the step "${step}"`);
    return found;
  };
  const wait = entry("done", "how long it may take to return");
  const patienceMs = wait.is === "done" && isObject(wait.result) ? Number(wait.result.patienceMs) : Number.NaN;
  const bootMs = entry("done", "a new boot id").at - entry("intent", "power on").at;
  const cutMs = entry("outcome", "power off").at - entry("intent", "power off").at;
  const [totalMs, noticeMs] = [movedAt - failedAt, unknownAt - failedAt];

  const kubernetes = seconds(noticeMs + movedAt - entry("outcome", "taint it out of service").at);
  const hardware = seconds(Math.max(0, Math.min(bootMs, patienceMs) - noticeMs) + cutMs);
  const slowPatienceMs = patienceFor(bootMs + longPostMs);
  const slowMs = totalMs + slowPatienceMs - patienceMs;
  const ratioOf = (ms: number) => Math.round((100 * ms) / aloneMs) / 100;
  return {
    withLightsout: seconds(totalMs),
    kubernetesAlone: seconds(aloneMs),
    ratio: ratioOf(totalMs),
    goal,
    isMet: totalMs <= goal * aloneMs,
    split: { kubernetes, hardware, lightsout: seconds(totalMs) - kubernetes - hardware },
    coldBoot: seconds(bootMs),
    patience: seconds(patienceMs),
    withLongPost: { patience: seconds(slowPatienceMs), withLightsout: seconds(slowMs), ratio: ratioOf(slowMs) },
  };
}

/** The figures for people. */
export const linesOf = ({ split, withLongPost: slow, ...all }: Figures): string[] => [
  `from a panic until a StatefulSet's pod runs elsewhere: ${all.withLightsout} s`,
  `  Kubernetes ${split.kubernetes} s, hardware ${split.hardware} s, Lightsout ${split.lightsout} s`,
  `  a cold boot takes ${all.coldBoot} s, and the patience was ${all.patience} s`,
  `Kubernetes alone replaces a Deployment's pod in ${all.kubernetesAlone} s`,
  `ratio ${all.ratio}: the goal of at most ${all.goal} is ${all.isMet ? "met" : "missed"}`,
  `calculated for five minutes of POST: a patience of ${slow.patience} s, ${slow.withLightsout} s in all, ratio ${slow.ratio}`,
];
