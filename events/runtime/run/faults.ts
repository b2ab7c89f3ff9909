// Derives from the end of a run whether its function is at fault, and where in the code.
import { dirname, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { functionsIn } from "../../bus/chain.ts";
import { runFinished } from "../../catalogue/run.ts";
import type { RunOutcome } from "../../runs/outcome.ts";
import { cut } from "../../util/text/sanitize.ts";
import type { RunContext } from "../context.ts";
import type { End } from "../control.ts";
import { blockedIn } from "./blocked.ts";
import { secretsOf } from "./masking.ts";

/** Returns whether a run was idle, and which functions are at fault for the way it ended. */
export function conductOf(
  { event, journal: { entries }, runtime, spec }: RunContext,
  end: Extract<End, { kind: "finish" }>,
): Pick<RunOutcome, "fault" | "idle"> {
  const blocked = blockedIn(entries);
  if (blocked && !blocked.waits) return { idle: true, ...(blocked.loop && { fault: { kind: "loop", functions: blocked.loop } }) };
  if (end.isSkipped) return { idle: true };
  if (end.status === "failed" && (spec.own || end.isBug)) return { fault: { kind: "error", functions: [spec.id] } };
  if (end.status === "ok") return spec.on === runFinished && !entries.some((entry) => "step" in entry) ? { idle: true } : {};
  const verdicts = entries.findLast((entry) => entry.is === "judged")?.verdicts ?? [];
  if (!verdicts.some(({ guard, says }) => guard === "budget" && says === "refuse")) return {};
  const causes = [...functionsIn(event), spec.id];
  const functions = runtime.specs.filter(({ id, own }) => own && causes.includes(id)).map(({ id }) => id);
  return { fault: { kind: "budget", functions, ...(functions.length === 0 && event.lsactor && { sender: event.lsactor }) } };
}

/** Adds the file and line to the reason of a failure, if a site's function threw or a built-in one has a bug. */
export function withLocation(end: End, error: unknown, { runtime, spec }: RunContext): End {
  const isBug = error instanceof TypeError || error instanceof ReferenceError || error instanceof RangeError;
  if (end.kind !== "finish" || end.status !== "failed" || !(spec.own || isBug)) return end;
  // A thrown string has no stack, so then only the file is known.
  const location = spec.own ? (siteLocationOf(error, spec.file) ?? spec.file) : framesOf(error)[0];
  // The journal truncates long reasons at their end.
  const reason = cut(secretsOf(runtime, spec).mask(end.reason), 1500);
  return { ...end, ...(isBug && { isBug }), ...(location && { reason: `${reason} (at ${location})` }) };
}

/** The folders of Lightsout's own code. In the published package, most of that code and the bundled libraries are in bundle/. */
const product = ["adapters", "bundle", "config", "events", "functions"].map((folder) =>
  fileURLToPath(new URL(`../../../${folder}/`, import.meta.url)),
);

const isProduct = (frame: string): boolean => product.some((folder) => frame.startsWith(folder));

/** The `path:line` that called the function which created `trace`, unless Lightsout's own code made that call. */
export function callerOutsideProduct(trace: Error | undefined): string | undefined {
  const [, caller] = framesOf(trace);
  return caller === undefined || isProduct(caller) ? undefined : caller;
}

/** The innermost frame of an error's stack that is in the site's code, as `path:line`. */
export function siteLocationOf(error: unknown, file: string | undefined): string | undefined {
  const isBeside = (frame: string): boolean => file !== undefined && frame.startsWith(dirname(file) + sep);
  return framesOf(error).find((frame) => !frame.includes(`${sep}node_modules${sep}`) && (isBeside(frame) || !isProduct(frame)));
}

/** Adds a `path:line` to an error's stack, for a location that was found in another process. */
export function withFrame<Thrown>(error: Thrown, location: string | undefined): Thrown {
  if (error instanceof Error && location !== undefined) error.stack = `${error.stack}\n    at ${location}:1`;
  return error;
}

/** The frames of an error's stack as `path:line`, the innermost first. */
function framesOf(error: unknown): string[] {
  const stack = error instanceof Error ? String(error.stack) : "";
  return Array.from(
    stack.matchAll(/^ +at (?:async )?(?:.*? \()??((?:file:\/\/)?\/.*):(\d+):\d+\)?$/gm),
    ([, file = "", line]) => `${pathOf(file)}:${line}`,
  );
}

function pathOf(file: string): string {
  try {
    return fileURLToPath(file);
  } catch {
    return file;
  }
}
