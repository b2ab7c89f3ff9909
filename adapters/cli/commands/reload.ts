import type { Command } from "commander";
import type { Reloaded } from "#adapters/operator/port.ts";
import { useConfig } from "../config-choice.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

type Answer = Reloaded & { readonly instance: { readonly host: string; readonly pid: number } };

/** `reload`: loads the configuration and the site's functions again. */
export function reloadCommand(program: Command, shell: Shell): void {
  program
    .command("reload")
    .description("reload lightsout.yaml, secret files and your functions, and show what changed")
    .action(
      shell.action(async () => {
        await useConfig(shell, { use: "api" });
        const answer = await shell.client.post<Answer>("/v1/reload");
        shell.show(answer, () => reloadLines(answer));
        return "ok";
      }),
    );
}

const indented = (changes: readonly string[]): string[] => changes.map((change) => `  ${change}`);

function reloadLines({ changes, file, instance: { host, pid }, lastChange, sharedStore, warnings }: Answer): string[] {
  return [
    `Reloaded Lightsout on ${host} (process ${pid})${changes.length === 0 ? ", with no changes" : ". The reload:"}`,
    ...indented(changes),
    ...(lastChange ? [`Already loaded at ${lastChange.at}:`, ...indented(lastChange.changes)] : []),
    ...(file === undefined ? [] : [`Its configuration is ${file}`]),
    ...warnings.map((warning) => `${paint("yellow", "warning")}: ${warning}`),
    ...(sharedStore ? ["If you run other instances, reload each: lightsout reload --url <address>"] : []),
  ];
}
