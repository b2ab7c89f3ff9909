/** Where crash evidence comes from: the serial console, the BMC's log, the followed kernel log, and the kernel log on the machine. */
export const crashSources = ["console", "bmc-log", "kernel-stream", "kernel-log"] as const;
export type CrashSource = (typeof crashSources)[number];

/** An unplanned outage, as every role may see it. */
export interface CrashSummary {
  /** The number of the outage among those of its machine. */
  readonly outage: number;
  /** ISO 8601. */
  readonly start: string;
  /** The line that best explains it. Absent if no source has one. */
  readonly line?: string;
  readonly source?: CrashSource;
  /** How long before the outage the saved kernel log ends. Talos may not have written its last minute to disk. */
  readonly logEndsBeforeMs?: number;
}

/** What one source has of an outage. */
export interface CrashText {
  readonly source: CrashSource;
  readonly lines: readonly string[];
  /** Why the source could not be read. */
  readonly error?: string;
}

/** An unplanned outage with its full text, which can contain secrets. */
export interface Crash extends CrashSummary {
  readonly texts: readonly CrashText[];
}
