import type { Command } from "commander";
import type { ConsoleEvent } from "#adapters/http/routes/console.ts";
import type { LogEntry } from "#adapters/power/port.ts";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { table } from "../layout.ts";
import { readMachine } from "../scope.ts";
import { createScreenFilter, resetScreen } from "../screen-filter.ts";
import type { RawTerminal, Shell } from "../shell.ts";
import { showCrashes } from "./crash-text.ts";

/** `log` and `console`: what a machine's BMC shows of it. */
export function consoleCommands(program: Command, shell: Shell): void {
  program
    .command("log")
    .description("show the event log of a machine's BMC, newest last")
    .argument("<machine>")
    .option("--limit <count>", "how many recent entries to show, at most 1000", "32")
    .option("--crashes", "show kernel, console and BMC logs from unplanned outages instead; requires the operator role")
    .action(shell.action((machine: string, given: LogOptions) => showLog(shell, readMachine(machine), given)));
  program
    .command("console")
    .description("watch a machine's serial console; press Ctrl+] to exit")
    .argument("<machine>")
    .option("--write", "allow typing; requires the admin role and a hold on the machine")
    .option("--take-over", "disconnect the console's current user; requires the admin role")
    .action(shell.action((machine: string, given: Options) => attach(shell, readMachine(machine), given)));
}

interface LogOptions {
  readonly limit: string;
  readonly crashes?: boolean;
}

async function showLog(shell: Shell, machine: string, { crashes, limit }: LogOptions): Promise<"ok"> {
  if (!/^([1-9]\d{0,2}|1000)$/.test(limit))
    throw new Failure("usage", `"${limit}" is not a number from 1 to 1000`, { hint: "For example: --limit 100" });
  if (crashes) return showCrashes(shell, machine, Number(limit));
  const log = await shell.client.get<{ entries: readonly LogEntry[] }>(`/v1/machines/${segment(machine)}/log?limit=${limit}`);
  const rows = log.entries.map(({ at = "clock not set", message, severity }) => [at, severity, message]);
  shell.show(log, () =>
    rows.length === 0 ? [`The event log of ${machine} is empty`] : table(["TIME AT THE BMC", "SEVERITY", "EVENT"], rows),
  );
  return "ok";
}

interface Options {
  readonly write?: boolean;
  readonly takeOver?: boolean;
}

const [ctrlC, ctrlBracket] = [0x03, 0x1d];
/** The most bytes in one request, and in one line of output without a terminal. */
const [maxKeys, longestLine] = [256, 4096];

async function attach(shell: Shell, machine: string, { takeOver = false, write = false }: Options): Promise<"ok"> {
  const { client, hooks, terminal } = shell;
  if (shell.json) throw new Failure("usage", "A console cannot be printed as JSON", { hint: "Remove --json" });
  if (write && !terminal?.raw)
    throw new Failure("usage", "--write needs a terminal", { hint: "Run the command without a pipe, or remove --write" });
  const path = `/v1/machines/${segment(machine)}/console`;
  const over = new AbortController();
  let failure: unknown;
  let typed: Promise<unknown> = Promise.resolve();
  let waiting = Buffer.alloc(0);

  /** Keys are sent in order and never twice. Those typed during a request go into the next one. */
  const sendKeys = async (id: string) => {
    while (waiting.length > 0 && !over.signal.aborted) {
      const data = waiting.toString("base64", 0, maxKeys);
      waiting = waiting.subarray(maxKeys);
      await client.post(`${path}/keys`, { id, data });
    }
  };
  const onKeys = (id: string, keys: Uint8Array) => {
    if (keys.includes(ctrlBracket) || (!write && keys.includes(ctrlC))) return over.abort();
    if (!write) return;
    waiting = Buffer.concat([waiting, keys]);
    typed = typed
      .then(() => sendKeys(id))
      .catch((error: unknown) => {
        if (!over.signal.aborted) failure = error;
        over.abort();
      });
  };

  const filter = createScreenFilter(terminal?.raw ? "screen" : "lines");
  let raw: RawTerminal | undefined;
  let unprinted = "";
  let hasLeft: boolean;
  let why = "the connection to Lightsout was closed";
  try {
    for await (const { data } of client.events(path, "", { body: { write, takeOver }, signal: over.signal })) {
      const event = JSON.parse(data) as ConsoleEvent;
      if (event.is === "ended") why = event.why;
      else if (event.is === "output") unprinted += filter(Buffer.from(event.data, "base64"));
      else if (!raw) {
        const leave = terminal?.raw ? "Ctrl+] leaves" : "Ctrl+C leaves";
        hooks.err(`The console of ${machine} is open; ${write ? "what you type goes to the machine" : "it is read-only"}. ${leave}.`);
        raw = terminal?.raw?.((keys) => onKeys(event.id, keys));
      }
      // Output that arrives before the console is open waits for the terminal.
      raw?.write(unprinted);
      if (raw) unprinted = "";
      else if (!terminal?.raw) unprinted = printLines(unprinted, hooks.out);
    }
  } finally {
    hasLeft = over.signal.aborted;
    over.abort();
    raw?.write(`${resetScreen}\r\n`);
    raw?.restore();
    if (unprinted !== "") hooks.out(unprinted);
  }
  if (failure !== undefined) throw failure;
  if (hasLeft) return "ok";
  throw new Failure("failed", `The console of ${machine} has closed: ${why}`, { hint: `Open it again: lightsout console ${machine}` });
}

/** Prints the whole lines of a text, and returns the rest. */
function printLines(text: string, out: (line: string) => void): string {
  const lines = text.split("\n");
  const rest = (lines.at(-1)?.length ?? 0) > longestLine ? "" : lines.pop();
  for (const line of lines) out(line);
  return rest ?? "";
}
