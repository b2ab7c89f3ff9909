import { randomUUID } from "node:crypto";
import { z } from "zod";
import { type Clock, jsonOf, LightsoutError } from "#events";
import { Secret, shown } from "../values.ts";
import { verifyWebhook } from "../webhook-signature.ts";
import type { SendHint } from "./hints.ts";
import type { Triggers } from "./port.ts";

/** A program that may send signed webhooks. */
interface Sender {
  readonly secret: Secret;
  readonly events: readonly string[];
}

const message = z.object({ type: z.string(), data: z.record(z.string(), z.unknown()).default({}) });

const forbidden = (why: string, hint: string) => new LightsoutError("LO_WEBHOOK_FORBIDDEN", why, { hint });

/** Implements `Triggers.webhook`. A replay is refused after five minutes. Until then its signed id makes it the same event. */
export function createWebhookReceiver(
  senders: Readonly<Record<string, Sender>>,
  { clock, send }: { clock: Pick<Clock, "now">; send: SendHint },
): NonNullable<Triggers["webhook"]> {
  const known = new Map(Object.entries(senders));
  // An unknown name gets the same answer as a wrong secret.
  const stranger: Sender = { secret: new Secret(randomUUID()), events: [] };
  return async (name, request) => {
    const { events, secret } = known.get(name) ?? stranger;
    const verified = verifyWebhook(secret, { ...request, now: clock.now() });
    if ("refused" in verified)
      throw forbidden(verified.refused, "Check the sender's name, secret and clock: docs/how-to/events.md#webhooks");
    const { data: event } = message.safeParse(jsonOf(request.body));
    if (!event) throw new LightsoutError("LO_EVENT_INVALID", "The body is not an event", { hint: 'Send {"type": "…", "data": {…}}' });
    if (!events.includes(event.type))
      throw forbidden(`${name} may not send ${shown(event.type)}`, `webhooks.${name}.events allows: ${events.join(", ")}`);
    return send({ ...event, source: `webhook/${name}`, id: verified.id });
  };
}
