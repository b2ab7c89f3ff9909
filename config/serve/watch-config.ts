import { createHash } from "node:crypto";
import { statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { readBytesSync } from "#adapters/files/read.ts";
import type { Reloaded } from "#adapters/operator/port.ts";
import {
  type Controller,
  explain,
  LightsoutError,
  loadWarnings,
  type RuntimeLog,
  registerController,
  runController,
  type Stop,
  systemClock,
} from "#events";
import { restartDue } from "../isolation/handshake.ts";
import { machinesMissing } from "../last-inventory.ts";
import { type LoadedConfig, loadConfig } from "../load.ts";
import { type Serving, tooEarly } from "./live-reload.ts";
import { createReloadQueue, type ReloadQueue } from "./reload-queue.ts";
import { warningsOf } from "./start.ts";

/** If machines are missing from a CSV file, it counts as half written until it is unchanged for this many checks. */
const checksUntilComplete = 30;

/**
 * Reloads the configuration on request, on SIGHUP, when a person accepts a refused file, and when the content, mode or owner of one of its files has
 * changed: the configuration itself, or the CSV file with its machines. Reloads run one after another, and the last one wins. If the new
 * configuration cannot be read or used, the reason is logged and the old one stays in use.
 *
 * @param options.everyMs how often to check the files; default 1 s. Unlike change notifications, polling works on every file system
 * @param options.read the files of the configuration in use, as they were when they were read; default: `file` as it is now
 */
export function watchConfig(
  file: string,
  serving: Pick<Serving, "replace" | "outdated" | "accepted"> & {
    readonly lightsout: Partial<Pick<Serving["lightsout"], "fingerprint" | "url" | "worker">>;
  },
  options: { log: Pick<RuntimeLog, "note">; everyMs?: number; read?: FileVersions },
): Stop & { readonly reload: ReloadQueue["add"] } {
  const { log, everyMs = 1000, read = new Map([[resolve(file), versionOf(file)]]) } = options;
  let stopped = false;
  /** Timer that retries a configuration that could not be used yet. */
  let again: NodeJS.Timeout | undefined;
  let logged: string | undefined;
  /** The last seen state of the files, and for how many checks it has been unchanged. */
  let seen = "";
  let checks = 0;

  const reload = async (why: string): Promise<Reloaded> => {
    if (stopped) throw new LightsoutError("LO_RELOAD", "Lightsout is stopping", { hint: "It reads the files when it starts again" });
    clearTimeout(again);
    let loaded: LoadedConfig | undefined;
    try {
      loaded = loadConfig(file, { env: process.env, onFile: noteVersions(read) });
      const before = serving.lightsout;
      const { config, inventory } = loaded;
      const changes = await serving.replace(config, { ...inventory, unfinished: inventory.file !== file && checks < checksUntilComplete });
      log.note("info", `${why}: ${file} was reloaded${changes.length === 0 ? ", with no changes" : `: it ${changes.join("; ")}`}`);
      register();
      const specs = serving.lightsout.worker?.runtime.specs ?? [];
      const ofFunctions = [...loadWarnings(specs), ...new Set(specs.flatMap((spec) => spec.whyUnavailable?.() ?? []))];
      const warnings = [...warningsOf(loaded), ...ofFunctions, ...apiChanges(before, serving.lightsout)];
      for (const warning of warnings) log.note("warn", warning);
      return { file: loaded.file, changes, warnings, sharedStore: config.store.kind === "nats" };
    } catch (error) {
      const code = error instanceof LightsoutError ? error.code : undefined;
      if (code === tooEarly) again = setTimeout(() => queue("tried again"), 10 * everyMs).unref();
      const reason = explain(error);
      // Log the reason only once, not for every retry.
      if (code !== tooEarly || reason !== logged) {
        log.note(
          code === tooEarly ? "warn" : "error",
          `${why}: ${file} was not reloaded, and the previous configuration stays in use: ${reason}`,
        );
      }
      logged = reason;
      // A restart that is due has its own problem, and the files are not at fault.
      if (code !== restartDue)
        serving.outdated({ why: reason, ...(code === machinesMissing && loaded && { accept: loaded.inventory.id }) });
      throw error;
    }
  };
  const reloads = createReloadQueue(reload);
  // `reload` has reported its failure.
  const queue = (why: string) => reloads.add(why).catch(() => undefined);
  const check = async () => {
    const now = (await Promise.all([...read.keys()].map(fileVersion))).join("\n");
    checks = now === seen ? checks + 1 : 0;
    seen = now;
    // A file that differs at each check is still being written.
    if (checks === 1 && [...read].some(([path, version]) => versionOf(path) !== version)) await queue("changed");
    else if (await serving.accepted()) await queue("accepted");
  };
  const hangUp = () => void queue("SIGHUP");
  process.on("SIGHUP", hangUp);
  const controller: Controller = { name: "configuration", task: "watch its configuration files", runsOn: "all", everyMs, reconcile: check };
  const running = runController({ clock: systemClock, log }, controller);
  /** This controller outlives the workers, so each new one is given its health. */
  const register = (): void => {
    const { worker } = serving.lightsout;
    if (worker) registerController(worker.runtime, running.health);
  };
  register();
  const stop = async () => {
    stopped = true;
    clearTimeout(again);
    process.off("SIGHUP", hangUp);
    await running();
    await reloads.idle();
  };
  return Object.assign(stop, { reload: reloads.add });
}

type Api = Partial<Pick<Serving["lightsout"], "fingerprint" | "url">>;

/** What the clients of the API must change after a reload. */
const apiChanges = (before: Api, { fingerprint, url }: Api): string[] => [
  ...(url === before.url ? [] : [`The API has moved to ${url}`]),
  ...(fingerprint === undefined || fingerprint === before.fingerprint ? [] : [`The API has a new key. ${fingerprintHint(fingerprint)}`]),
];

/** The message that tells people which fingerprint to expect when they log in. */
export const fingerprintHint = (fingerprint: string) => `Check that \`lightsout login\` shows this certificate fingerprint: ${fingerprint}`;

/** The files of a configuration by path, with the version of each. */
export type FileVersions = Map<string, string | undefined>;

/** For `loadConfig`: notes the version of each file before it is read, so that no later change is missed. */
export const noteVersions = (versions: FileVersions) => (path: string) => void versions.set(path, versionOf(path));

/** The mode, owner and content of a file. A change in any of them triggers a reload. `undefined` if the file cannot be read. */
function versionOf(path: string): string | undefined {
  try {
    const found = statSync(path);
    // A pipe can be read only once. No file of a configuration may be larger than a CSV file.
    const content = found.isFile() ? createHash("sha256").update(readBytesSync(path, "inventory")).digest("hex") : "";
    return `${found.mode}/${found.uid}/${found.gid} ${content}`;
  } catch {
    return undefined;
  }
}

/** A value that changes whenever the file is written or replaced. */
async function fileVersion(path: string): Promise<string> {
  const found = await stat(path).catch(() => undefined);
  return found ? [found.mtimeMs, found.ctimeMs, found.size, found.ino].join(" ") : "";
}
