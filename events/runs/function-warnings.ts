// Mistakes in a site's function that do not stop it. Node runs these files without checking their types.

import { singleRecord } from "../store/typed-records.ts";
import type { FunctionSpec, FunctionWarning } from "./function.ts";

/** A warning that was found while a run executed. */
interface RunWarning extends FunctionWarning {
  /** ISO 8601. */
  readonly since: string;
}

/** The warnings of runs, by function. They count only for the code with this digest. */
export const runWarningsRecord = singleRecord<
  Readonly<Record<string, { readonly digest?: string | undefined; readonly warnings: readonly RunWarning[] }>>
>("seen", "functions.warnings");

/** The content of `runWarningsRecord`. */
export type RunWarnings = Awaited<ReturnType<typeof runWarningsRecord.get>>;

/** Two warnings are the same mistake if they need the same fix in the same line. Their texts quote values, which may differ. */
export const warningKey = ({ at, fix }: FunctionWarning): string => JSON.stringify([at, fix]);

/** The first warning of each mistake. */
export const distinctWarnings = (warnings: readonly FunctionWarning[]): FunctionWarning[] =>
  [...Map.groupBy(warnings, warningKey).values()].flatMap((same) => same.slice(0, 1));

/** The warnings that runs of the function's present code have found. */
export function runWarningsOf({ digest, id }: FunctionSpec, all: RunWarnings): readonly RunWarning[] {
  const stored = all?.[id];
  return stored && stored.digest === digest ? stored.warnings : [];
}

/**
 * All warnings about a function: those of its declaration, then those of its runs.
 *
 * @param clearedAt leaves out the warnings that runs found before then
 */
export function warningsOfFunction(spec: FunctionSpec, all?: RunWarnings, clearedAt = ""): FunctionWarning[] {
  const ofRuns = runWarningsOf(spec, all).filter(({ since }) => since >= clearedAt);
  const warnings = distinctWarnings([...(spec.declaration?.warnings ?? []), ...ofRuns]);
  return warnings.map(({ at = spec.file, fix, text }) => ({ ...(at && { at }), text, fix }));
}

/** A warning in one line. */
export const warningLine = ({ at, fix, text }: FunctionWarning): string => `${at ? `${at}: ` : ""}${text}. ${fix}`;

/** The warnings that loading these functions has found, one line each. */
export const loadWarnings = (functions: readonly FunctionSpec[]): string[] => [
  ...new Set(functions.flatMap((spec) => warningsOfFunction(spec).map(warningLine))),
];
