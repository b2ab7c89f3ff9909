import { type MsgHdrs, nuid } from "@nats-io/transport-node";
import { readerConfig } from "./follow.ts";
import type { Link } from "./link.ts";

const BATCH = 1_000;
/**
 * How long the server waits for messages that were pending and have been removed since, such as the marks of deleted keys. 1 s is the least
 * that it accepts.
 */
const FETCH_TIMEOUT = 1_000;

/** The common part of messages from a consumer and messages that are read one by one. */
export interface StoredMessage {
  readonly seq: number;
  readonly subject: string;
  readonly time: Date;
  /** The client has a name for the headers of each kind of message. */
  readonly header?: MsgHdrs;
  readonly headers?: MsgHdrs | undefined;
  string(): string;
}

/**
 * Reads up to `most` messages in order, faster than one by one. Returns the position of the last message. It may stop early, or miss
 * messages that a lagging replica does not have yet, but it leaves no gap. The caller reads the rest from the leader.
 */
export async function readBulk(
  link: Link,
  stream: string,
  filter: string,
  after: number,
  most: number,
  onMessage: (message: StoredMessage) => void,
): Promise<number> {
  const name = `read_${nuid.next()}`;
  let cursor = after;
  try {
    const { num_pending } = await link.jsm.consumers.add(stream, { ...readerConfig(filter, after), name });
    const consumer = await link.js.consumers.get(stream, name);
    const wanted = Math.min(num_pending, most);
    for (let delivered = 0; delivered < wanted; ) {
      const before = delivered;
      for await (const message of await consumer.fetch({ max_messages: Math.min(BATCH, wanted - delivered), expires: FETCH_TIMEOUT })) {
        delivered += 1;
        if (message.info.deliverySequence !== delivered) return cursor;
        cursor = message.seq;
        onMessage(message);
        // Some of the messages that were pending at first may have been removed since.
        if (message.info.pending === 0) return cursor;
      }
      if (delivered === before) return cursor;
    }
    return cursor;
  } catch {
    return cursor;
  } finally {
    if (link.connected() && !link.nc.isClosed()) await link.jsm.consumers.delete(stream, name).catch(() => {});
  }
}
