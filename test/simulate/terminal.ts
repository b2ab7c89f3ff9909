import { createCli } from "#adapters/cli/mod.ts";
import { createApp } from "#adapters/http/mod.ts";
import type { OperatorApi } from "#adapters/operator/port.ts";
import type { Clock } from "#events";

/** How a command ended, and what it printed. */
export interface Typed {
  readonly exit: number;
  readonly out: string;
}

/** Splits a command as a shell does. Commands on the attention list quote only with double quotes. */
const wordsOf = (command: string): string[] => [...command.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word);

const notHere = () => Promise.reject(new Error("this command does not use the API"));

/** The real command line in front of the real API, without a socket between them. Whoever types at it says yes to every prompt. */
export function createTerminal(operator: OperatorApi, clock: Clock): (command: string) => Promise<Typed> {
  let app: ReturnType<typeof createApp> | undefined;
  return async (command) => {
    const served = app ?? createApp(operator, { tokens: [], clock });
    app = served;
    const lines: string[] = [];
    const say = (line: string) => void lines.push(line);
    const cli = createCli({
      out: say,
      err: say,
      env: { LIGHTSOUT_URL: "http://127.0.0.1" },
      clock,
      fetch: async (url, init) => served.fetch(new Request(url, init)),
      terminal: { ask: async () => "y", askSecret: notHere },
      doctor: async () => [],
      serve: notHere,
      demo: notHere,
      schema: notHere,
      init: notHere,
    });
    const exit = await cli.run(wordsOf(command).slice(1));
    return { exit, out: lines.join(" ") };
  };
}
