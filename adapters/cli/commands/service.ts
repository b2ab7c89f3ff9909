import type { Command } from "commander";
import { shellWord } from "#plain";
import { Failure } from "../failure.ts";
import { defaultUrl } from "../logins.ts";
import type { Shell } from "../shell.ts";

interface InstallOptions {
  readonly config?: string;
  readonly plan?: boolean;
  readonly replaceUnit?: boolean;
}

/** `service install`: sets up the systemd service on this host. */
export function serviceCommand(program: Command, shell: Shell): void {
  program
    .command("service")
    .description("run Lightsout as a systemd service")
    .command("install")
    .description("set up and start the systemd service, or update it after an upgrade; needs root, and prints each change")
    .option("--config <file>", "the configuration to copy, unless the service has one (default: lightsout.yaml)")
    .option("--plan", "print the changes without making them")
    .option("--replace-unit", "replace a unit that was edited or installed by hand, and keep a copy")
    .action(
      shell.action(async ({ config, plan = false, replaceUnit = false }: InstallOptions) => {
        if (!shell.hooks.installService)
          throw new Failure("failed", "This program cannot install a service", { hint: "Use the lightsout command" });
        const result = await shell.hooks.installService({ config, plan, replaceUnit, say: shell.say });
        shell.show(result, () => {
          if (result.steps.length === 0) return ["The service is running and up to date. Nothing was changed"];
          if (plan) return ["Nothing was changed. To make these changes, run the command as root without --plan"];
          const { url = defaultUrl } = result;
          return [
            `The service is running. Its configuration is ${result.config}`,
            `Next, as root: lightsout status${url === defaultUrl ? "" : ` --url ${shellWord(url)}`}; journalctl -u lightsout`,
          ];
        });
        return "ok";
      }),
    );
}
