import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { machineTable } from "#adapters/cli/mod.ts";
import { installResolver } from "#adapters/dns/install.ts";
import { createPause, explain, LightsoutError, listed, type RuntimeLog, systemClock, type Trust, withinOr } from "#events";
import { viewFleet } from "#functions/operator/fleet-view.ts";
import { trustedNow } from "#functions/operator/machine-state.ts";
import type { Crashes, Lightsout } from "../wire/compose.ts";
import { createFailureNotice } from "./failure-notice.ts";
import { type Serving, startServing } from "./live-reload.ts";
import { openResolver } from "./saved-addresses.ts";
import { loadForStart } from "./start.ts";
import { type FileVersions, fingerprintHint, noteVersions, watchConfig } from "./watch-config.ts";

/** How long a process whose store has failed may take to log out of devices. Its runs cannot be released. */
const closeFailedMs = 10_000;
/** How long a start waits for a child process that neither answers nor ends. Recovery does not run meanwhile. */
const minChildWaitMs = 10_000;

interface ServeOptions {
  config: string;
  /** The id of a file that a person accepts although it lacks machines. */
  accept?: string | undefined;
  log: RuntimeLog;
  out: (line: string) => void;
  /** Listen address that overrides the configured one. */
  listen?: string | undefined;
  /** A person at a terminal sees a failed start or a crash, so nobody is notified. */
  isInteractive?: boolean;
}

/** `lightsout serve`: serves a configuration until stopped, and reloads the file when it changes. */
export async function serve(options: ServeOptions): Promise<void> {
  try {
    await serveUntilStopped(options);
  } finally {
    // A supervisor restarts only a process that has ended, so no leftover connection or timer may keep this one alive. The caller has
    // printed any error and set the exit code by then.
    setTimeout(() => {
      options.log.note("warn", `exiting with these resources still open: ${listed(process.getActiveResourcesInfo())}`);
      process.exit();
    }, 2000).unref();
  }
}

async function serveUntilStopped(options: ServeOptions): Promise<void> {
  const { log, out, listen } = options;
  if (!existsSync(options.config)) {
    throw new LightsoutError("LO_CONFIG", `There is no configuration to serve: ${resolve(options.config)} does not exist`, {
      hint: "Create one with lightsout init, or specify another file with --config. To try Lightsout on simulated machines: lightsout demo",
    });
  }
  const file = resolve(options.config);
  const resolver = openResolver(options.config, process.env);
  installResolver(resolver);
  const stopping = stopSignal();
  // On a slow host, the child needs about as long to load as this process has needed.
  const childStartWaitMs = Math.max(minChildWaitMs, 3 * performance.now());
  const read: FileVersions = new Map();
  // The API answers a moment before the files are watched.
  const watching = Promise.withResolvers<ReturnType<typeof watchConfig>>();
  const reload = async (why: string) => (await watching.promise).reload(why);
  const start = async (crashes?: Crashes): Promise<Serving> => {
    const { choose, first } = loadForStart(options.config, { env: process.env, onFile: noteVersions(read), log, accept: options.accept });
    return startServing(first, { file, log, listen, drills: true, choose, reload, crashes, resolver, childStartWaitMs });
  };
  const stop = new AbortController();
  void stopping.then(() => stop.abort());
  const notice = createFailureNotice(options.config, { env: process.env, log, clock: systemClock });
  const serving = await (options.isInteractive ? start() : notice.starting(start, stop.signal));
  const stopResolving = notice.resolveWhenStable();
  const stopFollowing = watchConfig(options.config, serving, { log, read });
  watching.resolve(stopFollowing);
  printAddress(serving.lightsout, out);
  out(`Its configuration is ${file}`);
  void printTrust(serving.lightsout, out)
    .then(() => printFirstSteps(serving.lightsout, out))
    .catch((error) => out(`Cannot list the machines: ${explain(error)}`));
  const failure = await Promise.race([stopping, serving.lightsout.store.failed ?? stopping]);
  await stopResolving();
  if (failure) {
    // The content of the file is unknown after an I/O error. A new process checks it, and continues as after a crash.
    log.note("error", `exiting, because the store has failed: ${explain(failure)}`);
    const closed = withinOr(systemClock, closeFailedMs, stopFollowing().then(serving.close), undefined);
    await Promise.allSettled([notice.report("has exited, because it cannot write to its store", failure), closed]);
    process.exit(1);
  }
  out("stopping after the actions in progress");
  await stopFollowing();
  await serving.close();
  resolver.close();
}

const meanings: Readonly<Record<Trust, string>> = {
  observe: "Lightsout only reports what it would do",
  ask: "Lightsout asks for approval before it acts",
  auto: "Lightsout acts automatically",
};

/** Prints the trust in force. It differs from the file after `lightsout trust`, and for `auto` without a valid drill. */
async function printTrust({ inventory, ports, worker: { runs, runtime } }: Lightsout, out: (line: string) => void): Promise<void> {
  const fleet = await viewFleet({ runtime, runs, ports }, []);
  const pause = createPause();
  const rows = [];
  for (const machine of inventory.machines()) {
    rows.push({ name: machine.name, ...(await trustedNow(machine, fleet, true)) });
    await pause();
  }
  for (const [trust, meaning] of Object.entries(meanings)) {
    const names = rows.flatMap(({ name, trustInForce }) => (trustInForce === trust ? name : []));
    if (names.length > 0) out(`${trust}: ${listed(names)} (${meaning})`);
  }
  const lowered = rows.flatMap(({ name, trust, trustInForce }) => (trust === trustInForce ? [] : name));
  if (lowered.length > 0) out(`auto is set for ${listed(lowered)}, but is treated as ask without a valid drill`);
}

/**
 * If all machines are still on trust `observe`, nobody has approved the rack yet. Then this prints the rack and the next steps for a
 * person. Serving does not wait for it: if it fails, the caller prints the error and continues.
 */
async function printFirstSteps({ inventory, machines }: Lightsout, out: (line: string) => void): Promise<void> {
  // A longer list would not be read.
  if (inventory.machines().length > 50) return;
  const rack = await machines();
  if (rack.some(({ trustInForce }) => trustInForce !== "observe")) return;
  for (const line of machineTable(rack, { columns: process.stdout.columns || 120 })) out(line);
  for (const line of next) out(line);
}

const next = [
  "",
  "Lightsout takes no action on any machine until you allow it. Next steps:",
  "  lightsout doctor                   check the setup for problems",
  "  lightsout identify <machine>       blink a machine's light to find it in the rack",
  "  lightsout why <machine>            explain a machine's status, and what Lightsout would do",
  "  lightsout trust pool <pool> ask    let Lightsout act with your approval",
  "  lightsout drill <machine>          test a machine's recovery, so that you can set trust to auto",
];

/** Prints where Lightsout answers. */
export function printAddress(lightsout: Lightsout, out: (line: string) => void): void {
  out(`Lightsout ${lightsout.inventory.site} serves at ${lightsout.url}`);
  if (lightsout.fingerprint !== undefined) out(fingerprintHint(lightsout.fingerprint));
}

/**
 * Resolves at the first SIGINT or SIGTERM. A second one ends the process at once. Signals within 500 ms of the first count as the same one,
 * because a terminal sends the signal to every process, and a launcher forwards it as well.
 */
export function stopSignal(): Promise<void> {
  return new Promise((resolve) => {
    let asked: number | undefined;
    const stop = () => {
      if (asked !== undefined && performance.now() - asked > 500) process.exit(130);
      asked ??= performance.now();
      resolve();
    };
    process.on("SIGINT", stop);
    process.on("SIGTERM", stop);
  });
}
