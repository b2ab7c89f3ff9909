import type { Msg } from "@nats-io/transport-node";
import { explain, jsonText } from "#events";
import { type NatsAddress, WORKERS_INBOX } from "./dial.ts";
import type { Envelope, SiteNames } from "./envelope.ts";
import { parseEnvelope } from "./envelope.ts";
import { type Link, openLink, withLink } from "./link.ts";
import { checkSite, ingressSubject } from "./names.ts";
import { type MessageToken, readToken } from "./token.ts";

export type { Envelope } from "./envelope.ts";

/** The result of an event: the runs that it started, or why it was refused. This is also the JSON response to a request. */
export type IngressAnswer =
  | { readonly accepted: true; readonly runs: readonly string[]; readonly waits?: readonly string[] }
  | { readonly accepted: false; readonly why: string };

export interface IngressOptions extends NatsAddress {
  readonly site: string;
  /** Default: the built-in event types, and every key is a machine. */
  readonly names?: SiteNames;
  /** Checks an event and stores it durably before it resolves. If it rejects, the sender may send the event again. */
  accept(type: string, key: string, body: Envelope["body"], origin?: Envelope["origin"], authorization?: string): Promise<IngressAnswer>;
  /** Hides the site's secrets in a refused event and in the reason. Default: only the message's token is hidden. */
  readonly mask?: (text: string) => string;
  /** Called for each refused event, for the dead letters: its subject, the reason, and at most 1 KiB of its text, all without tokens. */
  reject(subject: string, why: string, body: string): void;
}

/** A subscription to events from other programs. */
export interface Ingress {
  /** Throws while it receives nothing. */
  check(): void;
  /** Stops listening after all received messages were answered. */
  close(): Promise<void>;
}

/** A token within base64 would not be recognised. */
const encodedData = /("data_base64"\s*:\s*")[^"]*/g;
const MAX_REFUSED_BYTES = 1024;
/** A reason can quote the message, and the answer must not exceed the server's limit. */
const MAX_REASON_LENGTH = 2048;

/**
 * Whether a response may be sent to this subject. Workers may publish to subjects that senders may not. So a sender could otherwise make a
 * worker publish to `$JS.API.STREAM.DELETE…` or into a stream. `_R_` and `_GR_` are inboxes behind another account or cluster.
 */
const isInbox = (reply: string): boolean => /^_(INBOX|R_\.|GR_\.)/.test(reply) && !reply.includes(`${WORKERS_INBOX}.`);

/**
 * Lets anybody with access to the NATS account publish events on `lightsout.<site>.in.>`: plain JSON on `…in.<type>[.<key>]` (tokens as
 * `encodeToken` writes them), or CloudEvents. Each message goes to one of the workers.
 *
 * The response to a request is an `IngressAnswer`, and "accepted" means stored. A plain publish is accepted too, but it is not stored in a
 * stream: **while no worker listens, a plain publish is lost without an error.** Senders that need to know should use a request. If no
 * worker listens, it fails at once with "no responders" and can be sent again. Events with the same CloudEvents source and id count once.
 */
export async function openIngress(options: IngressOptions): Promise<Ingress> {
  checkSite(options.site);
  return withLink(options, `lightsout-${options.site}-door`, (link) => subscribe(link, options));
}

const subjectsOf = (site: string): string[] => [ingressSubject(site), `${ingressSubject(site)}.>`];

async function subscribe(link: Link, options: IngressOptions): Promise<Ingress> {
  const open = new Set<Promise<void>>();
  const take = async (message: Msg): Promise<void> => {
    const result = await answer(message, options);
    try {
      if (isInbox(message.reply ?? "")) message.respond(JSON.stringify(result));
    } catch {
      // The connection has closed. The sender gets a timeout.
    }
  };
  const subscriptions = subjectsOf(options.site).map((subject) =>
    link.nc.subscribe(subject, {
      queue: "lightsout",
      callback(error, message) {
        if (error) return;
        const taking = take(message).finally(() => open.delete(taking));
        open.add(taking);
      },
    }),
  );
  await link.confirm();
  return {
    check: link.check,
    async close() {
      if (link.connected()) await Promise.all(subscriptions.map((subscription) => subscription.drain().catch(() => {})));
      await Promise.all(open);
      await link.close();
    },
  };
}

/** Accepts or refuses a message. Never rejects. */
async function answer(message: Msg, options: IngressOptions): Promise<IngressAnswer> {
  let token: MessageToken;
  try {
    token = readToken(message.headers);
  } catch {
    // Its token is unknown and cannot be hidden, so nothing of the message is kept.
    const why = "the headers of the message are malformed";
    options.reject(ingressSubject(options.site), why, "");
    return { accepted: false, why };
  }
  const { mask = String } = options;
  const hide = (text: string): string => token.hide(mask(text));
  const reasonOf = (text: string): string => hide(text).slice(0, MAX_REASON_LENGTH);
  try {
    const result = await pass(message, token, options);
    if (result.accepted) return result;
    const why = reasonOf(result.why);
    // Hide first: a cut could leave most of a token or a secret.
    const text = hide(message.string()).replace(encodedData, "$1(hidden)");
    const body = Buffer.from(text).toString("utf8", 0, MAX_REFUSED_BYTES);
    options.reject(token.hide(message.subject), why, body);
    return { accepted: false, why };
  } catch (error) {
    return { accepted: false, why: reasonOf(`not stored, send it again: ${explain(error)}`) };
  }
}

async function pass(message: Msg, token: MessageToken, { accept, names, site }: IngressOptions): Promise<IngressAnswer> {
  if (message.reply && !isInbox(message.reply)) return { accepted: false, why: `its reply subject ${message.reply} is not an inbox` };
  const parsed = parseEnvelope(ingressSubject(site), message, names);
  if ("why" in parsed) return { accepted: false, why: parsed.why };
  const text = jsonText(parsed.envelope);
  if (token.hide(text) !== text) return { accepted: false, why: "the event contains a token. Send it only in the header Authorization" };
  const { type, key, body, origin } = parsed.envelope;
  return accept(type, key, body, origin, token.authorization);
}

/** Throws unless this login may receive events, and returns their subject. It joins no queue, so it takes no event from a worker. */
export async function probeIngress(address: NatsAddress, site: string): Promise<string> {
  const link = await openLink(address, "lightsout-doctor");
  try {
    for (const subject of subjectsOf(site)) link.nc.subscribe(subject, { callback: () => undefined });
    await link.confirm();
    return ingressSubject(site);
  } finally {
    await link.close();
  }
}
