import type { Command } from "commander";
import { drillWithTranscript } from "../drill-transcript.ts";
import { type DrillOptions, drillData, drillGroup } from "../drills.ts";
import { type FlashOptions, interruptFlashOption, requireOneFlash } from "../interrupt-flash.ts";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, sendToEach } from "../orders.ts";
import type { Shell } from "../shell.ts";

type Options = SendOptions & SelectOptions & { readonly confirm?: string };

/** Orders that take a machine out of service, for one machine or several: `rebuild`, `install`, `drill`, `revive`, `remove` and `retire`. */
export function maintenanceCommands(program: Command, shell: Shell): void {
  const command = (name: string, description: string, needsConfirm: string, yesHelp?: string) =>
    addSelectOptions(
      addSendOptions(
        program
          .command(name)
          .description(description)
          .argument("[machines...]", "handled one at a time; stops at the first failure")
          .option("--confirm <machine>", `repeat the machine's name; required if it ${needsConfirm}`),
      ),
      yesHelp,
    );

  command("rebuild", "wipe a machine and install it again with its declared configuration", "runs Lightsout or is the only control plane")
    .option("--last-booted", "with talos.follow: install the last configuration that survived a boot, not the latest one")
    .action(
      shell.action(async (names: readonly string[], { confirm, lastBooted, ...given }: Options & { lastBooted?: true }) => {
        const asks = "The run shows the disk's serial and asks for approval before wiping it, unless the machine is declared disposable";
        return sendToEach(shell, names, { what: "rebuild", type: "rebuild-requested", data: { confirm, lastBooted }, asks }, given);
      }),
    );

  command("install", "install a machine that is off or in maintenance mode, and that is not part of the cluster", "runs Lightsout").action(
    shell.action(async (names: readonly string[], { confirm, ...given }: Options) => {
      const asks = "The run asks for approval before writing to the disk, unless the machine is declared disposable";
      return sendToEach(shell, names, { what: "install", type: "install-requested", data: { confirm }, asks }, given);
    }),
  );

  command(
    "drill",
    "test recovery by draining, power-cycling and timing a machine; required for trust `auto`; asks for approval, once per pool or rack",
    "runs Lightsout",
    "with --pool or --rack: do not prompt; the drill still waits for an approval, and prints the `lightsout approve` command for it",
  )
    .option("--now", "do not wait for the end of quiet hours")
    .option("--force-off", "test the forced power-off even on a control plane or storage node, if the drain leaves pods, or with --yes")
    .option("--no-force-off", "skip the forced power-off")
    .option("--manual-reboot", "calibrate the boot signal without Talos: the drill waits for you to reboot from the operating system")
    .option("--transcript <file>", "follow the drill of one machine, and write an anonymous transcript of its BMC, as test-bmc does")
    .action(
      shell.action(async (names: readonly string[], { transcript, ...options }: Options & DrillOptions & { transcript?: string }) => {
        if (transcript !== undefined) return drillWithTranscript(shell, names, transcript, options);
        const { atOnce = 1, plan, pool, rack } = options;
        if ((pool ?? rack) !== undefined && atOnce === 1 && !plan) return drillGroup(shell, names, options);
        const asks = "The run asks for approval before draining the machine";
        return sendToEach(shell, names, { what: "drill", type: "drill-requested", data: drillData(options), asks }, options);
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
    "revive an unresponsive BMC: try one restart, then ask for approval to shut down the machine and turn its outlets off and on",
    "runs Lightsout",
  )
    .option("--hard", "for a hung machine: continue even if the cluster is unreachable")
    .addOption(interruptFlashOption())
    .action(
      shell.action(async (names: readonly string[], options: Options & FlashOptions & { readonly hard?: boolean }) => {
        const { confirm, hard, interruptFlash, ...given } = options;
        requireOneFlash(interruptFlash, names, given);
        const asks = "The run asks for approval before turning off the outlets";
        return sendToEach(shell, names, { what: "revive", type: "revive-requested", data: { confirm, hard, interruptFlash }, asks }, given);
      }),
    );

  command(
    "remove",
    "remove a machine from the cluster: drain it, leave etcd, power it off and delete its Node; asks for approval",
    "runs Lightsout",
  )
    .option("--wipe", "also wipe its system disk; other disks keep their data")
    .action(
      shell.action(async (names: readonly string[], { confirm, wipe, ...given }: Options & { readonly wipe?: boolean }) => {
        const asks = "The run asks for approval before draining the machine";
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
