import type { Command } from "commander";
import type { VendorReport } from "#adapters/operator/port.ts";
import { segment } from "../client.ts";
import { asIs } from "../layout.ts";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, sendToEach } from "../orders.ts";
import { readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";

/** `gpus repair`, `gpus report` and `gpus release`. */
export function gpuRepairCommands(gpus: Command, shell: Shell): void {
  const repair = gpus
    .command("repair")
    .description("repair faulty GPUs as far as gpuFaults allows, even during a mass failure or with the budget used up")
    .argument("[machines...]", "handled one at a time; stops at the first failure")
    .option("--confirm <machine>", "repeat the machine's name; required if it runs Lightsout");
  addSelectOptions(addSendOptions(repair)).action(
    shell.action((names: readonly string[], { confirm, ...given }: SendOptions & SelectOptions & { readonly confirm?: string }) =>
      sendToEach(shell, names, { what: "repair the GPUs of", type: "gpu-repair-requested", data: { confirm } }, given),
    ),
  );

  gpus
    .command("report")
    .description("print the report for the vendor: serials, Xids with times, what was tried, and the BMC's event log")
    .argument("<machine>")
    .option("--now", "create a new report instead of printing the last stored one")
    .option("--all", "print all stored reports, newest first")
    .action(
      shell.action(async (machine: string, { all = false, now = false }: { readonly all?: boolean; readonly now?: boolean }) => {
        const path = `/v1/machines/${segment(readMachine(machine))}/gpu-reports?now=${now}`;
        const reports = (await shell.client.get<{ reports: readonly VendorReport[] }>(path)).reports.slice(0, all ? undefined : 1);
        shell.show({ reports }, () => asIs(reports.map(({ text }) => text).join("\n\n")));
        return "ok";
      }),
    );

  const release = gpus
    .command("release")
    .description("allow GPU pods again on a machine with a GPU that is out of service; nothing is restarted or checked")
    .argument("[machines...]", "handled one at a time; stops at the first failure");
  addSelectOptions(addSendOptions(release)).action(
    shell.action((names: readonly string[], given: SendOptions & SelectOptions) =>
      sendToEach(shell, names, { what: "release the GPUs of", type: "gpu-release-requested" }, given),
    ),
  );
}
