import type { BootSignalKind, BootSignals } from "#adapters/power/port.ts";
import { answerOrReason, type Clock, milliseconds } from "#events";
import type { Suspect } from "../../shared/fleet/loss-evidence.ts";
import type { ProbePorts } from "../../shared/probes/lost.ts";
import { hasMoved, maxGapMs, type Verdict } from "../../shared/rules/recovery/evidence.ts";

/** What is known about a machine when its lease becomes late. Times are on the monotonic clock. */
export interface Suspicion {
  readonly machine: string;
  readonly renewedAt: number;
  /** Whether the grace period ends early if the BMC proves that the machine is off. */
  readonly mayBeOff: boolean;
  /** The machine's calibrated boot signal, and its value while the machine was healthy. */
  readonly boot: { readonly kind: BootSignalKind; readonly baseline: BootSignals } | undefined;
  /** The earliest time for a forced power-off; `undefined` if the machine must get its whole grace period. */
  readonly cutAt: number | undefined;
}

/** What the probes have found so far. It is plain data, so that it can outlast a reload. */
export interface Findings {
  signalIs: "unmoved" | "moved" | "unknown";
  hasRestarted: boolean;
  readAt: number;
  offSince?: number | undefined;
  hasUpdate?: boolean | undefined;
  isSilent: boolean;
  aliveAt: number;
  longestSilenceMs: number;
}

/** A suspect, as its controller sees it. */
export interface ProbedSuspect extends Suspect {
  readonly findings: Findings;
  /** Reads the machine's BMC and looks for signs of life. */
  probe(signal: AbortSignal): Promise<void>;
  /** The machine's longest silence, if its boot signal has certainly not changed. */
  unsignalledMs(): number | undefined;
}

/** Collects the evidence about one silence. Once the boot signal is in doubt, it stays in doubt, and cannot shorten the grace period. */
export function createSuspect(
  { boot, cutAt, machine, mayBeOff, renewedAt }: Suspicion,
  ports: ProbePorts,
  clock: Clock,
  earlier?: Findings,
): ProbedSuspect {
  const { cutRestarting, offFor } = ports.inventory.machine(machine);
  const bmc = ports.power.of(machine, "bmc-only");
  const found: Findings = earlier ?? {
    signalIs: boot ? "unmoved" : "unknown",
    hasRestarted: false,
    readAt: renewedAt,
    isSilent: false,
    aliveAt: renewedAt,
    longestSilenceMs: 0,
  };

  const readBmc = async (withUpdates: boolean, signal: AbortSignal): Promise<void> => {
    const startedAt = clock.mono();
    const read = await answerOrReason(async () => {
      if (withUpdates) {
        const { firmwareUpdate, stagedUpdate, updatesUnknown } = await bmc.activity(signal);
        found.hasUpdate ||= firmwareUpdate || stagedUpdate !== undefined;
        if (updatesUnknown) found.signalIs = "unknown";
      }
      const { state } = await bmc.state(signal);
      if (!boot || state !== "on" || found.signalIs === "unknown") return { state, moved: undefined };
      const now = await bmc.bootSignals?.({ withLog: boot.kind === "log" }, signal);
      return { state, moved: now && hasMoved(boot.kind, boot.baseline, now) };
    });
    const { moved, state } = typeof read === "string" ? {} : read;
    // Only a `stage` signal can return to its old value, so only for that kind does the duration of the reading count towards the gap.
    const hasGap = (boot?.kind === "stage" ? clock.mono() : startedAt) - found.readAt > maxGapMs;
    found.readAt = clock.mono();
    if (hasGap || state !== "off") found.offSince = undefined;
    if (state === "off") found.offSince ??= found.readAt;
    found.hasRestarted ||= moved === true;
    if (hasGap || moved === undefined) found.signalIs = "unknown";
    else if (moved && found.signalIs === "unmoved") found.signalIs = "moved";
  };

  const expected = (): { readonly verdict: Verdict; readonly inMs: number } | undefined => {
    if (found.hasUpdate || !found.isSilent || clock.mono() - found.readAt > maxGapMs) return undefined;
    if (found.offSince !== undefined)
      return mayBeOff ? { verdict: "off", inMs: found.offSince + milliseconds(offFor) - found.readAt } : undefined;
    // A machine that has answered since its last lease may be shutting down gracefully, or be in a kexec.
    if (cutAt === undefined || found.signalIs === "unknown" || found.aliveAt !== renewedAt) return undefined;
    if (found.signalIs === "moved" && !cutRestarting) return undefined;
    return { verdict: found.signalIs === "moved" ? "restarting" : "hung", inMs: cutAt - clock.mono() };
  };
  const verdict = (): Verdict | undefined => {
    const next = expected();
    return next && next.inMs <= 0 ? next.verdict : undefined;
  };

  return {
    findings: found,
    verdict,
    dueInMs: () => expected()?.inMs,
    hasRestarted: () => found.hasRestarted,
    unsignalledMs: () => (found.signalIs === "unmoved" ? Math.max(found.longestSilenceMs, clock.mono() - found.aliveAt) : undefined),
    async recheck(signal) {
      await readBmc(true, signal);
      return verdict();
    },
    async probe(signal) {
      // Checking for firmware updates takes several requests, so the first reading of the signal skips that check.
      await readBmc(found.hasUpdate === undefined && found.readAt !== renewedAt, signal);
      // Probing for signs of life takes seconds, so skip it if it cannot lead to a new verdict. A run probes again before each action.
      if (found.offSince === undefined ? found.signalIs === "unknown" : found.isSilent) return;
      const signs = await answerOrReason(() => ports.os.signsOfLife(machine, signal));
      found.isSilent = typeof signs !== "string" && signs.length > 0 && !signs.some(({ answered, refused }) => answered || refused);
      if (found.isSilent) return;
      found.longestSilenceMs = Math.max(found.longestSilenceMs, clock.mono() - found.aliveAt);
      found.aliveAt = clock.mono();
    },
  };
}
