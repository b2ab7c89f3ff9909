import { AckPolicy, type ConsumerConfig, type ConsumerMessages, DeliverPolicy, type JsMsg } from "@nats-io/jetstream";
import { nanos, nuid } from "@nats-io/transport-node";
import type { Stop } from "#events";
import type { Link } from "./link.ts";

/** A lost connection is noticed after two missed heartbeats. */
const PULL = { max_messages: 256, expires: 30_000, idle_heartbeat: 5_000 };
const PAUSE = 250;

/**
 * Calls `onMessage` once for every message of a stream after `after`, in order. This process keeps the position itself. If the server loses
 * its consumer (after a restart) or a message is lost, reading continues after the last message that was received.
 */
export async function followStream(
  link: Link,
  stream: string,
  filter: string,
  after: number,
  onMessage: (message: JsMsg) => void,
): Promise<Stop> {
  let cursor = after;
  let pulling: ConsumerMessages | undefined;
  let stopped = false;
  let stale = false;
  let reader = await openReader();
  const ended = () => stopped || link.closing.aborted;
  const interrupt = () => void pulling?.stop();
  const forget = link.onReconnect(() => {
    // Always create a new consumer: if the server has lost the old one, a pull request may stay unanswered.
    stale = true;
    interrupt();
  });

  async function openReader() {
    stale = false;
    const config = { ...readerConfig(filter, cursor), name: `follow_${nuid.next()}` };
    return link.request(
      `follow ${filter}`,
      async () => {
        const { name } = await link.jsm.consumers.add(stream, config);
        return { name, consumer: await link.js.consumers.get(stream, name), delivered: 0 };
      },
      { repeatable: true },
    );
  }

  async function pull(): Promise<void> {
    pulling = await reader.consumer.fetch(PULL);
    for await (const message of pulling) {
      if (ended()) return;
      reader.delivered += 1;
      if (message.info.deliverySequence !== reader.delivered) throw new Error("a message was lost in transit");
      cursor = message.seq;
      onMessage(message);
    }
  }

  async function run(): Promise<void> {
    while (!ended()) {
      try {
        if (stale) reader = await openReader();
        await pull();
      } catch {
        stale = true;
        await link.clock.sleep(PAUSE, link.closing).catch(() => {});
      }
    }
  }

  void run();
  return async () => {
    stopped = true;
    forget();
    interrupt();
    if (link.connected() && !link.closing.aborted) await link.jsm.consumers.delete(stream, reader.name).catch(() => {});
  };
}

const INACTIVE_THRESHOLD = 90_000;

/** A consumer that only reads. The server keeps it in memory, and deletes it if nobody pulls from it. */
export function readerConfig(filter: string, after: number): Partial<ConsumerConfig> {
  return {
    ack_policy: AckPolicy.None,
    deliver_policy: DeliverPolicy.StartSequence,
    opt_start_seq: after + 1,
    filter_subject: filter,
    inactive_threshold: nanos(INACTIVE_THRESHOLD),
    mem_storage: true,
    num_replicas: 1,
  };
}
