import { connect, type IClientOptions } from "mqtt";
import { explain, harmless, humanDuration, LightsoutError, raceAbort } from "#events";
import { readText } from "../../files/read.ts";
import type { Secret } from "../../values.ts";

/** Where a broker is, and how to log in. `tls` names files. */
export interface Broker {
  readonly url: string;
  readonly user?: string | undefined;
  readonly password?: Secret | undefined;
  readonly tls?: { readonly [Part in "ca" | "cert" | "key"]?: string | undefined } | undefined;
}

export interface Message {
  readonly topic: string;
  readonly text: string;
  readonly retained: boolean;
}

/** One connection with MQTT 5. It does not reconnect, and queues nothing. Every failure is `LO_MQTT`. */
export interface Connection {
  /** Resolves when the broker has accepted the message. */
  publish(topic: string, text: string, options: { readonly retain: boolean }): Promise<void>;
  /** Delivers what others publish, at most once. */
  subscribe(filter: string, onMessage: (message: Message) => void): Promise<void>;
  /** Aborts with the reason when the connection has ended. */
  readonly ended: AbortSignal;
}

/** What the broker publishes, unless a client with the same id connects within `afterS` seconds of the connection's end. */
export interface Will {
  readonly clientId: string;
  readonly topic: string;
  readonly text: string;
  readonly afterS: number;
}

/** Connects for as long as `work` takes, or until the signal aborts. The broker's certificate is verified before the login is sent. */
export async function withBroker(
  broker: Broker,
  { signal, will }: { readonly signal: AbortSignal; readonly will?: Will },
  work: (connection: Connection) => Promise<void>,
): Promise<void> {
  const client = connect(broker.url, { ...usual, ...(await loginOf(broker)), ...(will && sessionOf(will)) });
  const lost = new AbortController();
  const ended = AbortSignal.any([lost.signal, signal]);
  const failure = (what: string, error: unknown) =>
    error instanceof LightsoutError
      ? error
      : new LightsoutError("LO_MQTT", `${broker.url}: ${what}: ${harmless(explain(error) || codeOf(error))}`, { hint: hintFor(error) });
  const attempt = async (what: string, request: Promise<unknown>) => {
    const timer = setTimeout(() => lost.abort(failure(what, `no answer within ${humanDuration(answerMs)}`)), answerMs);
    await raceAbort(request, ended)
      .catch((error: unknown) => Promise.reject(failure(what, error)))
      .finally(() => clearTimeout(timer));
  };
  client.on("error", (error) => lost.abort(failure("the connection failed", error)));
  client.on("close", () => lost.abort(failure("the connection ended", "the broker closed it")));
  try {
    await attempt("cannot connect", new Promise((resolve) => client.once("connect", resolve)));
    await work({
      ended,
      publish: (topic, text, { retain }) => attempt(`cannot publish to ${topic}`, client.publishAsync(topic, text, { qos: 1, retain })),
      subscribe(filter, onMessage) {
        client.on("message", (topic, payload, { retain }) => {
          if (fits(filter, topic)) onMessage({ topic, text: payload.toString(), retained: retain });
        });
        // `rap` keeps the retain flag of a message that is delivered at once, and `nl` leaves out our own messages.
        return attempt(`cannot subscribe to ${filter}`, client.subscribeAsync(filter, { qos: 0, rap: true, nl: true }));
      },
    });
  } finally {
    // Sends no DISCONNECT, so the will stays in force.
    client.end(true);
  }
}

const usual: IClientOptions = { protocolVersion: 5, reconnectPeriod: 0, resubscribe: false, keepalive: 20, writeCache: false };
/** A broker that is overloaded can drop an acknowledgement and still answer pings. */
const answerMs = 30_000;

async function loginOf({ password, tls, user }: Broker): Promise<IClientOptions> {
  const files = Object.entries(tls ?? {}).map(async ([part, file]) => [part, file && (await readText(file, "certificate"))]);
  return {
    ...Object.fromEntries(await Promise.all(files)),
    ...(user !== undefined && { username: user }),
    ...(password && { password: password.reveal() }),
  };
}

/** A broker delays a will only while its session lasts, and a clean start would end that session (MQTT 5, 3.1.3.2.2). */
const sessionOf = ({ afterS, clientId, text, topic }: Will): IClientOptions => ({
  clientId,
  clean: false,
  properties: { sessionExpiryInterval: 2 * afterS },
  will: { topic, payload: Buffer.from(text), qos: 1, retain: true, properties: { willDelayInterval: afterS } },
});

function fits(filter: string, topic: string): boolean {
  const [wanted, levels] = [filter.split("/"), topic.split("/")];
  return wanted.length === levels.length && wanted.every((level, at) => level === "+" || level === levels[at]);
}

const codeOf = (error: unknown) => (error instanceof Error && "code" in error ? String(error.code) : "");

function hintFor(error: unknown): string {
  if (/certificate/i.test(explain(error))) return "Check mqtt.tls, and that the broker's certificate names the host in mqtt.url";
  if (/authorized|password/i.test(explain(error))) return "Check mqtt.user and mqtt.password, and that user's rights at the broker";
  return "Check mqtt.url, that the broker runs and speaks MQTT 5, and that no other site of the same name uses it";
}
