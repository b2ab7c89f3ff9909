import { DeliverPolicy, type StreamInfo } from "@nats-io/jetstream";
import { headers } from "@nats-io/transport-node";
import {
  allBuckets,
  allStreams,
  checkFormat,
  type EventStore,
  encodeToken,
  eventKeySetting,
  LightsoutError,
  type LogRecord,
  type StoreFiller,
  type Stream,
  storeFormat,
} from "#events";
import { readState, writeState } from "./about.ts";
import { consumerConfig } from "./consume.ts";
import { type Link, withLink } from "./link.ts";
import { encode, subjectsOf, TIME_HEADER } from "./log.ts";
import { bucketName, natsSubject, streamName } from "./names.ts";
import { ACK_WAIT, type NatsStoreOptions, storeOver } from "./store.ts";
import { ensureStream, streamInfo } from "./streams.ts";

/** Messages on this subject take the positions that have no record, until the stream is filled. No filter of a consumer matches it. */
const GAP = "gap";
const AT_ONCE = 256;

/** Opens an empty store, or one whose restore was interrupted, to fill it. Rejects like opening the store, or with `LO_STORE_NOT_EMPTY`. */
export function openNatsFiller(options: NatsStoreOptions): Promise<StoreFiller> {
  const { site } = options;
  return withLink(options, `lightsout-${site}-restore`, async (link) => {
    const state = await readState(link, site);
    checkFormat(link.where, state.format);
    if (!state.restoring) await checkEmpty(link, site);
    const store = await storeOver(link, options);
    let { revision } = state;
    /** Fails if another restore has taken the store since the last call. */
    const mark = async (restoring: boolean): Promise<void> => {
      const next = await writeState(link, site, { format: storeFormat, ...(restoring && { restoring }) }, revision);
      if (next === undefined) throw disturbed(link, "its record of the restore has changed");
      revision = next;
    };
    await mark(true);
    await clear(link, site);
    return {
      store,
      fill: (stream, position, pages) => fill({ link, site, stream, stillOurs: () => mark(true) }, position, pages),
      async place({ filter, name, settled }) {
        const config = {
          ...consumerConfig(encodeToken(name), natsSubject(site, "events", filter), ACK_WAIT),
          deliver_policy: DeliverPolicy.StartSequence,
          opt_start_seq: settled + 1,
        };
        await link.request(`create ${name}`, () => link.jsm.consumers.add(streamName(site, "events"), config), { repeatable: true });
      },
      async finish() {
        await checkNoWorker(link, store);
        await mark(false);
      },
    };
  });
}

const disturbed = (link: Link, seen: string): LightsoutError =>
  new LightsoutError("LO_STORE_RESTORING", `${link.where}: another process wrote to the store during the restore: ${seen}`, {
    hint: "Stop all Lightsout instances of this site and any other restore, then run the restore again",
  });

/** Versions before format 3 do not know that a store is being restored. */
async function checkNoWorker(link: Link, { kv }: EventStore): Promise<void> {
  if ((await kv.list("leases")).length > 0) throw disturbed(link, "a Lightsout instance has started");
}

async function checkEmpty(link: Link, site: string): Promise<void> {
  const settings = bucketName(site, "settings");
  const names = [...allStreams.map((stream) => streamName(site, stream)), ...allBuckets.map((bucket) => `KV_${bucketName(site, bucket)}`)];
  for (const name of names) {
    if (!(await streamInfo(link, name))?.state.messages) continue;
    // Merely opening a store records its key.
    const { subjects } = name === `KV_${settings}` ? await subjectsOf(link, name, ">") : { subjects: [] };
    if (subjects.join() === `$KV.${settings}.${eventKeySetting}`) continue;
    throw new LightsoutError(
      "LO_STORE_NOT_EMPTY",
      `${link.where}: the store of ${site} is not empty (${name}), and a restore never overwrites data`,
      {
        hint: `Use another account or server, or stop all instances and delete the streams LIGHTSOUT_${site}_* and the buckets lightsout_${site}_*`,
      },
    );
  }
}

/** Removes what an interrupted restore has left. Only a new stream begins at position 1 and has no consumers; it keeps the operator's limits. */
async function clear(link: Link, site: string): Promise<void> {
  const look = (name: string): Promise<StreamInfo> =>
    link.request(`inspect ${name}`, () => link.jsm.streams.info(name), { repeatable: true });
  for (const stream of allStreams) {
    const { config, state } = await look(streamName(site, stream));
    if (state.last_seq === 0 && state.consumer_count === 0) continue;
    await link.request(`delete ${config.name}`, () => link.jsm.streams.delete(config.name));
    await ensureStream(link, config);
  }
  for (const name of allBuckets.map((bucket) => `KV_${bucketName(site, bucket)}`))
    if ((await look(name)).state.messages > 0)
      await link.request(`clear ${name}`, () => link.jsm.streams.purge(name), { repeatable: true });
}

interface Filling {
  readonly link: Link;
  readonly site: string;
  readonly stream: Stream;
  stillOurs(): Promise<void>;
}

/** The server chooses the position and the time of a message. So gaps are filled for a moment, and a header has the record's own time. */
async function fill(
  { link, site, stillOurs, stream }: Filling,
  position: number,
  pages: AsyncIterable<readonly LogRecord[]>,
): Promise<void> {
  const name = streamName(site, stream);
  let last = 0;
  let hasGaps = false;
  let sending: Promise<unknown>[] = [];

  const flush = async (): Promise<void> => {
    const [failure] = (await Promise.all(sending)).filter((one) => one !== undefined);
    sending = [];
    if (failure) throw failure;
    await stillOurs();
  };
  /** Messages on one connection are stored in the order in which they are sent. */
  const send = async (record?: LogRecord): Promise<void> => {
    last += 1;
    const wanted = last;
    const head = headers();
    if (record) head.set(TIME_HEADER, String(record.time));
    const payload = record ? encode(link, `${stream} record ${record.subject}`, record.data) : "";
    const publish = () => link.js.publish(natsSubject(site, stream, record?.subject ?? GAP), payload, { headers: head });
    sending.push(
      link.request(`write to ${name}`, publish).then(
        ({ seq }) => (seq === wanted ? undefined : disturbed(link, `a record for position ${wanted} of ${name} got ${seq}`)),
        (error: unknown) => error,
      ),
    );
    if (sending.length === AT_ONCE) await flush();
  };
  const skipTo = async (to: number): Promise<void> => {
    if (last === 0 && to > 0) {
      // A purge beyond the end of a stream moves its position.
      await link.request(`move ${name}`, () => link.jsm.streams.purge(name, { seq: to + 1 }), { repeatable: true });
      last = to;
    }
    hasGaps ||= last < to;
    while (last < to) await send();
  };

  // Most positions of old journals have no record. Their records follow the old end instead, so a client that resumes misses none.
  const keepsPositions = stream !== "journal";
  if (!keepsPositions) await skipTo(position);
  for await (const page of pages)
    for (const record of page) {
      if (keepsPositions) await skipTo(record.seq - 1);
      await send(record);
    }
  await skipTo(position);
  await flush();
  const filter = natsSubject(site, stream, GAP);
  if (hasGaps) await link.request(`purge ${filter}`, () => link.jsm.streams.purge(name, { filter }), { repeatable: true });
}
