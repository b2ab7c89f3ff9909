import type { Clock } from "#events";
import { minuteMs } from "#events";
import type { Reread, Secret } from "../values.ts";

/** A password as it was loaded, and how to read its file again. */
export interface PasswordSource {
  readonly password: string;
  /** Returns `undefined` for a password that is not in a file. */
  readonly rereadPassword?: (() => Reread | undefined) | undefined;
}

/** The login of one account, for the options of a driver. */
export const loginOf = ({ password, user }: { user: string; password: Secret }): PasswordSource & { readonly user: string } => ({
  user,
  password: password.reveal(),
  rereadPassword: () => password.reread(),
});

/**
 * The password of one BMC account. Its file is read only after the BMC has rejected it. So a tool may change the file and the BMC in
 * either order, and the BMCs that share a file one by one.
 */
export interface Password {
  current(): string;
  accepted(): void;
  rejected(): void;
  /** A login has failed, perhaps for another reason, and is about to be repeated. Switches to a new password if there is one. */
  doubted(): void;
  /** Switches to the password in the file, if it differs and a login cannot lock the account now. Returns whether it has switched. */
  renew(): boolean;
  /** After a rejection: whether another login may be tried now, with `current`. */
  mayRetry(): boolean;
  /** The next step for a person while logins are paused. `undefined` if the password is not in a file. */
  hint(): string | undefined;
}

/** The pause after each rejection in a row. Some BMCs lock an account at the third failure in a minute, others at the fifth in ten. */
const pausesMs: readonly number[] = [0, minuteMs, 5 * minuteMs];
const longestPauseMs = 15 * minuteMs;

/** How long no login is tried after this many rejections in a row. */
export const pauseAfter = (failures: number): number => (failures === 0 ? 0 : (pausesMs[failures - 1] ?? longestPauseMs));

/** A BMC under load rejects the right password too, so every password is tried again. The last pause outlasts the usual lockouts. */
const retryMinutes: readonly number[] = [1, 5, 15];
const longestRetryMinutes = 60;

/** How long after this many rejections in a row the same password is tried again. */
export const retryPauseAfter = (rejections: number): number => (retryMinutes[rejections - 1] ?? longestRetryMinutes) * minuteMs;

/** @param maxBytes the longest password that the protocol can send */
export function createPassword(source: PasswordSource & { readonly clock: Clock }, maxBytes = Number.POSITIVE_INFINITY): Password {
  const { clock, rereadPassword } = source;
  let current = source.password;
  /** Retries of the current password. They are not among the `failures`, so that they do not delay a corrected one. */
  let retries = 0;
  let failures = 0;
  let failedAt = 0;
  /** The last rejection took two logins. */
  let wasRepeated = false;
  /** A password that was given up on a doubt, and may still be right. */
  let previous: string | undefined;
  let file: Reread | undefined;

  const isPaused = (): boolean => failures > 0 && clock.mono() - failedAt < pauseAfter(failures);

  const renew = (): boolean => {
    file = rereadPassword?.();
    if (file?.value !== undefined && Buffer.byteLength(file.value) > maxBytes)
      file = { problem: `The password in the file is longer than the ${maxBytes} bytes that this BMC allows` };
    if (file?.value === undefined || file.value === current || isPaused()) return false;
    // A shorter password may be a write that has stalled. It must not become the third failure in a minute.
    if (wasRepeated && failures > 0 && file.value.length < current.length && clock.mono() - failedAt < minuteMs) return false;
    current = file.value;
    retries = 0;
    return true;
  };

  return {
    current: () => current,
    accepted() {
      retries = 0;
      failures = 0;
      wasRepeated = false;
      previous = undefined;
    },
    rejected() {
      if (retries === 0) failures += 1;
      failedAt = clock.mono();
    },
    doubted() {
      const old = current;
      wasRepeated = !renew();
      if (wasRepeated) return;
      previous = old;
      failures += 1;
    },
    renew,
    mayRetry() {
      if (renew()) return true;
      if (previous !== undefined && !isPaused()) {
        current = previous;
        previous = undefined;
        return true;
      }
      if (clock.mono() - failedAt < retryPauseAfter(failures + retries)) return false;
      retries += 1;
      return true;
    },
    hint() {
      if (file?.value === undefined) return file?.problem;
      return file.value === current
        ? "Write the BMC's password into its password file. If the file is right, check the user and reload Lightsout"
        : "The new password in the file is tried after a pause, to avoid a lockout";
    },
  };
}
