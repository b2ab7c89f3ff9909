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
  /** Reads its BMC and looks for signs of life. */
  probe(signal: AbortSignal): Promise<void>;
  /** Its longest silence, if its signal has certainly not moved. */
  unsignalledMs(): number | undefined;
}

/** Collects the evidence about one silence. A doubt is never withdrawn: the machine then gets its patience. */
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
    // Only a stage can return to its old value, so only there the time of the reading itself can hide a restart.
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
    // A machine that has answered since its last lease may be shutting down in order, or be in a kexec.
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
      // Updates take several requests, so the first reading of the signal does not wait for them.
      await readBmc(found.hasUpdate === undefined && found.readAt !== renewedAt, signal);
      // Silence takes seconds to observe, and a run observes it again before each act.
      if (found.offSince === undefined ? found.signalIs === "unknown" : found.isSilent) return;
      const signs = await answerOrReason(() => ports.os.signsOfLife(machine, signal));
      found.isSilent = typeof signs !== "string" && signs.length > 0 && !signs.some(({ answered, refused }) => answered || refused);
      if (found.isSilent) return;
      found.longestSilenceMs = Math.max(found.longestSilenceMs, clock.mono() - found.aliveAt);
      found.aliveAt = clock.mono();
    },
  };
}
