import { inspectStore, inspectStoreFolder, type StoreFolder } from "#adapters/embedded/mod.ts";
import { pinKey } from "#events";
import type { Config } from "../../schema/schema.ts";
import type { Environment } from "../../schema/secret.ts";
import { pinsIn } from "../../wire/pins.ts";
import { hasService } from "../service/paths.ts";
import { broken, type DoctorFinding, failure, formatBytes, MiB, ok, warning } from "./check.ts";
import type { StoreQuery, StoreSeen } from "./nats.ts";
import { checkNats } from "./nats.ts";
import { findRunning, listenOf, type Running, readPins, servesSite } from "./server.ts";

/** Checks the configured store. */
export function checkStore({ store }: Pick<Config, "store">, asked: StoreQuery): Promise<StoreSeen> {
  return store.kind === "embedded" ? checkEmbedded(store.path, asked) : checkNats(store, asked);
}

/** Reads the certificates that were pinned on first use, from the store or from a running Lightsout. `undefined` if neither answers. */
export async function readPinned(config: Config, env: Environment): Promise<StoreSeen["pinned"]> {
  const { site } = config;
  const machines = config.machines.map(({ name }) => name);
  const store = await checkStore(config, { site, machines, running: undefined, now: Date.now, signal: AbortSignal.timeout(30_000) });
  if (store.pinned && !hasService()) return store.pinned;
  return pinnedIn(store, config, await findRunning(config, listenOf(config, env.LIGHTSOUT_LISTEN), env.LIGHTSOUT_TOKEN), env);
}

/** The pins of a store. Those of the running Lightsout come first if the store was not read, or if a service may have newer pins. */
export async function pinnedIn(
  { pinned }: StoreSeen,
  config: Config,
  running: Running | undefined,
  env: Environment,
): Promise<StoreSeen["pinned"]> {
  if (!servesSite(running, config.site) || (pinned && !hasService())) return pinned;
  return (await readPins(running, env.LIGHTSOUT_TOKEN)) ?? pinned;
}

async function checkEmbedded(path: string, asked: StoreQuery): Promise<StoreSeen> {
  const place = inspectStoreFolder(path);
  const { findings, pinned } = readEmbedded(path, asked);
  return { findings: [checkPlace(path, place), checkDiskSpace(place), ...findings], pinned };
}

function checkPlace(path: string, { folder, volatile, shared, writable }: StoreFolder): DoctorFinding {
  if (!writable)
    return failure(
      "place",
      `${path} cannot be written by this user`,
      `Give the user that runs Lightsout write access to it and to ${folder}`,
    );
  if (shared !== undefined) {
    const todo = "Use a file on a local disk of this host (ext4, xfs, zfs, btrfs)";
    return failure("place", `${path} is on ${shared}, where file locks and syncs are not reliable`, todo);
  }
  if (volatile === undefined) return ok("place", `${path}, on a local file system, writable by this user`);
  return warning(
    "place",
    `${path} is on ${volatile}: Lightsout loses all its state when this host restarts`,
    "Use a file on a persistent disk",
  );
}

// New events are refused below 64 MiB. The reserve of 16 MiB is only created if twice its size is free on top of that.
const least = 96 * MiB;

function checkDiskSpace({ folder, freeBytes }: StoreFolder): DoctorFinding {
  const seen = `${formatBytes(freeBytes)} free`;
  const todo = `Free up space on ${folder}: below 64 MiB Lightsout refuses events`;
  if (freeBytes < least) return failure("disk space", seen, todo);
  return freeBytes < 1024 * MiB ? warning("disk space", seen, todo) : ok("disk space", seen);
}

function readEmbedded(path: string, { machines, running, site }: StoreQuery): StoreSeen {
  const seen = (finding: DoctorFinding, pinned?: ReadonlyMap<string, string>): StoreSeen => ({ findings: [finding], pinned });
  try {
    const found = inspectStore(path, { site, keys: machines.map(pinKey) });
    if (found.is === "absent") {
      return seen(
        ok("file", "the store does not exist yet; Lightsout creates it on first start, in WAL mode, and syncs every commit"),
        new Map(),
      );
    }
    if (found.is === "free") {
      const { journal, schema, settings } = found;
      const file = `its pages are intact, schema ${schema}, journal ${journal}; every start sets WAL and synchronous FULL; no process has it open`;
      return seen(ok("file", file), pinsIn(settings, machines));
    }
    const whose = found.pid === undefined ? "another process" : `process ${found.pid}`;
    if (running && !running.about) {
      const todo = "Set a token in LIGHTSOUT_TOKEN: the running Lightsout then reports the state of its store";
      return seen(warning("file", `${whose} has it open, and the Lightsout at ${running.url} reports its state only with a token`, todo));
    }
    if (running?.about?.store === undefined) {
      const todo = "Identify the process with ps, then stop it or restart it with this configuration";
      return seen(failure("file", `${whose} has it open, and no Lightsout answers at the address of this configuration`, todo));
    }
    const { detail, ok: well } = running.about.store;
    const description = `${whose} has it open, so it was not read; the Lightsout at ${running.url} says: ${detail}`;
    return seen(well ? ok("file", description) : failure("file", description, "Check that instance's log"));
  } catch (error) {
    return seen(broken("file", error));
  }
}
