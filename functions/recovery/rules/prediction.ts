import type { BootSignalKind, BootSignals } from "#adapters/power/port.ts";
import { judgeLoss } from "../../shared/rules/recovery/loss.ts";
import { firstSightings, nextSightings } from "../../shared/rules/recovery/sightings.ts";

interface ImaginedHang {
  /** The machine's calibrated boot signal, and how long after the last lease that signal proves a hang. */
  readonly early: { readonly kind: BootSignalKind; readonly cutAfterMs: number } | undefined;
  readonly graceMs: number;
  /** How long after its last renewal the lease is late, and the first reading begins. */
  readonly lateMs: number;
  /** How long the BMC took for one request in the drill. */
  readonly requestMs: number;
}

/** The requests of the first reading, and those between two later readings of the signal while the fence uses the BMC too. */
const requests = { first: 3, later: 12 };
/** Looking for signs of life takes this long on a silent machine. */
const signsMs = 3000;

/** Judges an imagined hang. Returns how long after the last lease its verdict comes, and whether the BMC is too slow for its signal. */
export function predictHang({ early, graceMs, lateMs, requestMs }: ImaginedHang): { waitMs: number; losesSignal: boolean } {
  const signals: BootSignals = { firmware: "", values: early ? { [early.kind]: "unchanged" } : {} };
  const suspicion = { renewedAt: 0, boot: early && { kind: early.kind, baseline: signals }, cutAt: early?.cutAfterMs };
  const bmc = { status: { state: "on", raw: "" }, activity: { firmwareUpdate: false, raw: "" }, signals, gapMs: 0 } as const;
  const firstAt = lateMs + requests.first * requestMs;
  const first = nextSightings(firstSightings(0, suspicion), { endedAt: firstAt, bmc });
  const seen = nextSightings(first, { endedAt: firstAt + signsMs + requests.later * requestMs, bmc });
  const terms = { missed: "", hasPowerControl: true, bootMs: graceMs, grace: { from: { at: 0 }, leftMs: graceMs } };
  const verdict = judgeLoss(seen, undefined, terms, { at: 0, mono: 0 });
  return { waitMs: verdict.is === "wait" ? verdict.until : 0, losesSignal: early !== undefined && seen.signalIs === "unknown" };
}
