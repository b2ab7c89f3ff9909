import type { Command } from "commander";
import { humanDuration } from "#plain";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { durationOption } from "../read-time.ts";
import { addGroupOptions, askEach, chooseMachines, type GroupOptions } from "../scope.ts";
import type { Shell } from "../shell.ts";

interface Options extends GroupOptions {
  readonly for?: string;
  readonly off?: boolean;
}

/** `identify`: blinks a machine's locator light, to find the machine in its rack. */
export function identifyCommand(program: Command, shell: Shell): void {
  addGroupOptions(program.command("identify"))
    .description("blink a machine's locator light, to find the machine in its rack")
    .argument("[machines...]")
    .option("--for <duration>", "how long, such as 2m, at most 4m (default 30s)", durationOption)
    .option("--off", "turn the light off")
    .action(
      shell.action(async (names: readonly string[], { for: length, off, ...group }: Options) => {
        if (off && length !== undefined)
          throw new Failure("usage", "--off and --for cannot be used together", { hint: "Use only one of them" });
        const body = { ...(length === undefined ? {} : { for: length }), ...(off ? { off } : {}) };
        return askEach(
          shell,
          { names, machines: await chooseMachines(shell, names, group) },
          (machine) => shell.client.post<{ seconds: number }>(`/v1/machines/${segment(machine)}/identify`, body),
          (machine, { seconds }) =>
            seconds === 0
              ? `The light of ${machine} is off`
              : `The light of ${machine} blinks for ${humanDuration(seconds * 1000)}; stop it with: lightsout identify ${machine} --off`,
        );
      }),
    );
}
