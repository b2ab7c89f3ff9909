import { explain, LightsoutError } from "../util/errors.ts";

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

const words = { login: "login rejected", certificate: "certificate not trusted", error: "error" } as const;

/** The cause in a few words, for a table. */
export const powerFailureText = ({ cause }: PowerFailure): string => (cause ? words[cause] : "no answer");

const verbs = { login: "rejects the login", certificate: "has an untrusted certificate", error: "returns an error" } as const;

/** The cause as a clause, such as "its BMC rejects the login". */
export const bmcFailureText = ({ cause }: PowerFailure): string => `its BMC ${cause ? verbs[cause] : "is not responding"}`;
