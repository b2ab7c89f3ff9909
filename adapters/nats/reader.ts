import { encodeToken, type Json, type KvEntry, type Log, type Signer, type StoreReader } from "#events";
import { consumerInfo } from "./consume.ts";
import type { Link } from "./link.ts";
import { subjectsOf } from "./log.ts";
import { bucketName, streamName } from "./names.ts";
import { streamInfo } from "./streams.ts";

const PAGE = 1_000;
const AT_ONCE = 64;

/** Reads a site's streams and buckets. Those that an older format lacks are empty. */
export function createReader(link: Link, site: string, store: { log: Log; format: number; signer: Signer | undefined }): StoreReader {
  const { format, log, signer } = store;
  /** In an election a stream can seem to be missing. So it may only be missing where an older version has not created it. */
  const isMissing = async (name: string): Promise<boolean> => format < 3 && !(await streamInfo(link, name));
  return {
    kind: "nats",
    where: link.where,
    format,
    ...(signer && { signer }),
    position: async (stream) => ((await isMissing(streamName(site, stream))) ? 0 : log.position(stream)),
    page: (stream, after) => log.read(stream, ">", { after, limit: PAGE }),
    journal: (subject) => log.read("journal", subject),
    async settled(name) {
      const look = () => consumerInfo(link, streamName(site, "events"), encodeToken(name));
      const info = await link.request(`inspect ${name}`, look, { repeatable: true });
      return Math.max(info?.ack_floor.stream_seq ?? 0, (info?.config.opt_start_seq ?? 1) - 1);
    },
    async *entries(bucket) {
      const stream = `KV_${bucketName(site, bucket)}`;
      const prefix = `$KV.${bucketName(site, bucket)}.`;
      if (await isMissing(stream)) return;
      const read = async (subject: string): Promise<KvEntry[]> => {
        const ask = () => link.jsm.streams.getMessage(stream, { last_by_subj: subject });
        const message = await link.request(`read ${subject}`, ask, { repeatable: true });
        // The marker of a deleted key is empty.
        if (!message || message.data.length === 0) return [];
        return [{ key: subject.slice(prefix.length), value: message.json<Json>(), revision: message.seq }];
      };
      const subjects = [...new Set((await subjectsOf(link, stream, `${prefix}>`)).subjects)];
      for (let at = 0; at < subjects.length; at += AT_ONCE) yield* (await Promise.all(subjects.slice(at, at + AT_ONCE).map(read))).flat();
    },
  };
}
