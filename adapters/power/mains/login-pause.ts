import { type Clock, DeviceError, humanDuration, minuteMs } from "#events";
import { pauseAfter } from "../password.ts";

/** Longer than the time between two polls, so that every other outlet gets its chance first. */
const yieldMs = 2 * minuteMs;

/**
 * Protects one account of a device whose rejections cannot be told from other errors. Every error counts as a rejection, and readings pause
 * as a BMC's logins do. The outlets that use the account share it, and are named by `target`.
 */
export interface LoginPause {
  /** Throws during a pause. */
  requireOver(target: string, operation: string): void;
  failed(target: string, error: DeviceError): void;
  worked(target: string): void;
}

/** Creates the pause of one account. A reload creates a new one, so a corrected password is tried at once. */
export function createLoginPause(clock: Clock): LoginPause {
  const outlets = new Set<string>();
  /** The outlets whose last reading has failed. The fault may be their own, such as a wrong plug, and must not stop the others. */
  const failing = new Set<string>();
  let last: { readonly failures: number; readonly at: number; readonly why: string } | undefined;
  return {
    requireOver(target, operation) {
      outlets.add(target);
      if (!last || pauseAfter(last.failures) === 0) return;
      const yields = failing.has(target) && failing.size < outlets.size;
      const leftMs = last.at + pauseAfter(last.failures) + (yields ? yieldMs : 0) - clock.mono();
      if (leftMs <= 0) return;
      const message = `readings are paused for ${humanDuration(leftMs)}, because repeating a wrong password can lock the account. The last one failed: ${last.why}`;
      throw new DeviceError("LO_BMC_REFUSED", { target, operation, effect: "none" }, message, {
        hint: "Check the device and the credentials under mains. To try again now, reload Lightsout",
      });
    },
    failed(target, { message }) {
      const isOwnFault = !last && failing.has(target);
      failing.add(target);
      if (!isOwnFault) last = { failures: (last?.failures ?? 0) + 1, at: clock.mono(), why: message };
    },
    worked(target) {
      failing.delete(target);
      last = undefined;
    },
  };
}
