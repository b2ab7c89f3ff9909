import { type Command, Option } from "commander";
import { readMachineCount } from "#adapters/operator/capacity-text.ts";
import type { BuiltinType } from "#events";
import { shellWord } from "#plain";
import { type Exit, Failure } from "../failure.ts";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, send, sendToEach } from "../orders.ts";
import { durationOption, readTime } from "../read-time.ts";
import type { Shell } from "../shell.ts";

type Options = SendOptions & SelectOptions & { readonly for?: string; readonly drain?: boolean };
type WakeOptions = Options & { readonly at?: string; readonly cancel?: true };

/** `wake`, `sleep` and `scale`: orders for the pools that scale. */
export function scaleCommands(program: Command, shell: Shell): void {
  const order = (what: string, description: string) =>
    addSelectOptions(addSendOptions(program.command(what).description(description))).argument(
      "[machines...]",
      "handled one at a time; stops at the first failure",
    );
  order("wake", "wake sleeping machines; they sleep again when they are idle")
    .option("--for <duration>", "keep them awake at least this long, such as 8h; at most 7d; with --at, 1h by default", durationOption)
    .option("--at <time>", 'have them ready at this local time, such as 22:00 or "2027-06-30 22:00"')
    .addOption(new Option("--cancel", "cancel their timed wakes; with --at, only the wake at that time").conflicts("for"))
    .action(shell.action((names: readonly string[], options: WakeOptions) => wake(shell, names, options)));
  order("sleep", "put empty machines to sleep; they wake on demand")
    .option("--drain", "evict their pods first")
    .action(
      shell.action((names: readonly string[], { drain, ...given }: Options) =>
        sendToEach(shell, names, { what: "sleep", type: "sleep-requested", data: { drain } }, given),
      ),
    );

  const type: BuiltinType = "scale-up-requested";
  const scale = program.command("scale").description("request a number of awake machines, and let Lightsout choose them");
  addSendOptions(scale.command("pool").description("keep machines in a pool awake; replaces your earlier request for that pool"))
    .argument("<pool>", "a pool with scale: in lightsout.yaml")
    .argument("<count>", "+2: two more than now; 3: at least three, or all in a smaller pool; 0: cancel your request")
    .option("--for <duration>", "how long the request lasts, at most 7d (default 1h)", durationOption)
    .action(
      shell.action(async (pool: string, count: string, { for: lasts, ...given }: Options) =>
        send(shell, `scale pool ${pool} ${count}`, { type, data: { pool, ...readCount(count, pool), for: lasts } }, given),
      ),
    );
  addSendOptions(scale.command("retry").description("let a workload or other cause wake machines again after Lightsout stopped trying"))
    .argument("<cause>", "a cause from `lightsout capacity`")
    .action(shell.action((cause: string, given: SendOptions) => send(shell, `scale retry ${cause}`, { type, data: { cause } }, given)));
}

async function wake(shell: Shell, names: readonly string[], { at: time, cancel, for: lasts, ...given }: WakeOptions): Promise<Exit> {
  if (time === undefined && !cancel) return sendToEach(shell, names, { what: "wake", type: "wake-requested", data: { for: lasts } }, given);
  const serverNow = async () => Date.parse((await shell.client.get<{ now: string }>("/v1/attention")).now);
  const at = time === undefined ? undefined : readTime(time, await serverNow());
  const what = cancel ? "cancel the timed wake of" : "timed wake";
  return sendToEach(shell, names, { what, type: "scale-up-requested", data: { at, cancel, for: lasts } }, given);
}

function readCount(count: string, pool: string): { add: number } | { to: number } {
  const read = readMachineCount(count);
  if (read) return read;
  if (!/^-\d+$/.test(count))
    throw new Failure("usage", `"${count}" is not a number of machines`, { hint: "Use a value such as +2, 3 or 0" });
  throw new Failure("usage", "A request only keeps machines awake; idle machines sleep automatically", {
    hint: `To cancel your request: lightsout scale pool ${shellWord(pool)} 0. To put a machine to sleep now: lightsout sleep <machine> --drain`,
  });
}
