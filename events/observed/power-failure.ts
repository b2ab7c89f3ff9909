import type { Clock } from "../util/clock.ts";
import { DeviceError, explain, LightsoutError } from "../util/errors.ts";

/** Why a BMC or an outlet cannot be read. */
export interface PowerFailure {
  /** Absent if the device does not answer. `error`: it answers, but not with a power state. */
  readonly cause?: "login" | "certificate" | "error";
  readonly why: string;
}

const causes: Readonly<Record<string, PowerFailure["cause"]>> = {
  LO_BMC_AUTH: "login",
  LO_BMC_LOCKED: "login",
  LO_BMC_CERTIFICATE: "certificate",
  LO_BMC_BUSY: "error",
  LO_BMC_IDENTITY: "error",
  LO_BMC_PROTOCOL: "error",
  LO_BMC_REFUSED: "error",
};

/** Classifies the error of a reading by its code. */
export function powerFailureOf(error: unknown): PowerFailure {
  const cause = error instanceof LightsoutError ? causes[error.code] : undefined;
  return { ...(cause && { cause }), why: explain(error) };
}

/** Whether a device has not answered, as opposed to answering with an error. */
export const isMissedReading = (error: unknown): error is DeviceError & { readonly code: "LO_BMC_TIMEOUT" | "LO_BMC_UNREACHABLE" } =>
  error instanceof DeviceError && (error.code === "LO_BMC_TIMEOUT" || error.code === "LO_BMC_UNREACHABLE");

const maxTries = 4;
/** A reading is not repeated after this time, so that a BMC that hangs is reported soon. */
const retryWithinMs = 45_000;

/**
 * Repeats a reading that got no answer, while `isWanted`. Many BMCs drop a request now and then, so in a large fleet some
 * reading has always just failed.
 */
export async function retryIfMissed<Result>(
  read: () => Promise<Result>,
  clock: Pick<Clock, "mono">,
  isWanted: () => boolean,
): Promise<Result> {
  const until = clock.mono() + retryWithinMs;
  for (let tries = 1; ; tries += 1) {
    try {
      return await read();
    } catch (error) {
      if (!isMissedReading(error) || tries === maxTries || clock.mono() >= until || !isWanted()) throw error;
    }
  }
}

const words = { login: "login rejected", certificate: "certificate not trusted", error: "error" } as const;

/** The cause in a few words, for a table. */
export const powerFailureText = ({ cause }: PowerFailure): string => (cause ? words[cause] : "no answer");

const verbs = { login: "rejects the login", certificate: "has an untrusted certificate", error: "returns an error" } as const;

/** The cause as a clause, such as "its BMC rejects the login". */
export const bmcFailureText = ({ cause }: PowerFailure): string => `its BMC ${cause ? verbs[cause] : "is not responding"}`;
