import type { Command } from "commander";
import { addSendOptions, type SendOptions, send } from "../orders.ts";
import { readRolloutScope } from "../rollout-scope.ts";
import type { Shell } from "../shell.ts";

interface FirmwareOptions extends SendOptions {
  readonly pool?: string;
  readonly all?: boolean;
  readonly now?: boolean;
  readonly confirm?: string;
}

/** `firmware`: rolls the declared firmware and BIOS settings out. */
export function firmwareCommand(program: Command, shell: Shell): void {
  const firmware = program
    .command("firmware")
    .description("roll out the declared firmware and BIOS settings; asks for approval")
    .argument("[machines...]")
    .option("--pool <pool>", "every machine of a pool")
    .option("--all", "every machine")
    .option("--now", "do not wait for the end of quiet hours")
    .option("--confirm <machine>", "repeat the machine's name; required for a control plane if the cluster has only one or two");
  addSendOptions(firmware).action(
    shell.action(async (names: readonly string[], { all, confirm, now, pool, ...rest }: FirmwareOptions) => {
      const { machines, what } = readRolloutScope("update", names, { all, pool });
      const event = { type: "firmware-rollout-requested", data: { machines, pool, now, confirm } };
      return send(shell, `firmware of ${what}`, event, { ...rest, asks: "The run shows any changes, and asks for approval first" });
    }),
  );
}
