import type { CliHooks } from "#adapters/cli/mod.ts";
import type { Part, Shape } from "./shape.ts";

export type CreateCli = (hooks: CliHooks) => { run(argv: readonly string[]): Promise<number> };

/** A list of arguments is described as this many. */
const maxArguments = 4;

/** Describes every command from its `--help`: its arguments, and its flags with their values and choices. */
export async function describeCommands(createCli: CreateCli): Promise<Part> {
  const takes: Record<string, Shape> = {};
  const visit = async (words: readonly string[]): Promise<void> => {
    const help = await helpOf(createCli, words);
    const sections = help.split(/\n\n+/);
    // A word that is no command gets the help of the command before it.
    if (!new RegExp(`^Usage: lightsout${words.map((word) => ` (\\S+\\|)?${word}\\S*`).join("")}`).test(help)) return;
    const entries = (heading: RegExp): string[] =>
      sections.filter((section) => heading.test(section)).flatMap((section) => section.split(/\n {2}(?=\S)/).slice(1));
    const given = (sections[0]?.match(/[<[][\w.|=-]+[>\]]/g) ?? []).filter((name) => name !== "[options]" && name !== "[command]");
    const explained = entries(/^Arguments:/);
    const positional = given.map((name, at) => {
      const entry = explained.find((text) => text.startsWith(`${name.replace(/^.|\.*.$/g, "")} `));
      return [`argument ${at + 1}${name.startsWith("[") ? "?" : ""}`, choicesIn(entry ?? "")];
    });
    const further = given.some((name) => name.includes("..."))
      ? Array.from({ length: maxArguments - given.length }, (_, at) => given.length + at)
      : [];
    const more = further.map((at) => [`argument ${at + 1}?`, "string"]);
    const has = Object.fromEntries([...positional, ...more, ...entries(/^Options:/).flatMap(flagsOf)]);
    takes[["lightsout", ...words].join(" ")] = { has };
    for (const entry of entries(/^(?!Usage|Arguments|(Global )?Options|Exit codes|Examples?)[A-Z][\w ]*:\n/)) {
      const names = /^[\w|-]+/.exec(entry)?.[0].split("|") ?? [];
      for (const name of names) if (name !== "help" && name !== "lightsout") await visit([...words, name]);
    }
  };
  await visit([]);
  return { gives: {}, takes, shapes: {} };
}

async function helpOf(createCli: CreateCli, words: readonly string[]): Promise<string> {
  const lines: string[] = [];
  const print = (line: string): void => void lines.push(line);
  const argv = words.length === 0 ? ["help", "--all"] : [...words, "--help"];
  const code = await createCli({ out: print, err: print, env: {} } as CliHooks).run(argv);
  if (code !== 0) throw new Error(`lightsout ${words.join(" ")} --help failed: ${lines.join("\n")}`);
  return lines.join("\n");
}

/** The flags of one entry, such as `-c, --config <file>  the configuration`. */
function flagsOf(entry: string): (readonly [string, Shape])[] {
  const [written = ""] = entry.split(/\s{2,}/);
  const value: Shape = written.includes("<") ? choicesIn(entry) : written.includes("[") ? { or: ["alone", "string"] } : "alone";
  return (written.match(/(?<=^| )--?[\w-]+/g) ?? []).filter((flag) => !/^(-h|--help)$/.test(flag)).map((flag) => [`${flag}?`, value]);
}

function choicesIn(entry: string): Shape {
  const choices = /\(choices:((?:\s*"[^"]*",?)+)/.exec(entry)?.[1]?.match(/"[^"]*"/g);
  return choices ? { or: choices } : "string";
}
