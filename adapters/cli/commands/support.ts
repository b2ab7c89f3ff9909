import type { Command } from "commander";
import { siteDefault, useConfig } from "../config-choice.ts";
import { Failure } from "../failure.ts";
import { readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { maxSupportMachines, type SupportOptions } from "../support-hooks.ts";
import { paint } from "../text.ts";

type Flags = Pick<SupportOptions, "doctor" | "log"> & { readonly config?: string; readonly out?: string };

const unreadSecrets =
  "some of your secrets could not be read, so messages were not searched for them. Use the server's user, environment and --config.";

/** `support`: writes one file for a bug report. It needs neither a server nor a valid configuration. */
export function supportCommand(program: Command, shell: Shell): void {
  program
    .command("support")
    .description("write one file for a bug report, with secrets removed; also works while the server is down")
    .argument("[machines...]", `cover these machines in detail (default: up to ${maxSupportMachines}, those with problems first)`)
    .option("--config <file>", `the configuration ${siteDefault}`)
    .option("--log <file>", "include the end of this Lightsout log file")
    .option("--out <file>", "the file to create (default: lightsout-support-<time>.json)")
    .option("--no-doctor", "skip the checks that contact BMCs and the cluster")
    .action(
      shell.action(async (names: readonly string[], flags: Flags) => {
        const { clock, hooks } = shell;
        if (!hooks.support) throw new Failure("failed", "This program cannot write a bundle", { hint: "Use the lightsout command" });
        const machines = [...new Set(names.map(readMachine))];
        if (machines.length > maxSupportMachines) {
          throw new Failure("usage", `A bundle covers up to ${maxSupportMachines} machines, not ${machines.length}`, {
            hint: "Specify a few machines that show the problem",
          });
        }
        const time = new Date(clock.now()).toISOString().replace(/[-:]|\.\d+/g, "");
        const { dropRoot, file } = await useConfig(shell, { given: flags.config, use: "optional" });
        shell.say("Collecting. This can take a few minutes if devices do not respond.");
        const result = await hooks.support({
          ...flags,
          config: file,
          dropRoot,
          out: flags.out ?? `lightsout-support-${time}.json`,
          machines,
          version: program.version(),
          get: (path) => shell.client.get(path),
        });
        shell.show(result, () => [
          ...result.missing.map((what) => `${paint("yellow", "Not included:")} ${what}`),
          ...(result.knowsSecrets ? [] : [`${paint("yellow", "Warning:")} ${unreadSecrets}`]),
          `Wrote ${result.file} (${Math.ceil(result.bytes / 1000)} kB). Nothing was uploaded.`,
          "Read it before you share it: it contains names, addresses, serial numbers and error messages.",
        ]);
        return "ok";
      }),
    );
}
