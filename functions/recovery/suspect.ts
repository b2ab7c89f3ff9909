import type { BootSignalKind, BootSignals } from "#adapters/power/port.ts";
import { answerOrReason, type Clock, milliseconds } from "#events";
import type { ProbePorts } from "../probes/lost.ts";
import type { Suspect } from "./evidence.ts";
import { hasMoved, maxGapMs, type Verdict } from "./rules/evidence.ts";

/** What is known about a machine when its lease becomes late. Times are on the monotonic clock. */
export interface Suspicion {
  readonly machine: string;
  readonly renewedAt: number;
  /** Whether a proof of off ends its patience. */
  readonly mayBeOff: boolean;
  /** Its calibrated signal, and the value of that while it served. */
  readonly boot: { readonly kind: BootSignalKind; readonly baseline: BootSignals } | undefined;
  /** The earliest time for a cut; `undefined` if it must not be cut early. */
  readonly cutAt: number | undefined;
}

/** A suspect, as its controller sees it. */
export interface ProbedSuspect extends Suspect {
  /** Reads its BMC and looks for signs of life. */
  probe(signal: AbortSignal): Promise<void>;
  /** Its longest silence, if its signal has certainly not moved. */
  unsignalledMs(): number | undefined;
}

/** Collects the evidence about one silence. A doubt is never withdrawn: the machine then gets its patience. */
export function createSuspect({ boot, cutAt, machine, mayBeOff, renewedAt }: Suspicion, ports: ProbePorts, clock: Clock): ProbedSuspect {
  const { cutRestarting, offFor } = ports.inventory.machine(machine);
  const bmc = ports.power.of(machine, "bmc-only");
  let signalIs: "unmoved" | "moved" | "unknown" = boot ? "unmoved" : "unknown";
  let hasRestarted = false;
  let readAt = renewedAt;
  let offSince: number | undefined;
  let hasUpdate: boolean | undefined;
  let isSilent = false;
  let aliveAt = renewedAt;
  let longestSilenceMs = 0;

  const readBmc = async (withUpdates: boolean, signal: AbortSignal): Promise<void> => {
    const startedAt = clock.mono();
    const read = await answerOrReason(async () => {
      if (withUpdates) {
        const { firmwareUpdate, stagedUpdate, updatesUnknown } = await bmc.activity(signal);
        hasUpdate ||= firmwareUpdate || stagedUpdate !== undefined;
        if (updatesUnknown) signalIs = "unknown";
      }
      const { state } = await bmc.state(signal);
      if (!boot || state !== "on" || signalIs === "unknown") return { state, moved: undefined };
      const now = await bmc.bootSignals?.({ withLog: boot.kind === "log" }, signal);
      return { state, moved: now && hasMoved(boot.kind, boot.baseline, now) };
    });
    const { moved, state } = typeof read === "string" ? {} : read;
    // Only a stage can return to its old value, so only there the time of the reading itself can hide a restart.
    const hasGap = (boot?.kind === "stage" ? clock.mono() : startedAt) - readAt > maxGapMs;
    readAt = clock.mono();
    if (hasGap || state !== "off") offSince = undefined;
    if (state === "off") offSince ??= readAt;
    hasRestarted ||= moved === true;
    if (hasGap || moved === undefined) signalIs = "unknown";
    else if (moved && signalIs === "unmoved") signalIs = "moved";
  };

  const expected = (): { readonly verdict: Verdict; readonly inMs: number } | undefined => {
    if (hasUpdate || !isSilent || clock.mono() - readAt > maxGapMs) return undefined;
    if (offSince !== undefined) return mayBeOff ? { verdict: "off", inMs: offSince + milliseconds(offFor) - readAt } : undefined;
    // A machine that has answered since its last lease may be shutting down in order, or be in a kexec.
    if (cutAt === undefined || signalIs === "unknown" || aliveAt !== renewedAt) return undefined;
    if (signalIs === "moved" && !cutRestarting) return undefined;
    return { verdict: signalIs === "moved" ? "restarting" : "hung", inMs: cutAt - clock.mono() };
  };
  const verdict = (): Verdict | undefined => {
    const next = expected();
    return next && next.inMs <= 0 ? next.verdict : undefined;
  };

  return {
    verdict,
    dueInMs: () => expected()?.inMs,
    hasRestarted: () => hasRestarted,
    unsignalledMs: () => (signalIs === "unmoved" ? Math.max(longestSilenceMs, clock.mono() - aliveAt) : undefined),
    async recheck(signal) {
      await readBmc(true, signal);
      return verdict();
    },
    async probe(signal) {
      // Updates take several requests, so the first reading of the signal does not wait for them.
      await readBmc(hasUpdate === undefined && readAt !== renewedAt, signal);
      // Silence takes seconds to observe, and a run observes it again before each act.
      if (offSince === undefined ? signalIs === "unknown" : isSilent) return;
      const signs = await answerOrReason(() => ports.os.signsOfLife(machine, signal));
      isSilent = typeof signs !== "string" && signs.length > 0 && !signs.some(({ answered, refused }) => answered || refused);
      if (isSilent) return;
      longestSilenceMs = Math.max(longestSilenceMs, clock.mono() - aliveAt);
      aliveAt = clock.mono();
    },
  };
}
