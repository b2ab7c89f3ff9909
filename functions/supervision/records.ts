import { type PauseSetting, singleRecord } from "#events";

/** What has gone wrong with one of the site's files, other than a run that failed. */
export interface FileFault {
  /**
   * `error`: its code failed outside a run. `counted`: it ended its process, and that run has failed. `not-loaded`: it is no usable
   * function. `disabled`: it keeps ending its process, and is no longer called.
   */
  readonly is: "error" | "counted" | "not-loaded" | "disabled";
  /** The digest of its code. Other code starts afresh. */
  readonly digest: string;
  readonly reason: string;
  /** ISO 8601. */
  readonly since: string;
  /** Absent if the file has never been loaded. */
  readonly function?: string;
  readonly isReplacement?: true;
  readonly run?: string;
  /** When it has ended its process, in milliseconds since the epoch. */
  readonly deaths?: readonly number[];
  /** Importing the file ends or blocks the process. */
  readonly isAtImport?: true;
}

/** The faults by file name. The empty name stands for the process as a whole. */
export const faultsRecord = singleRecord<Readonly<Record<string, FileFault>>>("seen", "functions.faults");

/** Whether the fault keeps the file's function from running. */
export const isUnusable = (fault: FileFault, pause: PauseSetting | undefined): boolean =>
  fault.is === "not-loaded" || (fault.is === "disabled" && !isResumed(fault, pause));

/** Whether a person has resumed the function since its fault. */
export const isResumed = ({ since }: FileFault, pause: PauseSetting | undefined): boolean =>
  pause !== undefined && !pause.isPaused && pause.since >= since;
