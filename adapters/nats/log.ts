import type { JsMsg, NextMsgRequest, SeqMsgRequest } from "@nats-io/jetstream";
import { JetStreamApiCodes, JetStreamApiError, PubHeaders } from "@nats-io/jetstream";
import {
  type Appended,
  checkName,
  hasWildcard,
  type Json,
  jsonOf,
  jsonText,
  type Log,
  type LogRecord,
  RefusedError,
  type Stream,
  type Subject,
} from "#events";
import type { StoredMessage } from "./bulk.ts";
import { readBulk } from "./bulk.ts";
import { consumeStream } from "./consume.ts";
import { followStream } from "./follow.ts";
import type { Link } from "./link.ts";
import { natsSubject, plainSubject, streamName } from "./names.ts";

/** Both codes mean that the last sequence of the subject is not the expected one. */
export const CONFLICTS: readonly number[] = [JetStreamApiCodes.StreamWrongLastSequence, JetStreamApiCodes.StreamWrongLastSequenceUnknown];

/** Up to this many records are read one by one. */
export const FEW = 50;

/** Holds the time of a restored record, in milliseconds since the epoch. */
export const TIME_HEADER = "Lightsout-Time";

function timeOf({ header, headers = header, time }: StoredMessage): number {
  const restored = headers?.get(TIME_HEADER) ?? "";
  return /^\d{1,15}$/.test(restored) ? Number(restored) : time.getTime();
}

/** The log in a site's streams. */
export function createLog(link: Link, site: string, ackWait: number): Log {
  /** Returns `undefined` if the message is not JSON: then another program wrote it into the stream. */
  const recordOf = (stream: Stream, message: StoredMessage): LogRecord | undefined => {
    const data = jsonOf(message.string()) as Json | undefined;
    if (data === undefined) return undefined;
    return { seq: message.seq, subject: plainSubject(site, stream, message.subject), time: timeOf(message), data };
  };
  const newest = (stream: Stream, subject: Subject) => {
    const query = { last_by_subj: natsSubject(site, stream, subject) };
    return link.request(`read ${subject}`, () => link.jsm.streams.getMessage(streamName(site, stream), query), { repeatable: true });
  };
  /** Checks whether a refused append is a duplicate. Newer servers check the expected sequence before the id. */
  const written = async (stream: Stream, subject: Subject, id: string): Promise<Appended | undefined> => {
    const message = await newest(stream, subject);
    return message?.header.get(PubHeaders.MsgIdHdr) === id ? { ok: true, seq: message.seq, duplicate: true } : undefined;
  };

  return {
    async append(stream, subject, data, { expect, id } = {}): Promise<Appended> {
      checkName(subject);
      if (stream === "events") checkKeyLength(subject);
      const payload = encode(link, `${stream} record ${subject}`, data);
      const options = {
        ...(id === undefined ? {} : { msgID: id }),
        ...(expect === undefined ? {} : { expect: { lastSubjectSequence: expect } }),
      };
      try {
        const call = () => link.js.publish(natsSubject(site, stream, subject), payload, options);
        // After a lost response, only an append with an id can be retried: the server then recognises the record.
        const { seq, duplicate } = await link.request(`append to ${stream} ${subject}`, call, {
          repeatable: id !== undefined,
          expected: CONFLICTS,
        });
        return { ok: true, seq, duplicate };
      } catch (error) {
        if (!(error instanceof JetStreamApiError)) throw error;
        return (id === undefined ? undefined : await written(stream, subject, id)) ?? { ok: false };
      }
    },
    async read(stream, filter, { after = 0, limit = Number.POSITIVE_INFINITY } = {}) {
      const found: LogRecord[] = [];
      const keep = (message: StoredMessage) => {
        const record = recordOf(stream, message);
        if (record) found.push(record);
      };
      let cursor = after;
      if (hasWildcard(filter) && limit > FEW) {
        cursor = await readBulk(link, streamName(site, stream), natsSubject(site, stream, filter), after, limit, keep);
      }
      while (found.length < limit) {
        const message = await nextOf(link, streamName(site, stream), natsSubject(site, stream, filter), cursor + 1);
        if (!message) return found;
        cursor = message.seq;
        keep(message);
      }
      return found.slice(0, limit);
    },
    async last(stream, subject) {
      const message = await newest(stream, subject);
      return message ? recordOf(stream, message) : undefined;
    },
    async position(stream) {
      const info = await link.request(`inspect ${stream}`, () => link.jsm.streams.info(streamName(site, stream)), { repeatable: true });
      return info.state.last_seq;
    },
    async subjects(stream, filter) {
      const { subjects } = await subjectsOf(link, streamName(site, stream), natsSubject(site, stream, filter));
      return subjects.map((subject) => plainSubject(site, stream, subject));
    },
    follow(stream, filter, after, onRecord) {
      return followStream(link, streamName(site, stream), natsSubject(site, stream, filter), after, (message) => {
        const record = recordOf(stream, message);
        if (record) onRecord(record);
      });
    },
    consume(stream, filter, name, handle, atOnce = 1) {
      const position = { stream: streamName(site, stream), filter: natsSubject(site, stream, filter), name, ackWait };
      return consumeStream(link, position, atOnce, async (message: JsMsg) => {
        const record = recordOf(stream, message);
        if (record) await handle(record);
      });
    },
    // After a subject is purged, nats-server 2.9.10 skips the next record of a consumer that is still processing one (2.15.2 does not).
    // So never purge the stream of events, which has durable consumers.
    async purge(stream, subject, { keep = 0 } = {}) {
      const filter = natsSubject(site, stream, subject);
      const options = keep === 0 ? { filter } : { filter, keep };
      await link.request(`purge ${subject}`, () => link.jsm.streams.purge(streamName(site, stream), options), { repeatable: true });
    },
    async trim(stream, from) {
      const name = streamName(site, stream);
      const { state } = await link.request(`inspect ${stream}`, () => link.jsm.streams.info(name), { repeatable: true });
      // If a purge goes beyond the last message, the server continues its sequence from there. It treats 0 as a purge of everything.
      const seq = Math.min(from, state.last_seq + 1);
      if (seq > 1) await link.request(`trim ${stream}`, () => link.jsm.streams.purge(name, { seq }), { repeatable: true });
    },
  };
}

/** Reads the first message at or after `seq` from the leader of the stream. */
export function nextOf(link: Link, stream: string, filter: string, seq: number): Promise<StoredMessage | null> {
  const query: SeqMsgRequest & NextMsgRequest = { seq, next_by_subj: filter };
  return link.request(`read ${filter}`, () => link.jsm.streams.getMessage(stream, query), { repeatable: true });
}

/** Reads the distinct subjects that match a filter, and the last sequence of the stream, from its leader. */
export async function subjectsOf(link: Link, stream: string, filter: string): Promise<{ subjects: string[]; last: number }> {
  const look = () => link.jsm.streams.info(stream, { subjects_filter: filter });
  const { state } = await link.request(`list ${filter}`, look, { repeatable: true });
  return { subjects: Object.keys(state.subjects ?? {}).toSorted(), last: state.last_seq };
}

/** A server closes the connection if a protocol line exceeds 4,096 bytes. The rest of the line needs some of them. */
const MAX_SUBJECT_LENGTH = 3_950;

function checkKeyLength({ length }: Subject): void {
  if (length <= MAX_SUBJECT_LENGTH) return;
  throw new RefusedError(`the event's type and encoded key have ${length} characters, and NATS accepts at most ${MAX_SUBJECT_LENGTH}`, {
    code: "LO_STORE_TOO_BIG",
    hint: "This refusal is final, so do not retry. Use a shorter key",
  });
}

/** Encodes data as JSON. Throws if it is so large that the server would close the connection. */
export function encode(link: Link, what: string, data: Json): Uint8Array {
  const payload = Buffer.from(jsonText(data));
  const most = link.nc.info?.max_payload ?? 1_048_576;
  if (payload.length <= most - 1_024) return payload;
  throw new RefusedError(`${link.where}: ${what} has ${payload.length} bytes, and the server accepts at most ${most}`, {
    code: "LO_STORE_TOO_BIG",
    hint: "This refusal is final, so do not retry. Send less data, or raise max_payload in the server's configuration",
  });
}
