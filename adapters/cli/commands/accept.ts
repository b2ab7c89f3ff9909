import type { Command } from "commander";
import { listed } from "#plain";
import type { Accepted } from "../accepted.ts";
import { readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";

/** `accept`: stops reporting the current faults of a problem, or reports them again. */
export function acceptCommand(program: Command, shell: Shell): void {
  program
    .command("accept")
    .description("accept a fault that you live with, such as a failed power supply; new faults are still reported")
    .argument("<problem>", "its id, as in the command that `lightsout attention` offers")
    .argument("[machines...]", "only the faults of these machines; default: all that are listed")
    .option("--reason <text>", "the reason, recorded with your name")
    .option("--undo", "withdraw the acceptance")
    .action(
      shell.action(async (problem: string, names: readonly string[], { reason, undo }: { reason?: string; undo?: boolean }) => {
        const machines = names.length > 0 ? names.map((name) => readMachine(name)) : undefined;
        const answer = await shell.client.post<Accepted>(`/v1/attention/${undo ? "withdraw" : "accept"}`, { problem, machines, reason });
        const what = `${problem}${machines ? ` on ${listed(machines)}` : ""}`;
        shell.show(answer, () => [
          undo ? `No longer accepted: ${what}` : `Accepted until the fault ends: ${what}. \`lightsout attention\` lists it as news`,
        ]);
        return "ok";
      }),
    );
}
