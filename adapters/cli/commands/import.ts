import { existsSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import type { Command } from "commander";
import { orFileError } from "../../files/error.ts";
import { readTextSync } from "../../files/read.ts";
import { Failure } from "../failure.ts";
import { asIs } from "../layout.ts";
import type { Shell } from "../shell.ts";

/** talhelper's files with variables, in the order in which it reads them. */
const talenvFiles = ["talenv.yaml", "talenv.sops.yaml", "talenv.yml", "talenv.sops.yml"];

/**
 * `import`: converts another tool's configuration into a section of `lightsout.yaml`. Sends no requests. It loads its converters on demand,
 * so that the other commands start without them.
 */
export function importCommand(program: Command, shell: Shell): void {
  const group = program.command("import").description("convert the configuration of another tool to a section for lightsout.yaml");
  const show = async ({ notes, section }: { notes: readonly string[]; section: object }) => {
    const { stringify } = await import("yaml");
    const text = stringify(section, { lineWidth: 0 });
    if (!shell.json) for (const note of notes) shell.hooks.err(`# ${note}`);
    shell.show({ section, notes }, () => asIs(text));
    return "ok" as const;
  };
  group
    .command("talhelper")
    .description("convert the machines of a talconfig.yaml; standard error lists what cannot be converted")
    .argument("<file>", "talconfig.yaml")
    .action(
      shell.action(async (file: string) => {
        const talconfig = read(file, "the talconfig.yaml that `talhelper genconfig` reads");
        const beside = (path: string) => (isAbsolute(path) ? path : join(dirname(file), path));
        const readBeside = (path: string) => readTextSync(beside(path), "machineConfig");
        const talenv = talenvFiles.filter((name) => existsSync(beside(name))).map(readBeside);
        const { importTalhelper } = await import("#adapters/machineconfig/mod.ts");
        const { talhelperSection } = await import("../imported/talhelper.ts");
        return show(
          talhelperSection(importTalhelper(talconfig, { name: file, talenv, env: shell.hooks.env, read: readBeside }), dirname(file)),
        );
      }),
    );
  group
    .command("nightwatch")
    .description("convert the nodes of Nightwatch's nodes.yml; standard error lists what cannot be converted")
    .argument("<file>", "nodes.yml")
    .action(
      shell.action(async (file: string) => {
        const { importNightwatch } = await import("#adapters/inventory/mod.ts");
        const nodes = importNightwatch(read(file, "the nodes.yml that Nightwatch reads"), file);
        const { nightwatchSection } = await import("../imported/nightwatch.ts");
        return show(nightwatchSection(nodes, { file, env: shell.hooks.env }));
      }),
    );
}

function read(file: string, what: string): string {
  const text = orFileError(() => readTextSync(file, "imported"));
  if (typeof text === "string") return text;
  throw new Failure("failed", text.message, { hint: text.systemCode ? `Name ${what}` : text.hint });
}
