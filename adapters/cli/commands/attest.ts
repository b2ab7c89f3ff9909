import { Argument, type Command } from "commander";
import type { Accepted } from "../accepted.ts";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { durationOption } from "../read-time.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

interface Options {
  readonly reason?: string;
  readonly for?: string;
}

/** `attest`: records a person's statement that a machine is off, for when its BMC cannot report that. */
export function attestCommand(program: Command, shell: Shell): void {
  program
    .command("attest")
    .description("state that you have seen a machine off, when its BMC cannot report that; or withdraw the statement")
    .argument("<machine>", "only one, because you vouch for each machine that you have looked at")
    .addArgument(new Argument("<what>", "off, or withdraw").choices(["off", "withdraw"]))
    .option("--reason <text>", "what you saw (required); kept with your name")
    .option(
      "--for <duration>",
      "how long your statement is valid, at most 24h (default 4h); any sign of life ends it at once",
      durationOption,
    )
    .action(
      shell.action(async (machine: string, what: string, { reason, for: length }: Options) => {
        if (reason === undefined)
          throw new Failure("usage", "--reason is missing", { hint: 'Say what you saw, such as "its cord is pulled"' });
        const path = `/v1/machines/${segment(machine)}/attestation`;
        if (what === "withdraw") {
          shell.show(await shell.client.remove<Accepted>(path, { reason }), () => [
            `Withdrawn: ${machine} now counts as off only if its BMC reports that`,
          ]);
          return "ok";
        }
        const body = { reason, ...(length === undefined ? {} : { for: length }) };
        const answer = await shell.client.post<Accepted & { until: string; counts: boolean; power: string }>(path, body);
        shell.show(answer, () => [
          answer.counts
            ? `${machine} counts as off until ${answer.until}, because you said so. Its volumes may be attached to other machines: keep it off`
            : paint("red", `Your statement does not count: ${machine} shows signs of life (its power: ${answer.power})`),
        ]);
        return answer.counts ? "ok" : "failed";
      }),
    );
}
