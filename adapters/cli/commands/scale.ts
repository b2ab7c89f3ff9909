import type { Command } from "commander";
import type { BuiltinType } from "#events";
import { Failure } from "../failure.ts";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, send, sendToEach } from "../orders.ts";
import type { Shell } from "../shell.ts";

type Options = SendOptions & SelectOptions & { readonly for?: string; readonly drain?: boolean };

/** `wake`, `sleep` and `scale`: orders for the pools that scale. */
export function scaleCommands(program: Command, shell: Shell): void {
  const order = (what: string, type: BuiltinType, description: string) =>
    addSelectOptions(addSendOptions(program.command(what).description(description)))
      .argument("[machines...]", "several are handled one at a time, until one fails")
      .action(
        shell.action((names: readonly string[], { drain, for: lasts, ...given }: Options) =>
          sendToEach(shell, names, { what, type, data: { drain, for: lasts } }, given),
        ),
      );
  const wake = order("wake", "wake-requested", "wake sleeping machines; they sleep again when they are idle");
  wake.option("--for <duration>", "keep them awake at least this long, such as 8h; at most 7d");
  const sleep = order("sleep", "sleep-requested", "put empty machines to sleep; whoever needs them may wake them");
  sleep.option("--drain", "evict their pods first");

  const type: BuiltinType = "scale-up-requested";
  const scale = program.command("scale").description("request a number of awake machines, and let Lightsout choose them");
  addSendOptions(scale.command("pool").description("keep machines of a pool awake; it replaces your earlier request for that pool"))
    .argument("<pool>", "a pool with scale: in lightsout.yaml")
    .argument("<count>", "+2: two more than now; 3: at least three, or all if it has fewer; 0: end your request")
    .option("--for <duration>", "how long the request lasts, at most 7d (default 1h)")
    .action(
      shell.action(async (pool: string, count: string, { for: lasts, ...given }: Options) =>
        send(shell, `scale pool ${pool} ${count}`, { type, data: { pool, ...readCount(count, pool), for: lasts } }, given),
      ),
    );
  addSendOptions(scale.command("retry").description("let a stopped cause, such as a workload with pending pods, wake machines again"))
    .argument("<cause>", "as `lightsout capacity` lists it")
    .action(shell.action((cause: string, given: SendOptions) => send(shell, `scale retry ${cause}`, { type, data: { cause } }, given)));
}

function readCount(count: string, pool: string): { add: number } | { to: number } {
  if (/^\+[1-9]\d*$/.test(count)) return { add: Number(count) };
  if (/^\d+$/.test(count)) return { to: Number(count) };
  if (!/^-\d+$/.test(count)) throw new Failure("usage", `"${count}" is not a number of machines`, { hint: "Write it like +2, 3 or 0" });
  throw new Failure("usage", "A request only keeps machines awake; idle machines sleep by themselves", {
    hint: `To end your request: lightsout scale pool ${pool} 0. To put one to sleep now: lightsout sleep <machine> --drain`,
  });
}
