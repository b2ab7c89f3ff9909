import type { ApiError } from "@nats-io/jetstream";
import {
  checkUsable,
  counted,
  createSigner,
  LightsoutError,
  type ReadableStore,
  type Signer,
  type StoreReader,
  storeFormat,
} from "#events";
import { adoptFormat, readState } from "./about.ts";
import { type NatsAddress, secretOf } from "./dial.ts";
import { createKv, openBucket } from "./kv.ts";
import { type Link, withLink } from "./link.ts";
import { createLog } from "./log.ts";
import { bucketName, checkSite, streamName } from "./names.ts";
import { createReader } from "./reader.ts";
import { readSpace } from "./space.ts";
import { checkServer, ensureStreams, keepEventsFor, streamInfo } from "./streams.ts";

const HEALTH_TIMEOUT = 2_000;
/** The default of `ackWaitMs`. */
export const ACK_WAIT = 30_000;

export interface NatsStoreOptions extends NatsAddress {
  /** Part of every subject, stream and bucket: letters, digits, `-`, `_`. */
  readonly site: string;
  /**
   * The number of copies of every stream. Default 1. With 3, the store survives the loss or power cut of one server. More than 1 needs
   * nats-server 2.10.20 or newer on every server.
   */
  readonly replicas?: number;
  /**
   * Secrets that only the workers of this site have. Workers sign events with the first one, and accept signatures made with any of them.
   * Default: the secret of the login, so workers that share a login need none. Without either, whoever can write to the store can approve
   * in the name of a person.
   */
  readonly eventKeys?: readonly string[];
  /**
   * After this time without a sign of life from a worker, its record goes to another worker. Default 30 s. A live worker always sends signs
   * of life in time.
   */
  readonly ackWaitMs?: number;
  /** How long events are kept; `Infinity` keeps them all. Default: as their stream is set, which is 30 days for a new one. */
  readonly keepEventsMs?: number;
  /** Is told of a risk that does not keep the store from opening, such as a bucket in memory. */
  readonly note?: (warning: string) => void;
}

/**
 * Opens the event store on NATS JetStream (2.9 or newer). Any number of workers can share it. It uses the streams
 * `LIGHTSOUT_<site>_EVENTS|JOURNAL|DEAD|RUNS` and the buckets `lightsout_<site>_<bucket>`. It creates missing ones, and checks the rest.
 *
 * It never stops trying to reconnect. A call waits up to `timeoutMs` for servers that do not answer, and then rejects with
 * `LO_STORE_UNREACHABLE`. Opening rejects with the same code, with `LO_STORE_AUTH`, with `LO_STORE_SERVER` if the server is too old for
 * replicas, with `LO_STORE_CONFIG` if the limits of a stream could lose data that must be kept, or with `LO_STORE_NEWER` or
 * `LO_STORE_RESTORING`.
 *
 * A server acknowledges a write before it syncs its disk, unless `sync_interval: always` is set (2.10 or newer). With one replica, a power
 * cut can then lose the last records.
 */
export async function createNatsStore(options: NatsStoreOptions): Promise<ReadableStore> {
  const { site } = options;
  checkSite(site);
  return withLink(options, `lightsout-${site}`, async (link) => {
    // Check first: nothing may be created in a newer store.
    checkUsable(link.where, await readState(link, site));
    const store = await storeOver(link, options);
    await adoptFormat(link, site);
    return store;
  });
}

/** Connects to a site's store to read it. Creates nothing. Rejects like `createNatsStore`, or with `LO_STORE_ABSENT`. */
export function openNatsReader(options: NatsStoreOptions): Promise<StoreReader & { close(): Promise<void> }> {
  const { site } = options;
  return withLink(options, `lightsout-${site}-backup`, async (link) => {
    const state = await readState(link, site);
    checkUsable(link.where, state);
    if (!(await streamInfo(link, streamName(site, "events")))) {
      throw new LightsoutError("LO_STORE_ABSENT", `${link.where} has no store of the site ${site}`, {
        hint: "Check site and store.nats in the configuration, and the account of its login",
      });
    }
    const reader = createReader(link, site, { log: createLog(link, site, ACK_WAIT), format: state.format, signer: signerOf(options) });
    return { ...reader, close: () => link.close() };
  });
}

/** Creates what is missing of a site's store, whatever its format says. The store owns the connection. */
export async function storeOver(link: Link, options: NatsStoreOptions): Promise<ReadableStore> {
  const { site, replicas = 1, ackWaitMs = ACK_WAIT, keepEventsMs, note } = options;
  const signer = signerOf(options);
  checkServer(link.where, link.nc.info?.version ?? "", replicas);
  const [kv] = await Promise.all([
    createKv(link, site, replicas, note),
    ensureStreams(link, site, replicas),
    openBucket(link, bucketName(site, "about"), replicas, note),
  ]);
  if (keepEventsMs !== undefined) await keepEventsFor(link, site, keepEventsMs);
  const log = createLog(link, site, ackWaitMs);
  return {
    kind: "nats",
    reader: createReader(link, site, { log, format: storeFormat, signer }),
    log,
    kv,
    ...(signer && { signer }),
    async health() {
      if (link.closing.aborted) return { ok: false, detail: "nats: closed" };
      if (!link.connected()) return { ok: false, detail: `${link.where}: not connected, trying again. Check that nats-server runs` };
      try {
        const error = await jetStreamError(link, site);
        if (error !== undefined) return { ok: false, detail: `${link.where}: ${error}. Check that all its servers run` };
        const { version = "", server_name = "" } = link.nc.info ?? {};
        return {
          ok: true,
          detail: `${link.where}: nats-server ${version} (${server_name}), ${counted(replicas, "replica")}`,
        };
      } catch {
        return { ok: false, detail: `${link.where}: connected, but JetStream does not answer. Check that a majority of its servers run` };
      }
    },
    space: () => readSpace(link, site),
    close: () => link.close(),
  };
}

/**
 * Returns the error with which JetStream answers, if any. The stream of events is checked too, because a cluster that has a majority may
 * have lost the server with the only replica.
 */
async function jetStreamError({ nc }: Link, site: string): Promise<string | undefined> {
  const subjects = ["$JS.API.INFO", `$JS.API.STREAM.INFO.${streamName(site, "events")}`];
  const replies = await Promise.all(subjects.map((subject) => nc.request(subject, "", { timeout: HEALTH_TIMEOUT })));
  const [error] = replies.flatMap((reply) => reply.json<{ error?: ApiError }>().error ?? []);
  return error && `${error.description} (JetStream error ${error.err_code})`;
}

/** Creates the signer for the events of a store. Returns `undefined` if there is no secret for it. */
export function signerOf({ auth, eventKeys, site }: Pick<NatsStoreOptions, "auth" | "eventKeys" | "site">): Signer | undefined {
  const secrets = eventKeys ?? (auth ? [secretOf(auth)] : []);
  // Only use the seed of a credentials file. The rest changes whenever the user is edited.
  const seeds = secrets.map((secret) => /\bSU[A-Z2-7]{56}\b/.exec(secret)?.[0] ?? secret);
  return seeds.length === 0 ? undefined : createSigner(site, seeds);
}
