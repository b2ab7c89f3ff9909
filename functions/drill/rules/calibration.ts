import { type BootSignalKind, type BootSignals, bootSignalKinds } from "#adapters/power/port.ts";
import { hasMoved, hungAfterMs, maxGapMs } from "../../recovery/rules/evidence.ts";

/** One look at a machine in a reboot. Its signs of life are probed after its signals were read. */
export interface Sample {
  /** When the signals had been read. */
  readonly at: number;
  /** Absent if the BMC did not answer. */
  readonly signals: BootSignals | undefined;
  readonly isAlive: boolean;
}

type Found = { readonly signal: BootSignalKind; readonly delayMs: number; readonly rebootMs: number };

/**
 * The signal that shows a restart soonest. It must not move while the machine answers, must move while it is silent, and must stay moved
 * long enough for a probe to see it.
 *
 * @param samples from a time at which the machine answered until it was back
 */
export function chooseSignal(before: BootSignals, samples: readonly Sample[]): Found | undefined {
  const downAt = samples.findIndex(({ isAlive }) => !isAlive);
  const lastAlive = samples[downAt - 1];
  const last = samples.at(-1);
  if (!lastAlive || !last) return undefined;
  const found = bootSignalKinds.flatMap((signal): Found[] => {
    const moves = samples.map(({ signals }) => signals && hasMoved(signal, before, signals));
    const movedAt = moves.indexOf(true);
    const first = samples[movedAt];
    if (!first || first.isAlive) return [];
    const lastMoved = samples[moves.indexOf(false, movedAt) - 1];
    if (lastMoved && lastMoved.at - first.at < maxGapMs) return [];
    return [{ signal, delayMs: first.at - lastAlive.at, rebootMs: last.at - lastAlive.at }];
  });
  const waitOf = ({ delayMs }: Found): number => hungAfterMs({ delayMs, kexecMs: 0 });
  return found.toSorted((one, other) => waitOf(one) - waitOf(other))[0];
}
