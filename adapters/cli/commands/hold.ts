import type { Command } from "commander";
import { shellWord } from "#plain";
import type { Accepted } from "../accepted.ts";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { durationOption } from "../read-time.ts";
import { applyToEach, chooseScopes, type GroupOptions, scopeText } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

/** `hold`: keeps Lightsout from acting on machines, a pool or a rack. */
export function holdCommand(program: Command, shell: Shell): void {
  program
    .command("hold")
    .description("keep Lightsout from acting on machines, a pool or a rack")
    .argument("[machines...]", "machine names; `pool <pool>` and `rack <rack>` are the same as --pool and --rack")
    .option("--pool <pool>", "the whole pool")
    .option("--rack <rack>", "the whole rack")
    .option("--reason <text>", "the reason (required); shown whenever the hold blocks an action")
    .option("--for <duration>", "how long, such as 2h (default: until it is released)", durationOption)
    .action(
      shell.action(
        async (words: readonly string[], { reason, for: length, ...group }: GroupOptions & { reason?: string; for?: string }) => {
          const scopes = await chooseScopes(shell, words, group, ["machine", "pool", "rack"]);
          if (reason === undefined)
            throw new Failure("usage", "--reason is missing", {
              hint: "Add --reason <text>; it is shown whenever the hold blocks an action",
            });
          return applyToEach(shell, scopes, async (about) => {
            const body = { ...about, reason, ...(length === undefined ? {} : { for: length }) };
            const accepted = await shell.client.post<Accepted & { until?: string }>("/v1/holds", body);
            const release = `lightsout release ${about.scope} ${shellWord(about.name, "last")}`;
            return { answer: accepted, lines: [`Held: ${scopeText(about)}, until ${accepted.until ?? `it is released (${release})`}`] };
          });
        },
      ),
    );
}

/** `release`: ends a hold, and a machine's quarantine. */
export function releaseCommand(program: Command, shell: Shell): void {
  program
    .command("release")
    .description("end a hold or a machine's quarantine. To recover machines despite a mass failure or a budget, use `lightsout recover`")
    .argument("[machines...]", "machine names; `pool <pool>` and `rack <rack>` are the same as --pool and --rack")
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
