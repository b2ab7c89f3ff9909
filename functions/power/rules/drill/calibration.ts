import { type BootSignalKind, type BootSignals, bootSignalKinds } from "#adapters/power/port.ts";
import { hasMoved, hungAfterMs, maxGapMs } from "../../../shared/rules/recovery/evidence.ts";

/** One reading of a machine during a reboot. The signs of life are probed after the boot signals were read. */
export interface Sample {
  /** When the signals had been read. */
  readonly at: number;
  /** Absent if the BMC did not answer. */
  readonly signals: BootSignals | undefined;
  readonly isAlive: boolean;
}

type Found = { readonly signal: BootSignalKind; readonly delayMs: number; readonly rebootMs: number };

/**
 * Chooses the boot signal that shows a restart soonest. The signal must not change while the machine responds, must change while the
 * machine is unresponsive, and must keep its new value long enough for a probe to see it.
 *
 * @param samples the readings from a time when the machine still responded until it was back
 */
export function chooseSignal(before: BootSignals, samples: readonly Sample[]): Found | undefined {
  const downAt = samples.findIndex(({ isAlive }) => !isAlive);
  const lastAlive = samples[downAt - 1];
  const last = samples.at(-1);
  if (!lastAlive || !last) return undefined;
  const candidates = bootSignalKinds.flatMap((signal): Found[] => {
    const moves = samples.map(({ signals }) => signals && hasMoved(signal, before, signals));
    const movedAt = moves.indexOf(true);
    const firstMoved = samples[movedAt];
    if (!firstMoved || firstMoved.isAlive) return [];
    // After such a gap, the signal may have changed with the orderly shutdown, which a crash does not have.
    if (movedAt === downAt && firstMoved.at - lastAlive.at > maxGapMs) return [];
    const lastMoved = samples[moves.indexOf(false, movedAt) - 1];
    if (lastMoved && lastMoved.at - firstMoved.at < maxGapMs) return [];
    return [{ signal, delayMs: firstMoved.at - lastAlive.at, rebootMs: last.at - lastAlive.at }];
  });
  const waitOf = ({ delayMs }: Found): number => hungAfterMs({ delayMs, kexecMs: 0 });
  return candidates.toSorted((one, other) => waitOf(one) - waitOf(other))[0];
}

/** Why `chooseSignal` found nothing. */
export function whyNoSignal(samples: readonly Sample[]): string {
  const hasGap = samples.some(({ at }, index) => at - (samples[index - 1]?.at ?? at) > maxGapMs);
  return hasGap ? "its BMC answered too slowly to show when a boot signal changes" : "no boot signal changed during its reboot";
}
