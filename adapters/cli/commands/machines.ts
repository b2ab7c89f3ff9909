import type { Command } from "commander";
import type { MachineList, MachineRow, OperatorApi } from "#adapters/operator/port.ts";
import type { AttentionEntry } from "#events";
import { humanDuration, listed, personText } from "#plain";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { machineLines, machineTable } from "../machine-table.ts";
import { checkGroup } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import { poll } from "../watch.ts";
import { attentionHead } from "./attention.ts";

type Frozen = Awaited<ReturnType<OperatorApi["frozen"]>> | null;

interface Options {
  readonly wide?: boolean;
  readonly live?: boolean;
  readonly watch?: boolean;
  readonly pool?: string;
  readonly rack?: string;
}

const columnsHelp = `
Columns:
  READY     the Node's Ready condition, and whether it was left cordoned; for asleep, see lightsout capacity
  POWER     the power state that the BMC last reported; polled once a minute, or every four if the Node is Ready
  IDENTITY  how many of BMC, Node and inventory agree on the machine's identity: ✔ no mismatch, ✘ mismatch, ? unknown
  OFF?      whether the BMC, or outlets tested by a drill, can confirm a power-off; fencing requires this
  DRILL     the last passed drill; lapsed: the machine, its BMC's firmware or its address has changed since
  TRUST     the effective trust level, and the configured level if that is higher
  TALOS     the running or last seen version; ! means that it differs from the declared version
  K8S       the same for its kubelet
  HEALTH    power supplies, fans, memory and drives, as the BMC last reported them; polled once an hour`;

/** Readings that are older than this are pointed out. */
const oldMs = 3 * 60_000;

/** How many machines one request with `--live` asks, so that it ends in time even if none of their BMCs answers. */
const livePage = 1000;

/** `machines`: lists the machines, and the objections to acting on them. */
export function machinesCommand(program: Command, shell: Shell): void {
  program
    .command("machines")
    .description("list the machines as last seen, with their versions and anything that blocks actions")
    .argument("[machines...]", "only these machines")
    .option("--pool <pool>", "only the machines of this pool")
    .option("--rack <rack>", "only the machines in this rack")
    .option("--live", "query the BMCs now, and show their responses")
    .option("--watch", "keep running, and print each machine that changes")
    .option("--wide", "also show pools, racks, Node names, addresses, measured times, GPUs, firmware and hardware health")
    .addHelpText("after", columnsHelp)
    .action(
      shell.action(async (names: readonly string[], { watch = false, wide = false, ...only }: Options) => {
        if (watch && only.live && names.length === 0) {
          throw new Failure("usage", "--live with --watch would query all these BMCs every few seconds", {
            hint: "Specify machine names, or remove --live",
          });
        }
        await checkGroup(shell, only);
        const filters = { ...only, ...(names.length > 0 && { name: names.join(",") }) };
        const query = Object.entries(filters).map(([name, value]) => `${name}=${segment(String(value))}`);
        const read = () => readMachines(shell.client, only.live ? [...query, `limit=${livePage}`] : query);
        const [list, { frozen }, { attention }] = await Promise.all([
          read(),
          shell.client.get<{ frozen: Frozen }>("/v1/freeze"),
          shell.client.get<{ attention: AttentionEntry[] }>("/v1/attention"),
        ]);
        shell.show({ frozen, ...list }, () => [
          ...(frozen ? [paint("red", `FROZEN by ${personText(frozen.by)}: ${frozen.reason}`)] : []),
          ...attentionHead(attention),
          ...ageLines(list),
          ...(list.machines.length === 0 && query.length > 0
            ? ["No machine matches"]
            : machineLines(list.machines, { wide, explained: true, live: only.live === true })),
        ]);
        if (watch) await printChanges(shell, list, read, wide);
        return "ok";
      }),
    );
}

/** Reads every page of a list. Its readings are as old as those of the first page. */
async function readMachines(client: Shell["client"], query: readonly string[]): Promise<MachineList> {
  const read = (...more: string[]) => client.get<MachineList>(`/v1/machines?${[...query, ...more].join("&")}`);
  let list = await read();
  while (list.more) {
    const { machines, more } = await read(`after=${segment(list.machines.at(-1)?.name ?? "")}`);
    list = { ...list, machines: [...list.machines, ...machines], more };
  }
  return list;
}

function ageLines({ now, readAt }: MachineList): string[] {
  if (readAt === undefined) return [paint("yellow", "Some BMCs have not been polled yet")];
  const age = Date.parse(now) - Date.parse(readAt);
  return age < oldMs ? [] : [paint("yellow", `The BMCs were last polled ${humanDuration(age)} ago`)];
}

/** Prints each machine that changes or leaves the list, and when the readings become old, until the program is ended. */
async function printChanges(shell: Shell, first: MachineList, read: () => Promise<MachineList>, wide: boolean): Promise<void> {
  const textOf = (machine: MachineRow) => JSON.stringify(shell.json ? machine : machineTable([machine], { wide }));
  const textsOf = ({ machines }: MachineList) => new Map(machines.map((machine) => [machine.name, textOf(machine)]));
  let shown = textsOf(first);
  let wasOld = ageLines(first).length > 0;
  for await (const list of poll(shell, read)) {
    const [texts, [old]] = [textsOf(list), ageLines(list)];
    const changed = list.machines.filter(({ name }) => shown.get(name) !== texts.get(name));
    const gone = [...shown.keys()].filter((name) => !texts.has(name));
    if (wasOld !== (old !== undefined)) shell.hooks.err(old ?? "The BMC readings are up to date");
    if (gone.length > 0) shell.hooks.err(`No longer in this list: ${listed(gone)}`);
    [shown, wasOld] = [texts, old !== undefined];
    if (shell.json) for (const machine of changed) shell.hooks.out(JSON.stringify(machine));
    else if (changed.length > 0) shell.say("", ...machineLines(changed, { wide }));
  }
}
