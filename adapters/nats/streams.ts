import type { StreamConfig } from "@nats-io/jetstream";
import { DiscardPolicy, JetStreamApiCodes, JetStreamApiError, RetentionPolicy, StorageType } from "@nats-io/jetstream";
import { nanos } from "@nats-io/transport-node";
import { allStreams, dayMs, isAtLeast, isOlder, LightsoutError, type Stream, shellWord } from "#events";
import type { Link } from "./link.ts";
import { natsSubject, streamName } from "./names.ts";

const DUPLICATE_WINDOW = 120_000;

/** Creates the missing streams of the site. Throws if an existing one could lose data that must be kept. */
export async function ensureStreams(link: Link, site: string, replicas: number): Promise<void> {
  // Create them in parallel: with replicas, each stream waits for its own election.
  await Promise.all(allStreams.map((stream) => ensureStream(link, configOf(site, stream, replicas))));
}

/** Sets how long the servers keep the events of a site. `Infinity` keeps them all. */
export async function keepEventsFor(link: Link, site: string, ms: number): Promise<void> {
  const name = streamName(site, "events");
  const max_age = Number.isFinite(ms) ? nanos(Math.round(ms)) : 0;
  if ((await streamInfo(link, name))?.config.max_age === max_age) return;
  await link.request(`set how long ${name} keeps events`, () => link.jsm.streams.update(name, { max_age }), { repeatable: true });
}

/** The required configuration of a stream of the log. */
export function configOf(site: string, stream: Stream, replicas: number): Partial<StreamConfig> & { name: string } {
  return {
    name: streamName(site, stream),
    subjects: [natsSubject(site, stream, ">")],
    retention: RetentionPolicy.Limits,
    storage: StorageType.File,
    // A full journal must refuse new records. It must never delete old ones to make space.
    discard: stream === "events" ? DiscardPolicy.Old : DiscardPolicy.New,
    max_age: stream === "events" ? nanos(30 * dayMs) : 0,
    max_msgs: -1,
    max_bytes: -1,
    max_msgs_per_subject: -1,
    duplicate_window: nanos(DUPLICATE_WINDOW),
    num_replicas: replicas,
    // The leader answers all reads, so that clients can read what they have just written.
    allow_direct: false,
  };
}

/** How long servers may take to report a new stream right after an election. */
const CREATION_TIMEOUT = 30_000;

/** Creates a stream if it is missing, and checks it. */
export async function ensureStream(link: Link, wanted: Partial<StreamConfig> & { name: string }): Promise<void> {
  const { clock, closing, jsm, where } = link;
  const { name } = wanted;
  for (const until = clock.mono() + CREATION_TIMEOUT; ; await clock.sleep(200, closing)) {
    // Check the configuration that the server reports: old servers drop fields that they do not know.
    const info = await streamInfo(link, name);
    if (info) {
      checkServer(where, link.nc.info?.version ?? "", info.config.num_replicas ?? 1);
      return checkStream(where, info.config, wanted);
    }
    if (clock.mono() > until) {
      throw new LightsoutError("LO_STORE_REFUSED", `${where}: stream ${name} was created, but does not exist`, {
        hint: "Check the servers: nats server report jetstream",
      });
    }
    await link.request(`create stream ${name}`, () => jsm.streams.add({ ...wanted }), { repeatable: true });
  }
}

/** Returns `undefined` if the stream does not exist. During an election, this can also happen for a stream that was just created. */
export function streamInfo(link: Link, name: string) {
  const options = { repeatable: true, expected: [JetStreamApiCodes.StreamNotFound] };
  return link
    .request(`inspect stream ${name}`, () => link.jsm.streams.info(name), options)
    .catch((error: unknown) => {
      if (error instanceof JetStreamApiError) return undefined;
      throw error;
    });
}

/**
 * Servers before this version checked the expected sequence of a replicated stream only before the vote. If several writers wrote at the
 * same moment, all succeeded (2.9.10: 20 of 20; nats-server issue 4320), and replicas could diverge over a first entry (pull request 5794).
 */
const REPLICATED_SINCE = "2.10.20";

/** Throws `LO_STORE_SERVER` if compare-and-set is not reliable on this server. Two workers could then claim the same machine. */
export function checkServer(where: string, version: string, replicas: number): void {
  if (replicas <= 1 || (isAtLeast(version, 2, 10) && !isOlder(version, REPLICATED_SINCE))) return;
  throw new LightsoutError(
    "LO_STORE_SERVER",
    `${where}: nats-server ${version} lets several writers win one compare-and-set on a stream with ${replicas} replicas`,
    { hint: `Run nats-server ${REPLICATED_SINCE} or newer on every server, or keep one replica (replicas: 1)` },
  );
}

/** Throws `LO_STORE_CONFIG` with every dangerous difference and how to fix it. The operator may set limits that lose no data. */
export function checkStream(where: string, found: Partial<StreamConfig>, wanted: Partial<StreamConfig> & { name: string }): void {
  const differences: string[] = [];
  const must = (holds: boolean, field: keyof StreamConfig, rule: string) => {
    if (!holds) differences.push(`${field} is ${JSON.stringify(found[field] ?? null)}, must be ${rule}`);
  };
  const unlimited = (value: number | undefined) => value === undefined || value <= 0;
  const forever = unlimited(wanted.max_age);
  must(found.retention === wanted.retention, "retention", String(wanted.retention));
  must(found.storage === wanted.storage, "storage", String(wanted.storage));
  must(JSON.stringify(found.subjects) === JSON.stringify(wanted.subjects), "subjects", JSON.stringify(wanted.subjects));
  must((found.num_replicas ?? 1) >= (wanted.num_replicas ?? 1), "num_replicas", `at least ${wanted.num_replicas}`);
  must((found.duplicate_window ?? 0) >= (wanted.duplicate_window ?? 0), "duplicate_window", `at least ${DUPLICATE_WINDOW / 1000}s`);
  must(
    found.max_msgs_per_subject === wanted.max_msgs_per_subject ||
      unlimited(wanted.max_msgs_per_subject) === unlimited(found.max_msgs_per_subject),
    "max_msgs_per_subject",
    String(wanted.max_msgs_per_subject),
  );
  must(!found.sealed && !found.deny_purge, "deny_purge", "false");
  if (forever) {
    must(unlimited(found.max_age), "max_age", "0 (nothing expires)");
    const bounded = !unlimited(found.max_msgs) || !unlimited(found.max_bytes);
    must(found.discard === DiscardPolicy.New || !bounded, "discard", "new, since the stream is limited");
  }
  if (differences.length === 0) return;
  throw new LightsoutError("LO_STORE_CONFIG", `${where}: stream ${wanted.name} is not safe to use: ${differences.join("; ")}`, {
    hint: `Repair it with: nats stream edit ${shellWord(wanted.name)} (retention and storage cannot be changed: back the stream up and create it again)`,
  });
}
