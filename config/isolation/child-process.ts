// The server's side of one child: starts it, passes its messages on, and finds out why it has ended.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { getCompileCacheDir } from "node:module";
import type { Duplex } from "node:stream";
import { fileURLToPath } from "node:url";
import { type EventDefinition, explain, humanDuration, jsonText, LightsoutError, RunLostError, systemClock, withinOr } from "#events";
import { siteLocationOf } from "#events/runtime/run/faults.ts";
import { createBridge, type Message } from "./bridge.ts";
import { notStartedError, otherBuildError } from "./handshake.ts";
import { maxMessageBytes, readLines } from "./lines.ts";
import {
  type ChildApi,
  type ChildOptions,
  type Culprit,
  descriptors,
  type EventDescription,
  type Handshake,
  type Note,
  type WatchdogReport,
} from "./protocol.ts";
import { serverSpecials } from "./specials.ts";

export interface Death {
  /** What happened, as a clause about the culprit. */
  readonly reason: string;
  /** Whose code caused it, or else ran last. */
  readonly culprit: Culprit | undefined;
  /** It was killed or stopped from outside, so the culprit may be innocent. */
  readonly isExternal: boolean;
}

export interface ChildListeners {
  /** The server's definition of an event that the code of this file names. */
  eventOf(description: EventDescription, file: string): EventDefinition;
  onOutput(line: string): void;
  onStray(culprit: Culprit | undefined, reason: string): void;
  /** Called before the open calls reject, but neither before the handshake nor after `close`. */
  onDeath(death: Death): void;
}

export interface Child {
  /** Each call rejects with `RunLostError` if the child ends. */
  readonly api: ChildApi;
  close(): Promise<void>;
}

const mebibytes = (bytes: number): number => Math.round(bytes / 2 ** 20);
const maxOutputBytes = 2 ** 20;
/** Logged in place of each piece of a longer line, because a secret that spans two pieces could not be masked. */
const omittedOutput = `(output omitted: its line is longer than ${mebibytes(maxOutputBytes)} MiB)`;
const handshakeWithinMs = 30_000;
/** The watchdog writes every five seconds. Without it for this many checks, the whole process is frozen. */
const silence = { everyMs: 10_000, checks: 6 };

/** Finds the file whose code has raised the child's peak memory the most. The one that runs when the limit is reached may be innocent. */
function createMemoryAccount(): { add(culprit: Culprit | undefined, bytes: number): void; largest(): Culprit | undefined } {
  const byFile = new Map<string, { readonly culprit: Culprit; readonly bytes: number }>();
  let peak = 0;
  return {
    add(culprit, bytes) {
      if (culprit) byFile.set(culprit.file, { culprit, bytes: (byFile.get(culprit.file)?.bytes ?? 0) + Math.max(0, bytes - peak) });
      peak = Math.max(peak, bytes);
    },
    largest: () => [...byFile.values()].sort((one, other) => other.bytes - one.bytes)[0]?.culprit,
  };
}

/** Ends the programs that the site's code has started, unless it has detached them. */
function endGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch {
    // None is left.
  }
}

/** Starts a child and waits for its handshake. Returns an error, and leaves no process, unless the child runs the server's build. */
export async function startChild(options: ChildOptions, listeners: ChildListeners, signal: AbortSignal): Promise<Child | LightsoutError> {
  const failed = Promise.withResolvers<LightsoutError>();
  const fail = (reason: string): void => failed.resolve(notStartedError(reason));
  const stop = (): void => fail("Lightsout is stopping");
  signal.addEventListener("abort", stop);
  let onDeath = ({ reason }: Death): void => fail(reason);
  try {
    const { close, handshake } = spawnChild(options, { ...listeners, onDeath: (death) => onDeath(death) });
    const late = notStartedError(`its process did not respond within ${humanDuration(handshakeWithinMs)}`);
    const answer = await withinOr(systemClock, handshakeWithinMs, Promise.race([failed.promise, handshake]), late);
    if (answer instanceof LightsoutError || answer.build !== options.build) {
      await close();
      return answer instanceof LightsoutError ? answer : otherBuildError();
    }
    onDeath = listeners.onDeath;
    return { api: answer, close };
  } catch (error) {
    return notStartedError(`its process cannot be created: ${explain(error)}`);
  } finally {
    signal.removeEventListener("abort", stop);
  }
}

function spawnChild(options: ChildOptions, listeners: ChildListeners): Pick<Child, "close"> & { readonly handshake: Promise<Handshake> } {
  const script = fileURLToPath(import.meta.resolve("#config/isolation/child.ts"));
  const flags = ["--disable-warning=ExperimentalWarning", `--max-old-space-size=${2 * mebibytes(options.memoryBytes)}`];
  const cache = process.env.NODE_COMPILE_CACHE ?? getCompileCacheDir();
  const child = spawn(process.execPath, [...flags, script, JSON.stringify(options)], {
    // A process group of its own, which a terminal's Ctrl-C does not reach.
    detached: true,
    stdio: ["ignore", "pipe", "pipe", "pipe", "pipe", "pipe"],
    env: { ...process.env, ...(cache !== undefined && { NODE_COMPILE_CACHE: cache }) },
  });
  // Without free file descriptors, Node creates no pipes and emits the error later.
  child.on("error", () => undefined);
  if (!child.stdio) throw new Error("too many files are open");
  const pipes = child.stdio as unknown as readonly Duplex[];
  const pipe = (descriptor: number): Duplex => pipes[descriptor] as Duplex;
  const write = (descriptor: number, content: unknown): void => void pipe(descriptor).write(`${jsonText(content)}\n`);
  const specials = serverSpecials((description) => listeners.eventOf(description, running?.file ?? ""));
  const bridge = createBridge({ send: (message) => write(descriptors.fromServer, message), specials });
  const memory = createMemoryAccount();
  let running: Culprit | undefined;
  let known: Death | undefined;
  let isClosed = false;

  const kill = (death?: Death): void => {
    known ??= death;
    child.kill("SIGKILL");
  };

  function receive(message: Message | Note): void {
    if (message.is === "running") {
      memory.add(running, message.memoryBytes);
      running = message.culprit;
    } else if (message.is === "stray") listeners.onStray(message.culprit, message.reason);
    else if (message.is === "hangup") process.emit("SIGHUP", "SIGHUP");
    else {
      const result = bridge.receive(message);
      if (result) write(descriptors.toServer, result);
    }
  }

  function deathBy({ busyMs, limit, stack }: WatchdogReport): Death {
    if (limit === "memory") memory.add(running, options.memoryBytes);
    const found = limit === "memory" ? memory.largest() : running;
    const at = found === running ? siteLocationOf(Object.assign(new Error(), { stack }), found?.file) : undefined;
    const reason =
      limit === "memory"
        ? `it used more than ${mebibytes(options.memoryBytes)} MiB of memory (functionLimits.memory)`
        : `it kept its process busy for ${humanDuration(busyMs)} (functionLimits.busy)`;
    return { reason, culprit: found && { ...found, at: at ?? found.at }, isExternal: false };
  }

  let report: WatchdogReport | undefined;
  let silentChecks = 0;
  const silenceTimer = setInterval(() => {
    silentChecks += 1;
    if (silentChecks > silence.checks) kill({ reason: "its process stopped responding", culprit: running, isExternal: true });
  }, silence.everyMs).unref();

  for (const output of [pipe(1), pipe(2)])
    readLines(output, maxOutputBytes, (line, isWhole) => listeners.onOutput(isWhole ? line : omittedOutput));
  pipe(descriptors.fromServer).on("error", () => undefined);
  const readJson = <Content>(descriptor: number, onContent: (content: Content) => void): void =>
    readLines(pipe(descriptor), maxMessageBytes, (line) => {
      silentChecks = 0;
      try {
        if (line !== "") onContent(JSON.parse(line) as Content);
      } catch {
        kill({
          reason: `it sent a value that is damaged, or larger than ${mebibytes(maxMessageBytes)} MiB`,
          culprit: running,
          isExternal: false,
        });
      }
    });
  readJson(descriptors.toServer, receive);
  readJson<WatchdogReport>(descriptors.watchdog, (content) => {
    report = content;
  });

  // Not `close`: a program that the site's code has started may keep the output open.
  const drained = [descriptors.toServer, descriptors.watchdog].map((one) => new Promise((resolve) => pipe(one).once("close", resolve)));
  const ended = once(child, "exit")
    .then(async ([code, signal]): Promise<Death> => {
      endGroup(child.pid);
      await Promise.all(drained);
      const how = signal ? `was ended by ${signal}` : `exited with code ${code}`;
      return report ? deathBy(report) : (known ?? { reason: `its process ${how}`, culprit: running, isExternal: signal === "SIGKILL" });
    })
    .catch((error): Death => ({ reason: `its process cannot be started: ${explain(error)}`, culprit: undefined, isExternal: true }))
    .then((death) => {
      clearInterval(silenceTimer);
      if (!isClosed) listeners.onDeath(death);
      // No ordinary error, which a step would take for a failure of its work, and an act for an observation.
      bridge.close(new RunLostError("", `the process of the site's functions has ended: ${death.reason}`));
    });

  return {
    handshake: bridge.offered as Promise<Handshake>,
    async close() {
      isClosed = true;
      // The child exits by itself, and so writes its last output. One that is busy cannot.
      pipe(descriptors.fromServer).end();
      const timer = setTimeout(kill, 1000);
      await ended;
      clearTimeout(timer);
      for (const output of [pipe(1), pipe(2)]) output.destroy();
    },
  };
}
