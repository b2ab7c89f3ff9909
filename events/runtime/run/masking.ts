// Masks secrets in the arguments of a run's steps and in its journal entries. Lists, logs and events are derived from these two.

import { createSecrets, type SiteSecrets } from "../../bus/secrets.ts";
import type { EventDefinition } from "../../catalogue/define-event.ts";
import { builtinEvents } from "../../catalogue/shadowing.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import type { Fact } from "../../runs/journal.ts";
import { TerminalError } from "../../util/errors.ts";
import { isPlain } from "../../util/json.ts";
import type { BaseContext, RunContext } from "../context.ts";
import type { FunctionStep } from "../function-step.ts";

const none = createSecrets();

/** The secrets to mask for a function. A built-in function has none, and guards read its results as they are stored. */
export const secretsOf = ({ secrets }: Pick<BaseContext, "secrets">, { own, uses }: FunctionSpec): SiteSecrets =>
  own || uses.includes("secrets") ? secrets : none;

/**
 * The fields of journal entries and step options that people read. The other fields are not masked, because the runtime decides by them.
 */
const shownFields = ["ask", "before", "error", "note", "plan", "reason", "seen", "undo"];

function maskFields<Fields extends object>(secrets: SiteSecrets, fields: Fields, keys = shownFields): Fields {
  let masked = fields;
  for (const key of keys) {
    const value: unknown = Reflect.get(fields, key);
    const shown = secrets.mask(value);
    if (shown !== value) masked = { ...masked, [key]: shown };
  }
  return masked;
}

/** Returns a journal entry in the form in which it is stored, with its secrets masked or sealed. */
export function maskFact(runtime: Pick<BaseContext, "secrets">, spec: FunctionSpec, fact: Fact): Fact {
  const secrets = secretsOf(runtime, spec);
  // A built-in function reads no secrets, but it quotes pods and devices.
  if (secrets === none) return maskFields(runtime.secrets, fact, ["ask", "before", "error", "reason", "seen"]);
  if (fact.is === "waiting" && fact.overdue) return { ...fact, overdue: secrets.whole.mask(fact.overdue) };
  if (fact.is === "obliged") return { ...fact, obligation: maskFields(secrets, fact.obligation) };
  if (fact.is === "finished" && fact.result) return { ...maskFields(secrets, fact), result: secrets.mask(fact.result) };
  if (fact.is !== "done" || fact.result === undefined) return maskFields(secrets, fact);
  const result = secrets.seal(fact.result);
  return result === fact.result ? fact : { ...fact, result, masked: true };
}

/**
 * The steps that change no machine. The name of any other step must not depend on a secret, because the step could be repeated when the
 * secret is rotated.
 */
const repeatable = ["approve", "emit", "notify", "read", "run", "sleep", "until", "waitFor"];
/** The methods of `step` that take no step name. */
const unnamed = ["approved", "endsAs", "left"];

/** The same steps, with the secrets in their names, texts and options masked. */
export function withMaskedArguments(step: FunctionStep, { journal, runtime, spec }: RunContext): FunctionStep {
  const secrets = secretsOf(runtime, spec);
  if (secrets === none) return step;
  const maskName = (kind: string, name: string): string => {
    const masked = (repeatable.includes(kind) ? secrets : secrets.whole).mask(name);
    // A step that began before its secret was configured keeps its name.
    if (masked === name || journal.entries.some((entry) => "step" in entry && entry.step.startsWith(name))) return name;
    if (repeatable.includes(kind)) return masked;
    throw new TerminalError(`The name of step "${masked}" contains a secret`, { hint: "Rename the step" });
  };
  const maskArgument = (kind: string, given: unknown): unknown => {
    if (typeof given === "string") return (kind === "notify" ? secrets : secrets.whole).mask(given);
    return isPlain(given) ? maskFields(secrets, given) : given;
  };
  const maskRest = (kind: string, rest: readonly unknown[]): readonly unknown[] => {
    if (kind !== "emit" && kind !== "invoke") return rest.map((given) => maskArgument(kind, given));
    const [event, data, ...options] = rest;
    // The bus seals the data of a site's own events.
    return builtinEvents.includes(event as EventDefinition) ? [event, maskArgument(kind, secrets.whole.mask(data)), ...options] : rest;
  };
  const members = Object.entries(step).map(([kind, member]) => {
    if (typeof member !== "function") return [kind, member];
    if (unnamed.includes(kind)) return [kind, (...given: unknown[]) => member(...maskRest(kind, given))];
    return [kind, async (name: string, ...rest: unknown[]) => await member(maskName(kind, name), ...maskRest(kind, rest))];
  });
  return Object.fromEntries(members);
}
