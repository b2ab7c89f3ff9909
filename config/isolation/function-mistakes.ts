// What can be wrong with a function's file, and what to do about it.
import { pathToFileURL } from "node:url";
import { builtinEvents, type EventDefinition, type FunctionSpec, LightsoutError, nearest } from "#events";
import { oldPortNames } from "#functions/deprecated.ts";
import { portNames } from "#functions/shared/define/define.ts";
import { triggerMistake } from "./function-triggers.ts";

/** Why a file's default export cannot run beside the site's functions that were loaded before it. */
export function mistakeIn(
  spec: Partial<FunctionSpec> | undefined,
  before: readonly FunctionSpec[],
): readonly [why: string, hint: string] | undefined {
  const { acts, handler, id, on, uses } = spec ?? {};
  if (typeof id !== "string" || typeof handler !== "function" || !Array.isArray(acts))
    return ["its default export is not a Lightsout function", "Write export default defineFunction(…), or move shared code to a subfolder"];
  if (!on) return [`on is ${on}`, "Check the event's name"];
  if (before.some((other) => other.id === id)) return [`the id "${id}" is used twice in this folder`, "Give it another id"];
  if (!Array.isArray(uses))
    return [`uses is ${JSON.stringify(uses)}, not a list of ports`, 'Write it like uses: ["inventory"], or uses: []'];
  const ofTrigger = triggerMistake({ acts, on }, before);
  if (ofTrigger) return ofTrigger;
  const isOwn = (event: EventDefinition): boolean => !builtinEvents.includes(event);
  const twin = isOwn(on) && before.find((other) => other.on.type === on.type && other.on !== on && isOwn(other.on));
  if (twin)
    return [`the event ${on.type} is defined twice, also for the function ${twin.id}`, "Define it once, in a subfolder, and import it"];
  const at = uses.findIndex((name) => !portNames.includes(name) && !oldPortNames.includes(name));
  if (at < 0) return undefined;
  const [similar] = nearest(String(uses[at]), portNames);
  return [
    `uses lists ${JSON.stringify(uses[at])}, which is not a port`,
    similar ? `Did you mean ${similar}?` : `Ports: ${portNames.join(", ")}`,
  ];
}

/** What to do about the errors that Node reports for code that a compiler accepts. */
const loadHints: readonly (readonly [RegExp, string])[] = [
  [/outside a module/, 'Set "type": "module" in the nearest package.json'],
  [/does not provide an export/, "Check the name. If it is a type, import it with `import type`"],
  [/ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX/, "Node.js only strips types: do not use enums, namespaces or parameter properties"],
  [
    /ERR_MODULE_NOT_FOUND/,
    "Include the file extension in local imports (./shared/link.ts), and install other packages with npm install in the functions folder",
  ],
];

/** Names the line of the file, which Node puts only into the error's stack. */
export function notLoaded(path: string, cause: unknown): LightsoutError {
  const stack = (cause instanceof Error && cause.stack) || "";
  const after = stack.split(pathToFileURL(path).href)[1] ?? stack.split(path)[1] ?? "";
  const line = /^(?:\?at=[\d.]+)?(:\d+)/.exec(after)?.[1] ?? "";
  const hint = loadHints.find(([pattern]) => pattern.test(String(cause)))?.[1] ?? "Correct the file, or move it out of the folder";
  return new LightsoutError("LO_FUNCTION", `${path}${line}: cannot be loaded: ${String(cause)}`, { hint, cause });
}
