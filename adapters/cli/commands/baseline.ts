import type { Command } from "commander";
import type { BaselineView } from "#adapters/operator/port.ts";
import { segment } from "../client.ts";
import { type Line, table } from "../layout.ts";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, sendToEach } from "../orders.ts";
import { readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";

/** `baseline show` and `baseline accept`. */
export function baselineCommand(program: Command, shell: Shell): void {
  const baseline = program.command("baseline").description("show which devices, links or storage a machine has lost; accept a change");
  baseline
    .command("show", { isDefault: true })
    .description("compare a machine with its baseline now")
    .argument("<machine>")
    .action(
      shell.action(async (machine: string) => {
        const view = await shell.client.get<BaselineView>(`/v1/machines/${segment(readMachine(machine))}/baseline`);
        const ignored = view.ignored.length > 0 ? [`Ignored: ${view.ignored.join(", ")}`] : [];
        shell.show(view, () => [...baselineTable(view), ...ignored]);
        return "ok";
      }),
    );

  const accept = baseline
    .command("accept")
    .description("accept a machine's current devices, links and storage as its baseline")
    .argument("[machines...]", "handled one at a time; stops at the first failure")
    .option("--ignore <names>", "stop comparing these kinds or items, separated by commas; none compares all again");
  addSelectOptions(addSendOptions(accept)).action(
    shell.action((names: readonly string[], { ignore, ...given }: SendOptions & SelectOptions & { readonly ignore?: string }) => {
      const data = { ignore: ignore === "none" ? [] : ignore?.split(",").map((name) => name.trim()) };
      return sendToEach(shell, names, { what: "accept the baseline of", type: "baseline-accepted", data }, given);
    }),
  );
}

function baselineTable({ items, machine }: BaselineView): Line[] {
  if (items.length === 0) return [`${machine} has no baseline yet. Lightsout learns it while the Node is Ready and not cordoned`];
  return table(
    ["KIND", "NAME", "EXPECTED", "STATE", "DETAIL"],
    items.map(({ detail, expected, kind, name, state }) => [kind, name, expected, state, detail]),
  );
}
