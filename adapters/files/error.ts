import { LightsoutError } from "#plain";

/** A file cannot be read, is too large, or is no text. Quotes nothing of its content. */
export class FileError extends LightsoutError {
  /** Completes the sentence "The file …". */
  readonly reason: string;
  declare readonly hint: string;
  /** Such as `ENOENT`, if the system refused the file. */
  readonly systemCode: string | undefined;
  /** The line that cannot be read, if the fault is in one. */
  readonly line: number | undefined;

  constructor(file: string, reason: string, details: { readonly hint: string; readonly systemCode?: string; readonly line?: number }) {
    super("LO_CONFIG", `${file} ${reason}`, details);
    this.reason = reason;
    this.systemCode = details.systemCode;
    this.line = details.line;
  }
}

/** Returns the `FileError` that `read` throws, for callers that collect problems. */
export function orFileError<T>(read: () => T): T | FileError {
  try {
    return read();
  } catch (error) {
    if (error instanceof FileError) return error;
    throw error;
  }
}

/** Whether reading failed because there is no such file. */
export const isAbsent = (error: unknown): boolean => error instanceof FileError && error.systemCode === "ENOENT";
