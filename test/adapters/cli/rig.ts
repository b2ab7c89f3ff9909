import { onTestFinished } from "vitest";
import { type CliHooks, createCli, printable } from "#adapters/cli/mod.ts";
import { type AppOptions, createApp, serveHttp } from "#adapters/http/mod.ts";
import type { OperatorApi } from "#adapters/operator/port.ts";
import { createFakeTime } from "#events/testing/mod.ts";
import { createFakeOperator } from "#test/adapters/http/operator.ts";

/** What a command printed and how it ended. */
export interface Ran {
  readonly exit: number;
  readonly out: string;
  readonly err: string;
}

/** A command line over a real server that serves a fake operator, or `real`. Whoever answers is the person at the terminal. */
export async function createRig(
  options: { real?: OperatorApi; app?: Partial<AppOptions>; hooks?: Partial<CliHooks>; answers?: readonly string[] } = {},
) {
  const operator = createFakeOperator();
  const served = await serveHttp(createApp(options.real ?? operator, { tokens: [], ...options.app }), { listen: "127.0.0.1:0" });
  onTestFinished(() => served.close());
  const asked: string[] = [];
  const answers = options.answers === undefined ? undefined : [...options.answers];
  const run = async (...argv: readonly string[]): Promise<Ran> => {
    const out: string[] = [];
    const err: string[] = [];
    const ask = async (question: string) => {
      asked.push(question);
      return answers?.shift() ?? "";
    };
    const terminal = answers && { ask, askSecret: ask };
    const cli = createCli({
      serve: async () => undefined,
      demo: async () => 0,
      doctor: async () => [],
      schema: async () => ({}),
      init: async () => ({ file: "lightsout.yaml", machines: [], left: [], observes: true, variables: [] }),
      out: (line) => void out.push(printable(line, { coloured: false })),
      err: (line) => void err.push(printable(line, { coloured: false })),
      env: { LIGHTSOUT_URL: served.url },
      terminal,
      clock: createFakeTime().clock(),
      ...options.hooks,
    });
    const exit = await cli.run(argv);
    return { exit, out: out.join("\n"), err: err.join("\n") };
  };
  return { operator, served, run, asked };
}
