import { permissionEnd, remainingMs, restrictionEnd, startTimer, type Timed } from "../state/expiry.ts";
import { type Attestation, type Hold, holdsOnAllKey } from "../state/settings.ts";
import { createRecords } from "../store/records.ts";
import type { Bucket } from "../store/store.ts";
import type { Clock } from "../util/clock.ts";
import { uptimeOf } from "../util/uptime.ts";
import type { BaseContext } from "./context.ts";

/** How much of a countdown a reboot of the host can lose. Holds may be many, and last for weeks. */
const saveEveryMs = { restriction: 5 * 60_000, permission: 60_000 };

/** The next value of a record: `undefined` keeps it, and `null` deletes it. */
type Update<Value> = Value | null | undefined;

type StoredArm = Timed<{ readonly state: string; readonly expires: number }>;

/**
 * Saves the countdowns of holds, attestations and arms, so that they continue after a reboot and on other hosts. It also makes each expiry
 * final, so that a clock that is set back revives nothing. Returns whether any countdown may be running.
 */
export async function saveTimers({ clock, picture, store }: Pick<BaseContext, "clock" | "picture" | "store">): Promise<boolean> {
  let isCounting = false;
  const update = async <Value>(bucket: Bucket, key: string, seen: unknown, next: (value: Value, clock: Clock) => Update<Value>) => {
    isCounting ||= hasCountdown(seen);
    if (next(seen as Value, clock) === undefined) return;
    await createRecords<Value>(store.kv, bucket).change(key, (stored) => (stored === undefined ? undefined : next(stored, clock)));
  };
  for (const { key, value } of [...(await picture.records("settings")).values()]) {
    if (key === holdsOnAllKey) await update("settings", key, value, nextHolds);
    else if (key.startsWith("hold.")) await update("settings", key, value, nextHold);
    else if (key.startsWith("attested.")) await update("settings", key, value, nextAttestation);
  }
  for (const { key, value } of [...(await picture.records("arms")).values()]) await update("arms", key, value, nextArm);
  return isCounting;
}

function hasCountdown(record: unknown): boolean {
  if (Array.isArray(record)) return record.some(hasCountdown);
  const { state, timer, until } = record as Partial<StoredArm & Hold>;
  return until !== undefined || (state === "armed" && timer?.leftMs !== 0);
}

function nextHold(hold: Timed<Hold>, clock: Clock): Update<Timed<Hold>> {
  if (hold.until === undefined) return undefined;
  const leftMs = restrictionEnd(Date.parse(hold.until), hold.timer, clock) - clock.now();
  // Without a timer only the wall clock says that the hold is over, and that clock may be wrong.
  if (leftMs <= 0) return hold.timer ? null : undefined;
  const lengthMs = Date.parse(hold.until) - Date.parse(hold.since);
  return withTimer(hold, hold.timer ? remainingMs(hold.timer, clock) : Math.min(leftMs, lengthMs), saveEveryMs.restriction, clock);
}

function nextHolds(holds: readonly Timed<Hold>[], clock: Clock): Update<readonly Timed<Hold>[]> {
  const updates = holds.map((hold) => nextHold(hold, clock));
  if (updates.every((update) => update === undefined)) return undefined;
  return holds.flatMap((hold, index) => (updates[index] === null ? [] : (updates[index] ?? hold)));
}

function nextAttestation(attestation: Timed<Attestation>, clock: Clock): Update<Timed<Attestation>> {
  const leftMs = permissionEnd(Date.parse(attestation.until), attestation.timer, clock) - clock.now();
  return leftMs <= 0 ? null : withTimer(attestation, leftMs, saveEveryMs.permission, clock);
}

function nextArm(arm: StoredArm, clock: Clock): Update<StoredArm> {
  if (arm.state !== "armed" || arm.timer?.leftMs === 0) return undefined;
  const leftMs = permissionEnd(arm.expires, arm.timer, clock) - clock.now();
  return leftMs <= 0 ? { ...arm, timer: startTimer(clock, 0) } : withTimer(arm, leftMs, saveEveryMs.permission, clock);
}

function withTimer<Value extends Timed<object>>(record: Value, leftMs: number, everyMs: number, clock: Clock): Update<Value> {
  const { timer } = record;
  const isCurrent = timer?.ends[uptimeOf(clock).boot] !== undefined && timer.leftMs - leftMs < everyMs;
  return isCurrent ? undefined : { ...record, timer: startTimer(clock, leftMs, timer) };
}
