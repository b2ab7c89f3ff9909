import { basename, relative } from "node:path";
import { builtinFunctions } from "#config/wire/functions.ts";
import { runbookDescriptions } from "#functions/shared/rules/descriptions.ts";
import { features } from "#test/runner/layers.ts";
import { code, table } from "./markdown.ts";
import { files } from "./pages.ts";

/** The path of a built-in function's file, from the root of the checkout. */
export function runbookFile(id: string): string {
  const [file] = files(...features.map((feature) => `${feature}${id}.ts`));
  if (file === undefined) throw new Error(`no feature has ${id}.ts at its top: name the file after the runbook's id`);
  return file;
}

/** The tables of functions/README.md, one for each feature that has runbooks. */
export function runbookTables(): string {
  const sorted = builtinFunctions.toSorted((one, other) => one.id.localeCompare(other.id, "en"));
  const runbooks = sorted.map(({ id, on }) => ({ id, event: on.type, file: runbookFile(id) }));
  const sections = features.toSorted().flatMap((feature) => {
    const rows = runbooks
      .filter(({ file }) => file.startsWith(feature))
      .map(({ event, file, id }) => [`[${id}](${relative("functions", file)})`, code(event), runbookDescriptions[id]]);
    return rows.length === 0 ? [] : [`## ${basename(feature)}`, table(["runbook", "event", "what it does"], rows)];
  });
  return sections.join("\n\n");
}
