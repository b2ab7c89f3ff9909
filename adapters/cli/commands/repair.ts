import { type Command, Option } from "commander";
import type { RepairLevel } from "#events";
import { repairLevels } from "#plain";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, sendToEach } from "../orders.ts";
import type { Shell } from "../shell.ts";

interface Options extends SendOptions, SelectOptions {
  readonly level?: RepairLevel;
  readonly confirm?: string;
}

/** `repair`: restarts a service of a sick machine, reboots it or cycles its power, until it serves. */
export function repairCommand(program: Command, shell: Shell): void {
  const command = program
    .command("repair")
    .description("repair an unhealthy machine with the least disruptive fix: kubelet restart, reboot or power cycle")
    .argument("[machines...]", "handled one at a time; stops at the first failure")
    .addOption(new Option("--level <level>", "only this level, even if it was tried before").choices(repairLevels))
    .option("--confirm <machine>", "repeat the machine's name; required if it runs Lightsout");
  addSelectOptions(addSendOptions(command)).action(
    shell.action((names: readonly string[], { confirm, level, ...given }: Options) =>
      sendToEach(shell, names, { what: "repair", type: "repair-requested", data: { confirm, level } }, given),
    ),
  );
}
