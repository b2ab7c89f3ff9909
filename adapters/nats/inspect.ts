import { allBuckets, allStreams, checkEventKey, checkUsable, eventKeySetting, type Json } from "#events";
import { readState } from "./about.ts";
import type { NatsAddress } from "./dial.ts";
import { checkBucket, isInMemory } from "./kv.ts";
import { type Link, openLink } from "./link.ts";
import { bucketName, streamName } from "./names.ts";
import { type NatsRights, probeRights } from "./rights.ts";
import { type NatsStoreOptions, signerOf } from "./store.ts";
import { checkServer, checkStream, configOf, streamInfo } from "./streams.ts";
import { readSync, type SyncSetting } from "./sync.ts";

/** The state of the NATS servers of a store. */
export interface NatsInspection {
  /** The servers, without credentials. */
  readonly where: string;
  readonly version: string;
  /** The number of servers in the cluster, as the server reports it. */
  readonly servers: number;
  readonly encrypted: boolean;
  /** Why this version does not support the configured number of replicas. */
  readonly tooOld?: unknown;
  /** The number of streams and buckets of the site that exist, and of those that will be created. */
  readonly present: number;
  readonly missing: number;
  /** Why streams or buckets cannot be used. */
  readonly unsafe: readonly unknown[];
  /** The buckets that are held in memory. */
  readonly inMemory: readonly string[];
  /** The storage limit of the account in bytes. Absent if there is none. */
  readonly limitBytes?: number;
  readonly usedBytes: number;
  readonly sync: SyncSetting | undefined;
  readonly rights: NatsRights;
  /** Whether events are signed, and why the other workers would not accept the key in this configuration. */
  readonly signed: boolean;
  readonly foreignKey?: unknown;
  /** The server's clock, in milliseconds since the epoch. Absent if no stream exists yet, and before version 2.10. */
  readonly clock?: number;
  /** The values of the requested keys. */
  readonly settings: ReadonlyMap<string, Json>;
}

/**
 * Checks the servers of a store. Creates nothing there, and disconnects. Rejects with `LO_STORE_UNREACHABLE`, `LO_STORE_AUTH`,
 * `LO_STORE_NEWER` or `LO_STORE_RESTORING`.
 *
 * @param options.keys the keys to read from the bucket `settings`
 */
export async function inspectNats(
  options: Omit<NatsStoreOptions, "ackWaitMs"> & { replicas: number; keys: readonly string[]; signal: AbortSignal },
): Promise<NatsInspection> {
  const { keys, replicas, signal, site } = options;
  const link = await openLink(options, `lightsout-${site}-doctor`);
  const stop = () => void link.close();
  signal.addEventListener("abort", stop, { once: true });
  try {
    const { connect_urls: known = [], server_id: id = "", tls_required: encrypted = false, version = "" } = link.nc.info ?? {};
    const account = await link.request("inspect the account", () => link.jsm.getAccountInfo(), { repeatable: true });
    const limit = account.limits.max_storage;
    checkUsable(link.where, await readState(link, site));
    const streams = await inspectStreams(link, site, replicas);
    const settings = await readSettings(link, site, [...keys, eventKeySetting]);
    const signer = signerOf(options);
    const foreignKey = attempt(() => checkEventKey(signer, settings.get(eventKeySetting)));
    const tooOld = attempt(() => checkServer(link.where, version, replicas));
    return {
      where: link.where,
      version,
      servers: Math.max(1, known.length),
      encrypted,
      ...(tooOld !== undefined && { tooOld }),
      ...streams,
      usedBytes: account.storage,
      ...(limit > 0 && { limitBytes: limit }),
      rights: await probeRights(link, options),
      sync: await readSync(options.servers, id, signal),
      signed: signer !== undefined,
      ...(foreignKey !== undefined && { foreignKey }),
      settings,
    };
  } finally {
    signal.removeEventListener("abort", stop);
    await link.close();
  }
}

async function inspectStreams(link: Link, site: string, replicas: number) {
  const unsafe: unknown[] = [];
  const inMemory: string[] = [];
  let present = 0;
  let clock: number | undefined;
  const wanted = [
    ...allStreams.map((stream) => ({ name: streamName(site, stream), config: configOf(site, stream, replicas) })),
    ...allBuckets.map((bucket) => ({ name: `KV_${bucketName(site, bucket)}`, bucket: bucketName(site, bucket) })),
  ];
  for (const one of wanted) {
    const info = await streamInfo(link, one.name);
    if (!info) continue;
    present += 1;
    if ("bucket" in one && isInMemory(info.config)) inMemory.push(one.bucket);
    // Servers before 2.10 do not include the time in their response.
    const at = Date.parse(String((info as { ts?: unknown }).ts));
    if (Number.isFinite(at)) clock = at;
    const error = attempt(() =>
      "config" in one ? checkStream(link.where, info.config, one.config) : checkBucket(link.where, one.bucket, info.config, replicas),
    );
    if (error !== undefined) unsafe.push(error);
  }
  return { present, missing: wanted.length - present, unsafe, inMemory, ...(clock !== undefined && { clock }) };
}

function attempt(check: () => void): unknown {
  try {
    check();
    return undefined;
  } catch (error) {
    return error;
  }
}

async function readSettings(link: Link, site: string, keys: readonly string[]): Promise<ReadonlyMap<string, Json>> {
  const bucket = bucketName(site, "settings");
  const found = new Map<string, Json>();
  if (!(await streamInfo(link, `KV_${bucket}`))) return found;
  for (const key of keys) {
    const query = { last_by_subj: `$KV.${bucket}.${key}` };
    const message = await link.request(`read ${key}`, () => link.jsm.streams.getMessage(`KV_${bucket}`, query), { repeatable: true });
    if (message && message.data.length > 0) found.set(key, message.json<Json>());
  }
  return found;
}

/** Connects only to find out the rights of this login, and of clients without a login. Rejects as `inspectNats` does. */
export async function askRights(address: NatsAddress, site: string): Promise<NatsRights> {
  const link = await openLink(address, `lightsout-${site}-rights`);
  return probeRights(link, address).finally(() => link.close());
}
