import { spawn } from "node:child_process";
import { explain, humanDuration, LightsoutError } from "#events";
import { signalGroup } from "../process-group.ts";

/** Environment variables that the program gets, to find programs and files and to reach the network. All others may contain secrets. */
const passed = ["PATH", "HOME", "LANG", "TMPDIR", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"];
/** How much of the end of the program's output is kept, in characters. */
const kept = 1000;
/** Time between SIGTERM and SIGKILL. */
const graceMs = 5000;

/**
 * Runs a program and waits until it succeeds. If it fails, the error quotes the end of its output. At the deadline, or when the signal
 * aborts, the program and all processes that it has started are terminated. Throws `LO_CNI`.
 */
export async function runCommand(
  [program = "", ...args]: readonly string[],
  options: { environment: Readonly<Record<string, string>>; timeoutMs: number; signal?: AbortSignal | undefined },
): Promise<void> {
  const { environment, timeoutMs, signal } = options;
  const own = Object.fromEntries(passed.flatMap((name) => (process.env[name] === undefined ? [] : [[name, process.env[name]]])));
  const late = AbortSignal.timeout(timeoutMs);
  const stop = signal ? AbortSignal.any([signal, late]) : late;
  stop.throwIfAborted();
  // A process group of its own, so that child processes are terminated too.
  const child = spawn(program, args, { env: { ...own, ...environment }, stdio: ["ignore", "pipe", "pipe"], detached: true });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      output = (output + text).slice(-kept);
    });
  }
  let force: NodeJS.Timeout | undefined;
  const end = () => {
    signalGroup(child.pid, "SIGTERM");
    force = setTimeout(() => signalGroup(child.pid, "SIGKILL"), graceMs);
  };
  stop.addEventListener("abort", end, { once: true });
  try {
    const how = await new Promise<string>((resolve) => {
      child.once("error", (error) => resolve(`cannot be started: ${explain(error)}`));
      child.once("close", (code, killed) => resolve(code === 0 ? "" : code === null ? `was killed by ${killed}` : `exited with ${code}`));
    });
    if (late.aborted) throw failed(program, `timed out after ${humanDuration(timeoutMs)}`, output);
    signal?.throwIfAborted();
    if (how !== "") throw failed(program, how, output);
  } finally {
    stop.removeEventListener("abort", end);
    // Another process may have the same process id by then.
    clearTimeout(force);
  }
}

const failed = (program: string, how: string, output: string) =>
  new LightsoutError("LO_CNI", `${program} ${how}${output.trim() === "" ? "" : `: …${output.trim()}`}`, {
    hint: "Run it by hand with KUBECONFIG set, then correct cni.command in lightsout.yaml",
  });
