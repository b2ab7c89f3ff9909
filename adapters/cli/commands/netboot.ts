import type { Command } from "commander";
import type { ArmRow, UnknownMachine } from "#adapters/operator/port.ts";
import { segment } from "../client.ts";
import { asIs } from "../layout.ts";
import { confirm } from "../orders.ts";
import { addGroupOptions, askEach, chooseMachines, type GroupOptions } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

/** `arms` lists the permissions to boot from the network and what was seen of each boot; `disarm` revokes them. */
export function armsCommands(program: Command, shell: Shell): void {
  program
    .command("arms")
    .description("list each machine's latest network boot permission, and unknown machines that contacted the boot server")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ arms: ArmRow[]; unknown?: UnknownMachine[] }>("/v1/arms");
        shell.show(answer, () => [
          ...(answer.arms.length === 0 ? ["Network boot has never been enabled: all machines boot from disk"] : answer.arms.flatMap(lines)),
          ...unknownLines(answer.unknown ?? []),
        ]);
        return "ok";
      }),
    );
  addGroupOptions(program.command("disarm"))
    .description("revoke a machine's permission to boot from the network; it then boots from disk")
    .argument("[machines...]")
    .option("--reason <text>", "the reason, recorded with your name")
    .option("--yes", "with --pool or --rack: do not ask for confirmation")
    .action(
      shell.action(async (names: readonly string[], { reason, yes, ...group }: GroupOptions & { reason?: string; yes?: boolean }) => {
        const machines = await chooseMachines(shell, names, group);
        // A machine that was wiped for an installation cannot boot without its permission.
        if (names.length === 0 && !yes) await confirm(shell, "disarm", machines);
        return askEach(
          shell,
          { names, machines },
          (machine) => shell.client.remove<{ arm: ArmRow | null }>(`/v1/arms/${segment(machine)}`, { reason }),
          (machine, { arm }) => outcome(machine, arm),
        );
      }),
    );
}

const lines = ({ boots, evidence, expires, machine, refused, run, state }: ArmRow): string[] => [
  `${paint("bold", machine)}  ${state === "armed" ? paint("yellow", state) : state}  run ${run}, until ${expires}, ${boots}`,
  ...evidence.map(({ at, detail, stage }) => `  ${at}  ${stage}  ${detail}`),
  ...refused.map(({ address, at, why }) => `  ${at}  ${paint("red", "refused")}  ${address}: ${why}`),
];

function unknownLines(machines: readonly UnknownMachine[]): string[] {
  if (machines.length === 0) return [];
  return [
    "",
    paint("bold", "Unknown machines that contacted the boot server and were told to boot from disk:"),
    ...machines.flatMap(({ address, at, macs, serial = "unknown", uuid = "unknown", why }) => [
      `  ${at}  ${address}  serial ${serial}`,
      `    uuid ${uuid}, MAC ${macs.join(", ") || "unknown"}`,
      `    ${why}`,
    ]),
    "To add one: lightsout init --add <bmc> --like <machine>",
  ];
}

const outcome = (machine: string, arm: ArmRow | null): string => {
  if (!arm) return `Network boot has never been enabled for ${machine}`;
  if (arm.state === "consumed") return `${machine} has already used its permission (run ${arm.run}): there is nothing to revoke`;
  return `${machine} boots from disk: network boot is disabled`;
};

/** `dnsmasq`: prints the configuration for the DHCP and TFTP server next to the boot server. */
export function dnsmasqCommand(program: Command, shell: Shell): void {
  program
    .command("dnsmasq")
    .description("print the dnsmasq configuration for the machines of the inventory")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ text: string }>("/v1/dnsmasq");
        shell.show(answer, () => asIs(answer.text));
        return "ok";
      }),
    );
}
