import type { FunctionSpec } from "#events";
import { countUnclearResults, guessedOldResult } from "#functions/shared/define/compat/old-result.ts";
import { readSources } from "../../isolation/function-sources.ts";
import { type DoctorFinding, ok, warning } from "./check.ts";

const name = "API version";

/** Names each guess about a site's function that declares no API version. A function without acts needs no guess. */
export function checkApiVersion(spec: FunctionSpec): DoctorFinding[] {
  const { acts, apiVersion, file, gatesEarly, id } = spec;
  if (apiVersion || file === undefined || acts.length === 0) return [];
  const oldHandler = guessedOldResult(spec);
  const unclear = countUnclearResults(readSources(file).join(";\n")) - countUnclearResults(oldHandler ?? "");
  const guesses = [
    gatesEarly && "Lightsout guesses that it does not await permit.gate(), and passes the gate before each action starts",
    oldHandler && "Lightsout guesses that it expects text from takeOutOfService, and returns text",
    unclear > 0 &&
      `Lightsout cannot tell how it uses the result of takeOutOfService, and guesses ${oldHandler ? "text" : "an object"}. If that is wrong, a run may end ok without acting`,
  ].filter((guess) => typeof guess === "string");
  const undeclared = `${id} declares no apiVersion`;
  if (guesses.length === 0) return [ok(name, `${undeclared}. Lightsout guesses 2 from its source text`)];
  const todo = `In ${file}, set apiVersion: 2 if it awaits every gate and reads .power from takeOutOfService, or apiVersion: 1 if it was written for 0.1.0`;
  return guesses.map((guess) => warning(name, `${undeclared}. ${guess}`, todo));
}
