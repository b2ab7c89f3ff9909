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
    .description("run a machine's checks, for example as burn-in; a Job check drains the machine and leaves it cordoned on failure")
    .argument("[machines...]", "handled one at a time; stops at the first failure")
    .option("--only <check>", "only the check with this name")
    .option("--confirm <machine>", "repeat the machine's name; required to drain a machine that runs Lightsout");
  addSelectOptions(addSendOptions(command)).action(
    shell.action((names: readonly string[], { confirm, only, ...given }: Options) =>
      sendToEach(shell, names, { what: "check", type: "check-requested", data: { confirm, only } }, given),
    ),
  );
}
