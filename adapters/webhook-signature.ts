import { createHmac, timingSafeEqual } from "node:crypto";
import type { Secret } from "./values.ts";

// Signs and verifies webhooks by the symmetric scheme of https://www.standardwebhooks.com.

const prefix = "whsec_";
const toleranceSeconds = 300;

/** The key of a secret: the bytes that `whsec_<base64>` encodes, or else the text itself. */
export function webhookKey(secret: Secret): Buffer {
  const text = secret.reveal();
  return text.startsWith(prefix) ? Buffer.from(text.slice(prefix.length), "base64") : Buffer.from(text);
}

const signatureOf = (secret: Secret, id: string, timestamp: string, body: string | Uint8Array) =>
  `v1,${createHmac("sha256", webhookKey(secret)).update(`${id}.${timestamp}.`).update(body).digest("base64")}`;

/**
 * Returns the three headers that sign a webhook.
 *
 * @param message.id the same for every attempt to deliver this message; it must not contain a full stop
 * @param message.now the time of this attempt, in milliseconds since 1970
 */
export function signWebhook(secret: Secret, message: { id: string; now: number; body: string }): Record<string, string> {
  const timestamp = String(Math.floor(message.now / 1000));
  return {
    "webhook-id": message.id,
    "webhook-timestamp": timestamp,
    "webhook-signature": signatureOf(secret, message.id, timestamp, message.body),
  };
}

/**
 * Checks that a webhook was signed with `secret` within five minutes of `now`. Returns its id, or why it is refused. The caller must
 * recognise an id that comes twice.
 *
 * @param request.body exactly what was received
 */
export function verifyWebhook(
  secret: Secret,
  request: { headers: Headers; now: number; body: string | Uint8Array },
): { readonly id: string } | { readonly refused: string } {
  const header = (name: string) => request.headers.get(`webhook-${name}`) ?? "";
  const [id, timestamp] = [header("id"), header("timestamp")];
  // Full stops separate the signed parts. With one in the id, a signature would fit another id, time and body.
  if (!/^[^.]{1,200}$/.test(id)) return { refused: "webhook-id must have 1 to 200 characters and no full stop" };
  if (!/^\d{1,12}$/.test(timestamp)) return { refused: "webhook-timestamp must be a Unix time in seconds" };
  const expected = Buffer.from(signatureOf(secret, id, timestamp, request.body));
  // A sender that changes its secret sends a signature for each.
  const given = header("signature").split(" ");
  const fits = (signature: Buffer) => signature.length === expected.length && timingSafeEqual(signature, expected);
  if (!given.some((signature) => fits(Buffer.from(signature)))) return { refused: "webhook-signature does not match" };
  const apart = Math.abs(Math.floor(request.now / 1000) - Number(timestamp));
  if (apart > toleranceSeconds)
    return { refused: `webhook-timestamp is ${apart} s from now, and at most ${toleranceSeconds} s are allowed` };
  return { id };
}
