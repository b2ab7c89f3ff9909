import { helpSections, type ProblemHelp } from "#events/problems/help/mod.ts";
import { diagnosisMeanings } from "#functions/repair/controllers/diagnosis/codes.ts";
import { code, table } from "./markdown.ts";

/** The troubleshooting entries as Markdown. Each kind is a heading, so that pages can link to it. */
export const problems = (): string =>
  Object.entries(helpSections)
    .flatMap(([heading, kinds]) => [`## ${heading}`, ...Object.entries(kinds).flatMap(([kind, help]) => paragraphs(kind, help))])
    .join("\n\n");

function paragraphs(kind: string, { causes, meaning, notes, steps }: ProblemHelp): string[] {
  const list = steps.map(({ command, text }) => (command === undefined ? `- ${text}.` : `- ${text}: ${code(command)}`));
  return [`### ${kind}`, meaning, `Likely causes: ${causes}`, list.join("\n"), ...(notes ? [notes.join(" ")] : [])];
}

/** The table of diagnosis codes. */
export const diagnoses = (): string =>
  table(
    ["code", "meaning"],
    Object.entries(diagnosisMeanings).map(([name, meaning]) => [code(name), meaning]),
  );
