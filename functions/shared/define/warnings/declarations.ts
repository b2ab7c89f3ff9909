// Finds the warnings that are known as soon as a file has been imported.
import {
  declaringCalls,
  distinctWarnings,
  type EventDefinition,
  type FunctionSpec,
  type FunctionWarning,
  nearest,
  shadowsBuiltin,
  siteLocationOf,
} from "#events";
import { isRunbookId, runbookDescriptions } from "../../rules/descriptions.ts";
import { callback, isEvent, located, type Mistake, mistakesInCall, options, type Shape } from "./shapes.ts";
import { eventSignatures } from "./signatures.ts";

/** The warnings about the call that defined one of the site's events. */
export function eventWarnings(event: EventDefinition): FunctionWarning[] {
  const call = declaringCalls.get(event);
  if (!call) return [];
  const mistakes = mistakesInCall(call.name, eventSignatures[call.name], call.args);
  if (shadowsBuiltin(event))
    mistakes.push({
      text: `your event "${event.type}" has the name of a built-in event, so it is not received when Lightsout sends that event`,
      fix: `Import the built-in event from "lightsout", or give yours another name than ${event.type}`,
    });
  return mistakes.map((mistake) => located(mistake, siteLocationOf(call.trace, undefined)));
}

function mistakesInId({ id, replaces }: FunctionSpec): Mistake[] {
  if (typeof id !== "string" || isRunbookId(id) === (replaces === true)) return [];
  if (!replaces) {
    const text = `the id "${id}" belongs to a built-in function, so your function replaces it, and the built-in one does not run`;
    return [{ text, fix: "Choose another id to run both, or set replaces: true" }];
  }
  const [near] = nearest(id, Object.keys(runbookDescriptions).toSorted(), 1);
  const text = `replaces is set, but no built-in function has the id "${id}"`;
  return [{ text, fix: near ? `Set id to "${near}", or remove replaces` : "Remove replaces" }];
}

/**
 * Returns the location of a function's declaration, and the warnings about it.
 *
 * @param args the arguments of `defineFunction`
 * @param shapes the expected shape of each option
 */
export function checkDeclaration(
  spec: FunctionSpec,
  args: readonly unknown[],
  shapes: Readonly<Record<string, Shape>>,
): NonNullable<FunctionSpec["declaration"]> {
  const at = siteLocationOf(new Error(), undefined);
  const mistakes = [...mistakesInId(spec), ...mistakesInCall("defineFunction", { options: options(shapes), handler: callback }, args)];
  const ofEvents = [spec.on, spec.cancelOn, spec.overtakenBy].filter(isEvent).flatMap(eventWarnings);
  return { at, warnings: distinctWarnings([...mistakes.map((mistake) => located(mistake, at)), ...ofEvents]) };
}

/** Adds the warnings of the other events that a function's file defines, such as those that it waits for. */
export function withEventWarnings(spec: FunctionSpec, events: readonly EventDefinition[]): FunctionSpec {
  const warnings = distinctWarnings([...(spec.declaration?.warnings ?? []), ...events.flatMap(eventWarnings)]);
  return { ...spec, declaration: { ...spec.declaration, warnings } };
}
