import type { ConsumerConfig, ConsumerInfo, ConsumerMessages, JsMsg } from "@nats-io/jetstream";
import { AckPolicy, DeliverPolicy, JetStreamApiCodes, JetStreamApiError } from "@nats-io/jetstream";
import { nanos } from "@nats-io/transport-node";
import { backoffMs, encodeToken, type Stop } from "#events";
import type { Link } from "./link.ts";

/**
 * The limit for messages without an acknowledgement. Messages that are being handled or wait for a retry count, so it is well above their
 * usual number.
 */
const MAX_ACK_PENDING = 20_000;
const PULL = { expires: 30_000, idle_heartbeat: 5_000 };
const RETRY_FIRST = 1_000;
const RETRY_MAX = 30_000;
const RETURN_DELAY = 100;
const PAUSE = 250;

/** A durable consumer of a stream. Workers share it. */
export interface ConsumerSpec {
  readonly stream: string;
  readonly filter: string;
  readonly name: string;
  /**
   * Milliseconds without a sign of life from a worker after which its message goes to another worker. A live worker sends one every third
   * of this time.
   */
  readonly ackWait: number;
}

/** Handles the messages of a consumer, at most `atOnce` at the same time, until stopped. */
export async function consumeStream(
  link: Link,
  spec: ConsumerSpec,
  atOnce: number,
  handle: (message: JsMsg) => Promise<void>,
): Promise<Stop> {
  let consumer = await openConsumer(link, spec);
  let pulling: ConsumerMessages | undefined;
  const inProgress = new Set<JsMsg>();
  let freed = () => {};
  let stopped = false;
  let stale = false;
  const over = new AbortController();
  const ended = () => stopped || link.closing.aborted;
  const interrupt = () => void pulling?.stop();
  const forget = link.onReconnect(() => {
    // A pull request that arrived before the server had loaded the consumer may stay unanswered.
    stale = true;
    interrupt();
  });

  /** Requests only as many messages as can be handled now. Messages in the client's buffer would be neither handled nor kept alive. */
  async function pull(): Promise<void> {
    pulling = await consumer.fetch({ ...PULL, max_messages: atOnce - inProgress.size });
    if (ended()) pulling.stop();
    for await (const message of pulling) {
      if (ended()) message.nak(RETURN_DELAY);
      else void take(message);
    }
  }

  async function take(message: JsMsg): Promise<void> {
    inProgress.add(message);
    const settled = await handle(message).then(
      () => true,
      () => false,
    );
    inProgress.delete(message);
    freed();
    if (ended()) return;
    // If the acknowledgement is lost, the message is delivered again. Handlers are idempotent.
    if (settled) message.ack();
    // Without a delay, the server would deliver the message again at once, whatever its backoff setting.
    else message.nak(backoffMs(RETRY_FIRST, message.info.deliveryCount - 1, RETRY_MAX));
  }

  async function run(): Promise<void> {
    while (!ended()) {
      try {
        if (stale) consumer = await reopen();
        // Wait until half of the messages are done, instead of sending a pull request after each one.
        while (!ended() && inProgress.size > atOnce / 2) await new Promise<void>((resolve) => (freed = resolve));
        if (!ended()) await pull();
      } catch {
        // The consumer may have been deleted, or its server may be gone.
        stale = true;
        await link.clock.sleep(PAUSE, link.closing).catch(() => {});
      }
    }
  }

  async function stayAlive(): Promise<void> {
    const signal = AbortSignal.any([over.signal, link.closing]);
    while (!signal.aborted) {
      await link.clock.sleep(spec.ackWait / 3, signal).catch(() => {});
      if (!signal.aborted && link.connected()) for (const message of inProgress) message.working();
    }
  }

  function reopen() {
    stale = false;
    return openConsumer(link, spec);
  }

  /** Returns unfinished messages, so that other workers get them. Messages that were already acknowledged are not affected. */
  const giveBack = () => {
    freed();
    if (!link.nc.isClosed()) for (const message of inProgress) message.nak(RETURN_DELAY);
  };
  link.closing.addEventListener("abort", giveBack, { once: true });
  void run();
  void stayAlive();
  return async () => {
    stopped = true;
    over.abort();
    forget();
    link.closing.removeEventListener("abort", giveBack);
    interrupt();
    giveBack();
  };
}

/** The configuration of a durable consumer that begins at the first message. */
export const consumerConfig = (durable: string, filter: string, ackWait: number): Partial<ConsumerConfig> => ({
  durable_name: durable,
  ack_policy: AckPolicy.Explicit,
  deliver_policy: DeliverPolicy.All,
  filter_subject: filter,
  ack_wait: nanos(ackWait),
  max_deliver: -1,
  max_ack_pending: MAX_ACK_PENDING,
});

/** Returns `undefined` if the consumer does not exist. */
export const consumerInfo = ({ jsm }: Link, stream: string, durable: string): Promise<ConsumerInfo | undefined> =>
  jsm.consumers.info(stream, durable).catch((error: unknown) => {
    if (error instanceof JetStreamApiError && error.code === JetStreamApiCodes.ConsumerNotFound) return undefined;
    throw error;
  });

async function openConsumer(link: Link, { stream, filter, name, ackWait }: ConsumerSpec) {
  const durable = encodeToken(name);
  return link.request(
    `consume ${filter} as ${durable}`,
    async () => {
      const found = await consumerInfo(link, stream, durable);
      if (!found) await link.jsm.consumers.add(stream, consumerConfig(durable, filter, ackWait));
      else if (found.config.filter_subject !== filter || found.config.ack_wait !== nanos(ackWait)) {
        await link.jsm.consumers.update(stream, durable, { filter_subject: filter, ack_wait: nanos(ackWait) });
      }
      return link.js.consumers.get(stream, durable);
    },
    { repeatable: true },
  );
}
