import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { openSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { promisify, stripVTControlCharacters } from "node:util";
import { shellWord } from "#events";

/** Prints a line with the time of day. */
export const say = (line: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);

/** Runs a program to its end and returns what it has printed. Throws with its output if it fails. */
export async function run(program: string, args: readonly string[], cwd = "."): Promise<string> {
  try {
    return (await promisify(execFile)(program, args, { cwd })).stdout;
  } catch (error) {
    const { message, stdout = "" } = error as Error & { stdout?: string };
    throw new Error(`${message}${stdout}`);
  }
}

/** Runs `ip` once for each line of arguments. */
export async function ip(...lines: string[]): Promise<void> {
  for (const line of lines) await run("ip", line.split(" "));
}

/** Runs a program at a terminal, at which somebody answers yes to every question. Returns what it has printed, or throws with that. */
export async function runAgreeing(program: string, args: readonly string[], cwd: string, env = process.env): Promise<string> {
  const line = [program, ...args].map((word) => shellWord(word)).join(" ");
  const child = spawn("script", ["--quiet", "--return", "--command", line, "/dev/null"], { cwd, env, timeout: 10 * 60_000 });
  let [printed, answered] = ["", 0];
  child.stdout.on("data", (chunk) => {
    printed += chunk;
    for (; answered < printed.split("[y/N]").length - 1; answered += 1) child.stdin.write("y\n");
  });
  const [code] = await once(child, "close");
  if (code !== 0) throw new Error(`${line} has ended with ${code}: ${printed}`);
  return stripVTControlCharacters(printed);
}

/** Starts a server that prints into `<name>.log`. Nothing needs to stop it: it ends with the rack's namespace. */
export function start(name: string, program: string, args: readonly string[], cwd = "."): ChildProcess {
  const log = openSync(`${name}.log`, "a");
  return spawn(program, args, { cwd, stdio: ["ignore", log, log] }).on("exit", (code) => {
    if (code) say(`${name} has ended with ${code}: see ${name}.log`);
  });
}

/** Waits until `check` returns something true, and returns that. An error means "not yet". Emulation is slow, so the limit is wide. */
export async function until<Found>(what: string, check: () => Found | Promise<Found>, minutes = 15): Promise<NonNullable<Found>> {
  let lastError = "";
  for (const end = performance.now() + minutes * 60_000; performance.now() < end; await pause(1000)) {
    try {
      const found = await check();
      if (found) return found;
      lastError = "";
    } catch (error) {
      lastError = `: ${error}`;
    }
  }
  throw new Error(`Waited ${minutes} minutes in vain until ${what}${lastError}`);
}
