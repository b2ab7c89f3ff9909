import { type PauseSetting, singleRecord } from "#events";

/** A fault of one of the site's files, other than a failed run. */
export interface FileFault {
  /**
   * `error`: the file's code failed outside a run. `counted`: the code crashed its process, and the run that was executing has failed.
   * `not-loaded`: the file does not provide a usable function. `disabled`: the code keeps crashing its process, and is no longer called.
   */
  readonly is: "error" | "counted" | "not-loaded" | "disabled";
  /** The digest of the file's code. The fault no longer applies when the code changes. */
  readonly digest: string;
  readonly reason: string;
  /** ISO 8601. */
  readonly since: string;
  /** Absent if the file has never been loaded. */
  readonly function?: string;
  readonly isReplacement?: true;
  readonly run?: string;
  /** The times at which the file's code crashed its process, in milliseconds since the epoch. */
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
