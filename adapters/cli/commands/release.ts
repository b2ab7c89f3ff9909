import type { Command } from "commander";
import type { Accepted } from "../accepted.ts";
import { segment } from "../client.ts";
import { applyToEach, chooseScopes, type GroupOptions } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

/** `release`: ends a hold, and a machine's quarantine. */
export function releaseCommand(program: Command, shell: Shell): void {
  program
    .command("release")
    .description("end a hold, or the quarantine of a machine. To recover machines despite a storm or a budget, use `lightsout recover`")
    .argument("[machines...]", "their names; `pool <pool>` and `rack <rack>` mean the same as the options")
    .option("--pool <pool>", "the hold on this pool")
    .option("--rack <rack>", "the hold on this rack")
    .action(
      shell.action(async (words: readonly string[], group: GroupOptions) => {
        const scopes = await chooseScopes(shell, words, group, ["machine", "pool", "rack", "all"]);
        return applyToEach(shell, scopes, async ({ scope, name }) => {
          const accepted = await shell.client.remove<Accepted & { before?: readonly string[]; still?: readonly string[] }>(
            `/v1/holds/${segment(scope)}/${segment(name)}`,
          );
          const { before, still = [] } = accepted;
          const lines = [
            before?.length === 0
              ? `${scope} ${name} was not held: there is nothing to release`
              : `Released: ${scope} ${name}${before ? ` (${before.join("; ")})` : ""}`,
            ...still.map((hold) => paint("yellow", `Still in force: ${hold}`)),
          ];
          return { answer: accepted, lines };
        });
      }),
    );
}
