import { published, readResults } from "#test/ordinary/published.ts";
import { table } from "./markdown.ts";

/** The tables of docs/getting-started/what-happens-if.md, from the stored results of the ordinary failures. */
export const whatHappens = (): Readonly<Record<string, string>> => ({
  "worker-failures": resultTable("failures", "the worker"),
  "host-failures": resultTable("hypervisor", "the host"),
});

function resultTable(name: keyof typeof published, subject: string): string {
  const results = readResults();
  const describe = (id: string): string => {
    if (!results[id]) throw new Error(`The cell "${id}" has no stored result. Run: npm run tables -- --published`);
    const { seconds, work } = results[id];
    const time = seconds === null ? "never" : `${Math.max(1, Math.round(seconds / 60))} min`;
    return work.length === 0 ? `**${time}**` : `${time}: ${work.join(", ")}`;
  };
  const { columns, rows } = published[name];
  const cellsOf = (row: string): string[] => Object.keys(columns).map((column) => describe(`${name} / ${row} / ${column}`));
  return table(
    [subject, ...Object.values(columns)],
    Object.entries(rows).map(([row, words]) => [words, ...cellsOf(row)]),
  );
}
