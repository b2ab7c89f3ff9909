import { spawn } from "node:child_process";
import type { Readable } from "node:stream";
import { signalGroup } from "../../../process-group.ts";

/** How a program has ended. */
export interface Ended {
  /** The exit code, the name of a signal, or `timeout` if it was stopped here. */
  readonly status: number | NodeJS.Signals | "timeout";
  readonly output: string;
  readonly errors: string;
}

/** How much of each output is kept, in characters. The longest metadata of Debian's agents has less than a tenth of this. */
const maxOutput = 256 * 1024;
/** A daemon that has left the process group, such as a shared SSH connection, may keep the outputs open. */
const lastOutputMs = 1000;

/**
 * Starts a program at once, without a shell, arguments or environment, and writes its input. Kills its process group when it exits or when
 * `stop` aborts, so that nothing can switch an outlet later. Rejects only if the program could not be started.
 */
export function runProgram(program: string, input: string, stop: AbortSignal): Promise<Ended> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, [], { cwd: "/", env: {}, detached: true });
    child.once("error", reject);
    if (child.pid === undefined) return;
    // A program may exit without reading its input.
    child.stdin.on("error", () => undefined).end(input);
    const [output, errors] = [collect(child.stdout), collect(child.stderr)];
    const end = (status: Ended["status"]): void => {
      stop.removeEventListener("abort", onAbort);
      for (const stream of [child.stdin, child.stdout, child.stderr]) stream.destroy();
      resolve({ status, output: output(), errors: errors() });
    };
    const onAbort = (): void => {
      signalGroup(child.pid, "SIGKILL");
      end("timeout");
    };
    stop.addEventListener("abort", onAbort, { once: true });
    child.once("exit", (code, signal) => {
      stop.removeEventListener("abort", onAbort);
      signalGroup(child.pid, "SIGKILL");
      const status = code ?? signal ?? "timeout";
      const late = setTimeout(() => end(status), lastOutputMs);
      child.once("close", () => {
        clearTimeout(late);
        end(status);
      });
    });
  });
}

/** Keeps the start of an output. A line is never cut at the limit, because a part of a secret could not be masked. */
function collect(stream: Readable): () => string {
  let kept = "";
  stream.setEncoding("utf8").on("data", (text: string) => {
    if (kept.length <= maxOutput) kept += text;
  });
  return () => (kept.length <= maxOutput ? kept : kept.slice(0, kept.lastIndexOf("\n", maxOutput) + 1));
}
