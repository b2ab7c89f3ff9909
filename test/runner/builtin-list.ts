import { runbookDescriptions } from "#functions/shared/rules/descriptions.ts";
import { files } from "#test/docs/pages.ts";
import { features } from "./layers.ts";

const variableOf = (id: string): string => id.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());

function pathOf(id: string): string {
  const [file] = features.flatMap((feature) => files(`${feature}${id}.ts`));
  if (file === undefined) throw new Error(`The runbook ${id} has a description, but no file. Create functions/<feature>/${id}.ts`);
  return file.replace("functions/", "./");
}

/** The text of `functions/builtin.ts`. The package is bundled, so it cannot list its folders when it starts. */
export function builtinList(): string {
  const ids = Object.keys(runbookDescriptions);
  return [
    "// `npm run generate` writes this file from shared/rules/descriptions.ts.",
    "// biome-ignore-all assist/source/organizeImports: the imports have the order of the list",
    'import type { FunctionSpec } from "#events";',
    ...ids.map((id) => `import ${variableOf(id)} from "${pathOf(id)}";`),
    "",
    "/** Every built-in runbook. */",
    "export const builtinFunctions: readonly FunctionSpec[] = [",
    ...ids.map((id) => `  ${variableOf(id)},`),
    "];\n",
  ].join("\n");
}
