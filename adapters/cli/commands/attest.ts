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
    .description("confirm that a machine is powered off when its BMC cannot, or withdraw your confirmation")
    .argument("<machine>", "one machine that you have checked yourself")
    .addArgument(new Argument("<what>", "off, or withdraw").choices(["off", "withdraw"]))
    .option("--reason <text>", "what you saw (required); recorded with your name")
    .option("--for <duration>", "how long the confirmation is valid, at most 24h (default 4h); any sign of life cancels it", durationOption)
    .action(
      shell.action(async (machine: string, what: string, { reason, for: length }: Options) => {
        if (reason === undefined)
          throw new Failure("usage", "--reason is missing", { hint: 'Describe what you saw, such as "power cord unplugged"' });
        const path = `/v1/machines/${segment(machine)}/attestation`;
        if (what === "withdraw") {
          shell.show(await shell.client.remove<Accepted>(path, { reason }), () => [
            `Withdrawn: ${machine} is now treated as off only if its BMC confirms it`,
          ]);
          return "ok";
        }
        const body = { reason, ...(length === undefined ? {} : { for: length }) };
        const answer = await shell.client.post<Accepted & { until: string; counts: boolean }>(path, body);
        shell.show(answer, () => [
          answer.counts
            ? `${machine} is treated as off until ${answer.until}. Keep it powered off while its volumes move. If it is being recovered, Lightsout tells you when you may plug the machine in`
            : paint("red", `Your confirmation has no effect: ${machine} shows signs of life. Check it with: lightsout why ${machine}`),
        ]);
        return answer.counts ? "ok" : "failed";
      }),
    );
}
