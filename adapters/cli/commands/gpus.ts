import type { Command } from "commander";
import type { GpuFaultRow, GpuList, GpuRow } from "#adapters/operator/port.ts";
import { segment } from "../client.ts";
import { type Line, table } from "../layout.ts";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, sendToEach } from "../orders.ts";
import type { GroupOptions } from "../scope.ts";
import { checkGroup } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { between, paint } from "../text.ts";
import { showList } from "../watch.ts";
import { gpuRepairCommands } from "./gpu-repair.ts";

type Options = GroupOptions & { readonly faults?: boolean; readonly watch?: boolean; readonly wide?: boolean };

const columnsHelp = `
Columns:
  SERIAL   the driver reports it with the GPU's first Xid; some BMCs report it earlier
  STATE    healthy; reported: a fault that needs no repair; faulty; missing: not on the PCI bus; lemon: out of service; unknown
  FAULTS   how many in the last 90 days
  VERDICT  the cause of the most severe open fault, and the repair it needs`;

/** `gpus`: lists the GPUs with their faults. Its subcommands are orders about them. */
export function gpusCommand(program: Command, shell: Shell): void {
  const gpus = program.command("gpus").description("list the GPUs with their faults; repair, dismiss or report faults");
  gpus
    .command("list", { isDefault: true })
    .description("list every GPU as last seen, with its serial, its faults and their verdict")
    .argument("[machines...]", "only these machines, with the evidence and repair history of each fault")
    .option("--pool <pool>", "only the machines of this pool")
    .option("--rack <rack>", "only the machines in this rack")
    .option("--faults", "only the GPUs that are not healthy")
    .option("--watch", "keep running, and print the list again when it changes")
    .option("--wide", "also show UUIDs and drivers")
    .addHelpText("after", columnsHelp)
    .action(
      shell.action(async (names: readonly string[], { watch, wide = false, ...only }: Options) => {
        await checkGroup(shell, only);
        const filters = Object.entries({ ...only, ...(names.length > 0 && { name: names.join(",") }) });
        const query = filters.map(([name, value]) => `${name}=${segment(String(value))}`);
        const none = only.faults
          ? "No GPU has a fault"
          : filters.length > 0
            ? "No machine with GPUs matches"
            : "No machine has `gpus` in lightsout.yaml";
        return showList(shell, watch, {
          read: () => shell.client.get<GpuList>(`/v1/gpus?${query.join("&")}`),
          ignored: ["now"],
          lines: (list) => (list.gpus.length === 0 ? [none] : [...gpuTable(list, wide), ...(names.length > 0 ? history(list) : [])]),
        });
      }),
    );
  const dismiss = gpus
    .command("dismiss")
    .description("close the open faults of a machine's GPUs; a new error opens a new fault")
    .argument("[machines...]", "handled one at a time; stops at the first failure");
  addSelectOptions(addSendOptions(dismiss)).action(
    shell.action((names: readonly string[], given: SendOptions & SelectOptions) =>
      sendToEach(shell, names, { what: "gpus dismiss", type: "gpu-faults-dismissed" }, given),
    ),
  );
  gpuRepairCommands(gpus, shell);
}

const needs: Readonly<Record<GpuFaultRow["remedy"], string>> = {
  replace: "needs service",
  "cold-cycle": "needs a cold cycle",
  reboot: "needs a reboot",
  report: "only reported",
  none: "needs no repair",
};
const worstFirst = Object.keys(needs);

function gpuTable({ gpus }: GpuList, wide: boolean): Line[] {
  const verdictOf = ({ faults, why }: GpuRow) => {
    const [worst] = faults.filter(({ ended }) => !ended).sort((a, b) => worstFirst.indexOf(a.remedy) - worstFirst.indexOf(b.remedy));
    return worst ? `${worst.cause}: ${needs[worst.remedy]}` : why;
  };
  return table(
    ["MACHINE", "GPU", "MODEL", "SERIAL", "UUID", "DRIVER", "STATE", "FAULTS", "VERDICT"],
    gpus.map((gpu) => [
      ...[gpu.machine, gpu.address ?? "?", gpu.model, gpu.serial ?? "?", ...(wide ? [gpu.uuid ?? "?", gpu.driver] : ["", ""])],
      ...[gpu.state, String(gpu.faults.length), verdictOf(gpu)],
    ]),
  );
}

/** Every fault with its signs, its repairs and its end. */
function history({ gpus, now }: GpuList): string[] {
  const ago = (at: string) => `${between(at, now)} ago`;
  return gpus.flatMap(({ address = "a GPU", faults, machine }) =>
    faults.flatMap(({ cause, ended, openedAt, remedy, repairs, signs, why }) => [
      "",
      `${paint("bold", `${machine} ${address}: ${cause}`)}, ${ago(openedAt)}; ${needs[remedy]}: ${why}`,
      ...signs.map(({ count, source, text }) => `  ${source}${count > 1 ? `, ${count} times` : ""}: ${text}`),
      ...repairs.map(({ at, how, run }) => `  ${how} ${ago(at)}, run ${run}`),
      ...(ended ? [`  ${ended.how} ${ago(ended.at)}: ${ended.why}`] : []),
    ]),
  );
}
