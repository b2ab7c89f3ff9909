// The process in which a site's code runs. The server starts it with its options as JSON.
import { readSync, writeSync } from "node:fs";
import { Socket } from "node:net";
import { inspect } from "node:util";
import { jsonText } from "#events";
// Loaded now, so that its time does not count against the first file that imports `lightsout`.
import "#functions/mod.ts";
import { limitHeap } from "../heap.ts";
import { runningBuild } from "../version.ts";
import { createBridge, type Message, type Result } from "./bridge.ts";
import { createChildApi } from "./child/api.ts";
import { createOwners } from "./child/owners.ts";
import { childSpecials } from "./child/specials.ts";
import { startWatchdog } from "./child/watchdog.ts";
import { otherBuildError } from "./handshake.ts";
import { readLines } from "./lines.ts";
import { type ChildOptions, descriptors, type Handshake, type Note } from "./protocol.ts";

const options = JSON.parse(process.argv[2] ?? "") as ChildOptions;
const exit = process.exit.bind(process);
const watchdog = startWatchdog(options);
limitHeap();
// `console.log` would shorten long strings before the server can mask the secrets in them.
inspect.defaultOptions.maxStringLength = null;

/** Exits because the server is gone, and ends the programs that the site's code has started. This process ignores the signal. */
function leave(): never {
  process.kill(-process.pid, "SIGTERM");
  return exit(0);
}

/** Repeats a system call that a signal has interrupted. Any other failure means that the server is gone. */
function transfer(call: () => number): number {
  try {
    return call() || leave();
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EINTR" ? 0 : leave();
  }
}

function send(message: Message | Note): void {
  const bytes = Buffer.from(`${jsonText(message)}\n`);
  for (let sent = 0; sent < bytes.length; ) sent += transfer(() => writeSync(descriptors.toServer, bytes, sent));
}

const buffer = Buffer.allocUnsafe(65_536);

function readResult(): Result {
  const pieces: Buffer[] = [];
  while (pieces.at(-1)?.at(-1) !== 0x0a) {
    const length = transfer(() => readSync(descriptors.toServer, buffer));
    pieces.push(Buffer.from(buffer.subarray(0, length)));
  }
  return JSON.parse(Buffer.concat(pieces).toString()) as Result;
}

const owners = createOwners(watchdog, send);
const bridge = createBridge({
  send,
  sendAndWait: (call) =>
    watchdog.whileWaiting(() => {
      send(call);
      return readResult();
    }),
  around: owners.limitCalls,
  capture: owners.capture,
  captureReceiver: owners.captureOwner,
  specials: childSpecials,
});

const fromServer = new Socket({ fd: descriptors.fromServer, writable: false });
// Each message gets a turn of its own, so that the watchdog does not add up the work of several runs.
readLines(fromServer, Number.POSITIVE_INFINITY, (line) => setImmediate(() => bridge.receive(JSON.parse(line) as Message)));
fromServer.on("close", leave);

// A service manager sends these to every process. The server still needs this one to finish the actions in progress.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => undefined);
// A function that signals its own process means to reload Lightsout.
process.on("SIGHUP", () => send({ is: "hangup" }));
process.on("uncaughtException", (error) => owners.stray(error, "uncaught exception"));
process.on("unhandledRejection", (error, promise) => owners.stray(error, "a promise was not awaited, and failed", promise));
process.exit = (code) => {
  const error = new Error(`process.exit(${code ?? ""}) was called. Return from the handler or throw an error instead`);
  owners.stray(error);
  throw error;
};

const api = createChildApi(options.folder, owners);
// A server before 0.8.0 does not compare the builds, but refuses a reload if a file cannot be loaded.
const load = options.build === runningBuild ? api.load : () => Promise.reject(otherBuildError());
void watchdog.started.then(() => bridge.offer({ ...api, load, build: runningBuild } satisfies Handshake));
