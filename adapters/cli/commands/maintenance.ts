import type { Command } from "commander";
import { type DrillOptions, drillGroup } from "../drills.ts";
import { type FlashOptions, interruptFlashOption, requireOneFlash } from "../interrupt-flash.ts";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, sendToEach } from "../orders.ts";
import type { Shell } from "../shell.ts";

type Options = SendOptions & SelectOptions & { readonly confirm?: string };

/** Orders that take a machine out of service, for one machine or several: `rebuild`, `install`, `drill`, `revive`, `remove` and `retire`. */
export function maintenanceCommands(program: Command, shell: Shell): void {
  const command = (name: string, description: string, needsConfirm: string) =>
    addSelectOptions(
      addSendOptions(
        program
          .command(name)
          .description(description)
          .argument("[machines...]", "several are handled one at a time, until one fails")
          .option("--confirm <machine>", `the machine's name again; needed if it ${needsConfirm}`),
      ),
    );

  command(
    "rebuild",
    "wipe a machine and install it again with its declared configuration",
    "runs Lightsout or is the only control plane",
  ).action(
    shell.action(async (names: readonly string[], { confirm, ...given }: Options) => {
      const asks = "Before it wipes a disk it asks you, and shows the disk's serial, unless the machine is declared disposable";
      return sendToEach(shell, names, { what: "rebuild", type: "rebuild-requested", data: { confirm }, asks }, given);
    }),
  );

  command("install", "install a machine that is off or in maintenance mode, and that is not part of the cluster", "runs Lightsout").action(
    shell.action(async (names: readonly string[], { confirm, ...given }: Options) => {
      const asks = "Before it writes to the disk it asks you, unless the machine is declared disposable";
      return sendToEach(shell, names, { what: "install", type: "install-requested", data: { confirm }, asks }, given);
    }),
  );

  command(
    "drill",
    "drain a machine, switch it off and on, and measure how long that takes; trust `auto` requires it; asks first, and once for a pool or a rack",
    "runs Lightsout",
  )
    .option("--now", "do not wait for the end of quiet hours")
    .option("--manual-reboot", "calibrate the boot signal without Talos: the drill waits for you to reboot the machine from inside")
    .action(
      shell.action(async (names: readonly string[], { confirm, manualReboot, now, ...given }: Options & DrillOptions) => {
        const { atOnce = 1, plan, pool, rack } = given;
        if ((pool ?? rack) !== undefined && atOnce === 1 && !plan)
          return drillGroup(shell, names, { ...given, confirm, manualReboot, now });
        return sendToEach(
          shell,
          names,
          {
            what: "drill",
            type: "drill-requested",
            data: { confirm, manualReboot, now },
            asks: "Before it drains the machine it asks you",
          },
          given,
        );
      }),
    );

  command(
    "restart-bmc",
    "restart a machine's BMC once, over Redfish or IPMI; the machine keeps running",
    "had a BMC restart in the last hour",
  ).action(
    shell.action(async (names: readonly string[], { confirm, ...given }: Options) =>
      sendToEach(shell, names, { what: "restart the BMC of", type: "bmc-restart-requested", data: { confirm } }, given),
    ),
  );

  command(
    "revive",
    "revive an unresponsive BMC: tries one restart, then asks to shut the machine down and cut its mains once",
    "runs Lightsout",
  )
    .option("--hard", "for a machine that hangs: do not wait for a cluster that does not answer")
    .addOption(interruptFlashOption())
    .action(
      shell.action(async (names: readonly string[], options: Options & FlashOptions & { readonly hard?: boolean }) => {
        const { confirm, hard, interruptFlash, ...given } = options;
        requireOneFlash(interruptFlash, names, given);
        const asks = "Before it cuts the power it asks you";
        return sendToEach(shell, names, { what: "revive", type: "revive-requested", data: { confirm, hard, interruptFlash }, asks }, given);
      }),
    );

  command(
    "remove",
    "remove a machine from the cluster: drain it, leave etcd, power it off and delete its Node; asks first",
    "runs Lightsout",
  )
    .option("--wipe", "also wipe its system disk; other disks keep their data")
    .action(
      shell.action(async (names: readonly string[], { confirm, wipe, ...given }: Options & { readonly wipe?: boolean }) => {
        const asks = "Before it drains the machine it asks you";
        return sendToEach(shell, names, { what: "remove", type: "removal-requested", data: { confirm, wipe }, asks }, given);
      }),
    );

  command(
    "retire",
    "stop recovering and waking a machine until `power on`, `install` or `rebuild`; it is not drained or powered off, and stays in the cluster (see `remove`)",
    "would be left half installed",
  ).action(
    shell.action(async (names: readonly string[], { confirm, reason, ...given }: Options) => {
      const data = { confirm, reason: reason === undefined ? "retired" : `retired: ${reason}` };
      return sendToEach(shell, names, { what: "retire", type: "node-retired", data }, given);
    }),
  );
}
