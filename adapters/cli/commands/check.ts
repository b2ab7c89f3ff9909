import type { Command } from "commander";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, sendToEach } from "../orders.ts";
import type { Shell } from "../shell.ts";

interface Options extends SendOptions, SelectOptions {
  readonly only?: string;
  readonly confirm?: string;
}

/** `check`: runs the checks of a machine's pool, for example as burn-in. */
export function checkCommand(program: Command, shell: Shell): void {
  const command = program
    .command("check")
    .description("run a machine's checks, for example as burn-in; a Job drains it, and leaves it cordoned if it fails")
    .argument("[machines...]", "several are handled one at a time, until one fails")
    .option("--only <check>", "only the check with this name")
    .option("--confirm <machine>", "the machine's name again; needed to drain one that runs Lightsout");
  addSelectOptions(addSendOptions(command)).action(
    shell.action((names: readonly string[], { confirm, only, ...given }: Options) =>
      sendToEach(shell, names, { what: "check", type: "check-requested", data: { confirm, only } }, given),
    ),
  );
}
