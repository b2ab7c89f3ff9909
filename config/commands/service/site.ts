// Moves a site from the folder where it was set up to the folders of the service.
import { existsSync, realpathSync } from "node:fs";
import { cp, mkdir, rename, rm } from "node:fs/promises";
import { dirname, join, relative, resolve } from "node:path";
import { Failure } from "#adapters/cli/mod.ts";
import { inspectStore } from "#adapters/embedded/inspect.ts";
import { listed } from "#events";
import { type LoadedConfig, loadConfig } from "../../load.ts";
import { namedFiles } from "../../schema/paths.ts";
import type { Environment } from "../../schema/secret.ts";
import { prepareCopy } from "../copy.ts";
import { isInside } from "../copy-functions.ts";
import { localUrlOf } from "../doctor/server.ts";
import { type Change, type Host, running } from "./host.ts";
import { service } from "./paths.ts";
import { requireRunnable } from "./requirements.ts";
import { recordSetup } from "./setup-folder.ts";

interface SitePlan {
  readonly changes: readonly Change[];
  readonly notes: readonly string[];
}

const loadOffline = (file: string, env: Environment): LoadedConfig => loadConfig(file, { env, offline: { onReference: () => undefined } });

/** The changes that give the service its configuration and, the first time, its state. Nothing that the service has is overwritten. */
export function planSite(host: Host, asked: string | undefined): SitePlan {
  const source = asked ?? "lightsout.yaml";
  const env = environmentOfCaller(host);
  const load = (file: string): LoadedConfig => loadOffline(file, env);
  // Once the unit exists, the service may have run. The folder's store is then out of date, even if the service has none.
  const isFirst = !existsSync(host.at(service.unit));
  const installed = host.at(service.config);

  if (!existsSync(installed)) {
    const copy = prepareCopy({ config: source, folder: host.at(service.configFolder) }, env);
    const site = load(source);
    requireRunnable(host, site.config);
    const state = planState(host, site, isFirst);
    const changes = [
      running(host, "install", "-d", "-g", service.name, "-m", "0750", host.at(service.configFolder)),
      recordSetup(host, site),
      { text: `Copy to ${service.configFolder}: ${listed(copy.files)}`, make: copy.write },
    ];
    return { changes: [...changes, ...state.changes], notes: [...(copy.warnings ?? []), ...state.notes] };
  }
  if (asked === undefined && !existsSync(source)) return { changes: [], notes: [] };
  const isSame = existsSync(source) && realpathSync(source) === realpathSync(installed);
  const kept = isSame ? [] : [`${resolve(source)} was not copied, because ${service.config} exists. Edit that file instead`];
  const loaded = isFirst || !existsSync(source) ? load(source) : undefined;
  if (!loaded || loaded.config.site !== load(installed).config.site) return { changes: [], notes: kept };
  const state = planState(host, loaded, isFirst);
  return { changes: state.changes, notes: [...kept, ...state.notes] };
}

/** The URL of the service's API. Absent if its configuration has errors, which a running service survives. */
export function serviceUrl(host: Host): string | undefined {
  try {
    const { config } = loadOffline(host.at(service.config), host.env);
    return localUrlOf(config, config.http.listen);
  } catch {
    return undefined;
  }
}

/** Under sudo, `~` in the configuration means the home folder of the user who wrote it, not that of root. */
function environmentOfCaller(host: Host): Environment {
  const { SUDO_USER: user } = host.env;
  const entry = user ? host.run("getent", "passwd", user) : undefined;
  return entry?.ok ? { ...host.env, HOME: entry.output.split(":")[5] } : host.env;
}

/** Copies what an earlier `serve` has written, so that its holds, drills, logins and STOP file stay in effect. */
function planState(host: Host, { config, file }: LoadedConfig, isFirst: boolean): SitePlan {
  const { cluster, machines, site, stopFile, store } = config;
  const [from, to] = [dirname(file), host.at(service.stateFolder)];
  const made = namedFiles(config).filter(({ needed, path }) => needed === "made" && path !== cluster?.kubeconfig);
  const unwritable = made
    .filter(({ path }) => !isInside(from, path) && !isInside(to, path))
    .map(
      ({ path, what }) =>
        `The service cannot write ${what}, ${path}. Use a relative path, or add it to ReadWritePaths with \`systemctl edit lightsout\``,
    );

  const followed = machines.flatMap(({ talos }) => (talos?.copies === undefined ? [] : dirname(talos.copies)));
  const targetOf = (path: string): string => join(to, relative(from, path));
  const existing = [...new Set([stopFile, ...followed, ...made.map(({ path }) => path)])].filter(
    (path) => isInside(from, path) && existsSync(path),
  );
  const { fresh = [], stale = [] } = Object.groupBy(existing, (path) => (isFirst && !existsSync(targetOf(path)) ? "fresh" : "stale"));
  const names = (paths: readonly string[]): string => listed(paths.map((path) => relative(from, path)));
  const notes = [
    ...unwritable,
    ...(stale.length > 0 ? [`The service keeps its own state, so these were not copied: ${names(stale)}`] : []),
  ];
  if (store.kind === "embedded" && fresh.includes(store.path) && inspectStore(store.path, { site, keys: [] }).is === "owned")
    throw new Failure("failed", `A running Lightsout is using ${store.path}`, {
      hint: "Stop `lightsout serve`, and run this command again",
    });

  const copyAll = async (): Promise<void> => {
    // A store counts as copied once its file exists, so its write-ahead log goes first.
    for (const path of fresh.flatMap((one) => [`${one}-wal`, one]).filter(existsSync)) await copyWhole(path, targetOf(path));
  };
  const copy = fresh.length > 0 ? [{ text: `Copy to ${service.stateFolder}: ${names(fresh)}`, make: copyAll }] : [];
  const own = isFirst && existing.length > 0 ? [running(host, "chown", "-R", `${service.name}:${service.name}`, to)] : [];
  return { changes: [...copy, ...own], notes };
}

/** The copy gets its name only when it is complete. */
async function copyWhole(from: string, to: string): Promise<void> {
  const partial = `${to}.partial`;
  await mkdir(dirname(to), { recursive: true, mode: 0o700 });
  await rm(partial, { recursive: true, force: true });
  await cp(from, partial, { recursive: true, dereference: true, preserveTimestamps: true });
  await rename(partial, to);
}
