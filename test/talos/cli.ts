import { ok } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { RunSummary } from "#events";
import { runAgreeing, until } from "#test/rack/programs.ts";

const bin = join(import.meta.dirname, "../../config/bin.js");

/** Node's arguments for the two commands that connect to machines, and their extra environment. */
export interface Programs {
  readonly init: readonly string[];
  readonly serve: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

export const realPrograms: Programs = { init: [bin, "init"], serve: [bin, "serve", "--config", "lightsout.yaml"], env: {} };

/** Runs `lightsout` in child processes. Their output goes to `commands.log` and `serve.log`. */
export interface Cli {
  /** Runs at a terminal, and answers yes to every question. */
  init(args: readonly string[]): Promise<void>;
  serve(): Promise<void>;
  /** Returns the standard output. Throws unless the command ends with this exit code. */
  run(args: readonly string[], exitCode?: number): Promise<string>;
  runs(): Promise<readonly RunSummary[]>;
  stop(): Promise<void>;
}

/** Children inherit only PATH, so they cannot find another cluster or another Lightsout. */
export const isolated = (folder: string): NodeJS.ProcessEnv => ({ PATH: process.env.PATH, HOME: folder });

/** Creates the CLI for the site in `folder`. */
export function createCli(folder: string, programs: Programs, minutes: number): Cli {
  const env = { ...programs.env, ...isolated(folder), NO_COLOR: "1", LIGHTSOUT_LISTEN: "127.0.0.1:0" };
  const children = new Set<ChildProcess>();
  const log = (name: string, text: string): void => appendFileSync(join(folder, `${name}.log`), text);
  let url: string | undefined;

  function start(
    name: string,
    args: readonly string[],
    timeout?: number,
  ): { child: ChildProcess; printed: Record<"stdout" | "stderr", string> } {
    const child = spawn(process.execPath, args, { cwd: folder, env, timeout, stdio: ["ignore", "pipe", "pipe"] });
    children.add(child);
    child.on("close", () => children.delete(child));
    const printed = { stdout: "", stderr: "" };
    for (const stream of ["stdout", "stderr"] as const) {
      child[stream].setEncoding("utf8").on("data", (text: string) => {
        printed[stream] += text;
        log(name, text);
      });
    }
    return { child, printed };
  }

  const run: Cli["run"] = async (args, exitCode = 0) => {
    ok(url, "lightsout serve has not started");
    const line = `lightsout ${args.join(" ")}`;
    log("commands", `\n$ ${line}\n`);
    const { child, printed } = start("commands", [bin, "--url", url, ...args], minutes * 60_000);
    const [code, signal] = await once(child, "close");
    ok(code === exitCode, `${line} ended with ${code ?? signal}, expected ${exitCode}:\n${printed.stdout}${printed.stderr}`);
    return printed.stdout;
  };

  return {
    init: async (args) => log("commands", await runAgreeing(process.execPath, [...programs.init, ...args], folder, env)),
    async serve() {
      const { child, printed } = start("serve", programs.serve);
      const address = (): string | undefined => /http:\/\/127\.0\.0\.1:\d+(?=\n)/.exec(printed.stdout)?.[0];
      await until("lightsout serve listens", () => address() ?? !children.has(child), minutes);
      url = address();
      ok(url, `lightsout serve did not start:\n${printed.stderr}`);
    },
    run,
    runs: async () => JSON.parse(await run(["runs", "--limit", "1000", "--json"])).runs,
    async stop() {
      const closed = [...children].map((child) => once(child, "close"));
      for (const child of children) child.kill();
      await Promise.all(closed);
    },
  };
}
