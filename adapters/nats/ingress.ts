import type { Msg } from "@nats-io/transport-node";
import { explain, LightsoutError } from "#events";
import { type NatsAddress, WORKERS_INBOX } from "./dial.ts";
import type { Envelope } from "./envelope.ts";
import { parseEnvelope } from "./envelope.ts";
import { openLink } from "./link.ts";
import { checkSite, ingressSubject } from "./names.ts";

export type { Envelope } from "./envelope.ts";

/** The result of an event: the runs that it started, or why it was refused. This is also the JSON response to a request. */
export type IngressAnswer =
  | { readonly accepted: true; readonly runs: readonly string[] }
  | { readonly accepted: false; readonly why: string };

export interface IngressOptions extends NatsAddress {
  readonly site: string;
  /** Checks an event and stores it durably before it resolves. If it rejects, the sender may send the event again. */
  accept(type: string, key: string, body: Envelope["body"], origin?: Envelope["origin"]): Promise<IngressAnswer>;
  /** Called for each refused event, for the dead letters: its subject, the reason, and the message as text (at most 1 KiB of it). */
  reject(subject: string, why: string, body: string): void;
}

/** A subscription to events from other programs. */
export interface Ingress {
  /** Stops listening after all received messages were answered. */
  close(): Promise<void>;
}

const MAX_REFUSED_BYTES = 1024;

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
  const { site, accept, reject } = options;
  checkSite(site);
  const link = await openLink(options, `lightsout-${site}-door`);
  const prefix = ingressSubject(site);
  const open = new Set<Promise<void>>();

  async function answer(message: Msg): Promise<IngressAnswer> {
    if (message.reply && !isInbox(message.reply)) return { accepted: false, why: `its reply subject ${message.reply} is not an inbox` };
    const parsed = parseEnvelope(prefix, message);
    if ("why" in parsed) return { accepted: false, why: parsed.why };
    const { type, key, body, origin } = parsed.envelope;
    return accept(type, key, body, origin);
  }

  async function take(message: Msg): Promise<void> {
    let result: IngressAnswer;
    try {
      result = await answer(message);
      if (!result.accepted) reject(message.subject, result.why, new TextDecoder().decode(message.data.subarray(0, MAX_REFUSED_BYTES)));
    } catch (error) {
      result = { accepted: false, why: `not stored, send it again: ${explain(error)}` };
    }
    if (!link.nc.isClosed() && isInbox(message.reply ?? "")) message.respond(JSON.stringify(result));
  }

  const subscriptions = [prefix, `${prefix}.>`].map((subject) =>
    link.nc.subscribe(subject, {
      queue: "lightsout",
      callback(error, message) {
        if (error) return;
        const taking = take(message).finally(() => open.delete(taking));
        open.add(taking);
      },
    }),
  );
  await link.nc.flush().catch((cause: unknown) => {
    throw new LightsoutError("LO_STORE_UNREACHABLE", `${link.where}: cannot subscribe to the subjects for incoming events`, { cause });
  });
  return {
    async close() {
      await Promise.all(subscriptions.map((subscription) => subscription.drain().catch(() => {})));
      await Promise.all(open);
      await link.close();
    },
  };
}
