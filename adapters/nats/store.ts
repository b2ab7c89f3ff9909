import { createSigner, type EventStore, type Signer } from "#events";
import { type NatsAddress, secretOf } from "./dial.ts";
import { createKv } from "./kv.ts";
import { openLink } from "./link.ts";
import { createLog } from "./log.ts";
import { checkSite } from "./names.ts";
import { checkServer, ensureStreams } from "./streams.ts";

const HEALTH_TIMEOUT = 2_000;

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
}

/**
 * Opens the event store on NATS JetStream (2.9 or newer). Any number of workers can share it. It uses the streams
 * `LIGHTSOUT_<site>_EVENTS|JOURNAL|DEAD|RUNS` and the buckets `lightsout_<site>_<bucket>`. It creates missing ones, and checks the rest.
 *
 * It never stops trying to reconnect. A call waits up to `timeoutMs` for servers that do not answer, and then rejects with
 * `LO_STORE_UNREACHABLE`. Opening rejects with the same code, with `LO_STORE_AUTH`, with `LO_STORE_SERVER` if the server is too old for
 * replicas, or with `LO_STORE_CONFIG` if the limits of a stream could lose data that must be kept.
 *
 * A server acknowledges a write before it syncs its disk, unless `sync_interval: always` is set (2.10 or newer). With one replica, a power
 * cut can then lose the last records.
 */
export async function createNatsStore(options: NatsStoreOptions): Promise<EventStore> {
  const { site, replicas = 1, ackWaitMs = 30_000 } = options;
  checkSite(site);
  const signer = signerOf(options);
  const link = await openLink(options, `lightsout-${site}`);
  try {
    checkServer(link.where, link.nc.info?.version ?? "", replicas);
    const [kv] = await Promise.all([createKv(link, site, replicas), ensureStreams(link, site, replicas)]);
    return {
      kind: "nats",
      log: createLog(link, site, ackWaitMs),
      kv,
      ...(signer && { signer }),
      async health() {
        if (link.closing.aborted) return { ok: false, detail: "nats: closed" };
        if (!link.connected()) return { ok: false, detail: `${link.where}: not connected, trying again. Check that nats-server runs` };
        try {
          await link.nc.request("$JS.API.INFO", "", { timeout: HEALTH_TIMEOUT });
          const { version = "", server_name = "" } = link.nc.info ?? {};
          return {
            ok: true,
            detail: `${link.where}: nats-server ${version} (${server_name}), ${replicas} replica${replicas === 1 ? "" : "s"}`,
          };
        } catch {
          return { ok: false, detail: `${link.where}: connected, but JetStream does not answer. Check that a majority of its servers run` };
        }
      },
      close: () => link.close(),
    };
  } catch (error) {
    await link.close();
    throw error;
  }
}

/** Creates the signer for the events of a store. Returns `undefined` if there is no secret for it. */
export function signerOf({ auth, eventKeys, site }: Pick<NatsStoreOptions, "auth" | "eventKeys" | "site">): Signer | undefined {
  const secrets = eventKeys ?? (auth ? [secretOf(auth)] : []);
  // Only use the seed of a credentials file. The rest changes whenever the user is edited.
  const seeds = secrets.map((secret) => /\bSU[A-Z2-7]{56}\b/.exec(secret)?.[0] ?? secret);
  return seeds.length === 0 ? undefined : createSigner(site, seeds);
}
