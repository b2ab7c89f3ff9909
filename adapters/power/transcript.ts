/** What a hardware test or a drill has sent to a BMC, and what the BMC has answered. Users send us these files, so the format is fixed. */

export const transcriptFormat = "lightsout-transcript-1";

/** The protocols whose drivers report their requests. */
export const transcribedKinds = ["redfish", "ipmi", "amt"] as const;
export type TranscribedKind = (typeof transcribedKinds)[number];

export const isTranscribed = (kind: string): kind is TranscribedKind => transcribedKinds.some((one) => one === kind);

/** One request and its response, without the login. */
export interface Traffic {
  /** Redfish: method and path. IPMI: network function and command, in hexadecimal. AMT: class and method. */
  readonly request: string;
  /** IPMI: the command's name and any text in the response, for the person who reviews the file. A replay ignores it. */
  readonly note?: string;
  readonly isWrite?: true;
  readonly ifMatch?: string;
  readonly body?: unknown;
  /** Absent if the BMC did not respond. */
  readonly answer?: {
    /** The HTTP status, or IPMI's completion code. */
    readonly status: number;
    readonly headers?: Readonly<Record<string, string>>;
    readonly body?: unknown;
  };
}

export interface TrafficListener {
  traffic(traffic: Traffic): void;
  /** A secret that the BMC has issued, such as a session token. */
  secret(secret: string): void;
}

/** Returns who listens to a machine's BMC now. */
export type Tap = (machine: string) => TrafficListener | undefined;

/** The capabilities that can be tested, with their titles. */
export const checkTitles = {
  identity: "identity",
  capabilities: "capabilities",
  "power-state": "power state",
  activity: "firmware activity",
  "boot-override": "read the boot override",
  "event-log": "event log",
  watts: "power draw",
  "set-override": "set a one-time boot",
  "clear-override": "clear the boot override",
  "graceful-off": "graceful shutdown",
  "power-on": "power on",
  "force-off": "force off",
  "repeat-off": "force off while off",
} as const;

export type CheckName = keyof typeof checkTitles;
export type CheckResult = "passed" | "failed" | "not-tried";

/** Times are milliseconds since the start of the transcript. No two are the same, so they also give the order. */
export interface TranscriptStep {
  readonly check: CheckName;
  readonly at: number;
  readonly tookMs: number;
  readonly result: CheckResult;
  /** The code of the error. Its text could name the user's machine. */
  readonly error?: string | undefined;
  /** What the driver has read, and must read again in a replay. */
  readonly expected?: unknown;
}

export interface Transcript {
  readonly format: typeof transcriptFormat;
  /** The version of Lightsout. */
  readonly lightsout: string;
  readonly source: "test-bmc" | "drill";
  readonly protocol: TranscribedKind;
  /** The name of the program, if the BMC is simulated. */
  readonly simulator?: string | undefined;
  readonly product: Readonly<Partial<Record<"manufacturer" | "model" | "firmware", string | undefined>>>;
  /** The keys of `bmc` that change what the driver sends. */
  readonly settings: Readonly<Partial<Record<"system" | "bootMode", string | undefined>>>;
  readonly steps: readonly TranscriptStep[];
  /** Each change of the power state that was read. */
  readonly power: readonly { readonly at: number; readonly state: "on" | "off" | "unknown" }[];
  /** `sameAs` replaces a long answer with the time of an earlier request that got the same. */
  readonly traffic: readonly (Traffic & { readonly at: number; readonly sameAs?: number })[];
}

/** The result of a capability that was tested any number of times. One failure decides. */
export function resultOf(steps: readonly Pick<TranscriptStep, "check" | "result">[], check: CheckName): CheckResult {
  const results = steps.filter((step) => step.check === check).map(({ result }) => result);
  return results.includes("failed") ? "failed" : results.includes("passed") ? "passed" : "not-tried";
}
