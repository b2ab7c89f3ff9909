/** One command of a page, and the output that the page shows of it. */
export interface Shown {
  readonly command: string;
  readonly lines: readonly string[];
}

type Part = Shown | { readonly scene: string };

/** Reads the commands after `$ ` in a page's `console` blocks, in order, and the `<!-- lab: … -->` instructions between them. */
export function transcript(page: string): Part[] {
  return [...page.matchAll(/^<!-- lab: (.+?) -->$|^```console\n([\s\S]*?)^```$/gm)].flatMap(([, scene, block = ""]): Part[] => {
    if (scene !== undefined) return [{ scene }];
    return block
      .split(/^\$ /m)
      .slice(1)
      .map((shown) => {
        const [command = "", ...lines] = shown.trimEnd().split("\n");
        return { command, lines };
      });
  });
}

/** Splits a command line at its spaces. Text in double quotes is one word. */
export const words = (line: string): string[] => [...line.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word);

/** Compares the outputs on a page with real ones. Values that vary are matched by their format, and run ids are remembered. */
export interface Comparison {
  /** The command with the ids that runs really have here. */
  real(command: string): string;
  /** Whether this is what the page shows. There `…` stands for anything on its line, and alone on a line for any lines. */
  matches(lines: readonly string[], output: string): boolean;
}

/** Patterns for the values that differ in every run, or with each new guard. */
const forms = {
  time: String.raw`(?:\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d|\d{4}-\d\d-\d\d`,
  uuid: "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}",
  digest: String.raw`\b[0-9a-f]{16}\b`,
  host: String.raw`(?<=\bhttp@)\S+`,
  port: String.raw`(?<=127\.0\.0\.1:)\d+`,
  guards: String.raw`(?<=\bguards: all )\d+|\d+(?= checked\))`,
  took: String.raw`\b\d+[hms](?: \d+[ms])?\b`,
  blanks: String.raw`\s{2,}`,
} as const;
const run = String.raw`\b[0-9a-f]{12}(?:[0-9a-f]{12})?\b`;
const parts = new RegExp(
  Object.entries({ ...forms, run, any: "…" })
    .map(([name, form]) => `(?<${name}>${form})`)
    .join("|"),
  "g",
);
const anyLines = String.raw`(?:.*\n)*?`;
const isTimed = (line = ""): boolean => /^\d\d:\d\d:\d\d {2}/.test(line);
const escaped = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");

/** Compares what one lab answers, from its first command to its last. */
export function comparison(): Comparison {
  /** Maps the first twelve digits of an id on the page to those of the real run. */
  const ids = new Map<string, string>();
  const idPattern = (id: string, fresh: Map<string, string>): string => {
    const key = id.slice(0, 12);
    const rest = id.length > 12 ? "[0-9a-f]{12}" : "";
    const known = ids.get(key) ?? (fresh.has(key) ? `\\k<${fresh.get(key)}>` : undefined);
    if (known !== undefined) return known + rest;
    const group = `run${fresh.size}`;
    fresh.set(key, group);
    return `(?<${group}>[0-9a-f]{12})${rest}`;
  };
  const pattern = (line: string, fresh: Map<string, string>): string => {
    let end = 0;
    let made = "";
    for (const { 0: part, index, groups = {} } of line.matchAll(parts)) {
      const form = Object.entries(forms).find(([name]) => groups[name] !== undefined)?.[1];
      made += escaped(line.slice(end, index)) + (groups.run ? idPattern(part, fresh) : groups.any ? ".*" : `(?:${form})`);
      end = index + part.length;
    }
    return made + escaped(line.slice(end));
  };
  return {
    real: (command) => command.replace(new RegExp(run, "g"), (id) => ids.get(id.slice(0, 12)) ?? id),
    matches(lines, output) {
      const fresh = new Map<string, string>();
      const linePattern = (line: string, index: number): string => {
        if (line.trim() === "…") return anyLines;
        // On a slow host, a run also shows steps in progress and retries between the lines on the page.
        return `${isTimed(line) && isTimed(lines[index - 1]) ? anyLines : ""}${pattern(line, fresh)}\\n`;
      };
      const wanted = lines.map(linePattern).join("");
      // A journal has a line with the date when the lab passes midnight.
      const found = new RegExp(`^${wanted}$`).exec(output === "" ? "" : `${output}\n`.replace(/^\d{4}-\d\d-\d\d\n/gm, ""));
      for (const [id, group] of found ? fresh : []) ids.set(id, found?.groups?.[group] ?? id);
      return found !== null;
    },
  };
}
