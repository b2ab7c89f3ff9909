import { createHmac, createSecretKey, type KeyObject, scryptSync, timingSafeEqual } from "node:crypto";
import { LightsoutError } from "../util/errors.ts";
import type { Json } from "../util/json.ts";
import type { EventStore, Signer } from "./store.ts";

/** @param secrets the first one signs. Signatures of all of them are accepted, so that a secret can be changed */
export function createSigner(site: string, secrets: readonly string[]): Signer {
  // A secret may be short. A slow hash makes it hard to guess for anybody who can read signed events.
  const keys = secrets.map((secret) => createSecretKey(scryptSync(secret, `lightsout/${site}/events`, 32)));
  const [first] = keys;
  if (!first) throw new TypeError("a signer needs a secret");
  const digest = (key: KeyObject, text: string) => createHmac("sha256", key).update(text).digest();
  return {
    fingerprints: keys.map((key) => digest(key, "fingerprint").toString("hex").slice(0, 16)),
    sign: (text) => digest(first, text).toString("base64url"),
    verify(text, signature) {
      const given = Buffer.from(typeof signature === "string" ? signature : "", "base64url");
      return given.length === 32 && keys.some((key) => timingSafeEqual(digest(key, text), given));
    },
  };
}

/** The key in the bucket `settings` under which the workers of a site record which key they sign with. */
export const eventKeySetting = "event-key";

/** Throws `LO_EVENT_KEY` if the workers of a site sign with a key that this signer does not know. */
export function checkEventKey(signer: Signer | undefined, noted: Json | undefined): void {
  if (noted === undefined || signer?.fingerprints.includes(String(noted))) return;
  const seen = signer ? "with a different key than this instance" : "but this instance has no key";
  throw new LightsoutError("LO_EVENT_KEY", `the instances of this site sign events ${seen}, so they would reject each other's events`, {
    hint: "Use the same store.nats.eventKeys on all instances. After a change, list the old key second (docs/how-to/two-hosts.md#nats-store)",
  });
}

/** Makes sure that the site's other workers accept this one's signatures, or throws `LO_EVENT_KEY`: otherwise events would be lost. */
export async function agreeOnKey({ kv, signer }: EventStore): Promise<void> {
  for (;;) {
    const noted = await kv.get("settings", eventKeySetting);
    checkEventKey(signer, noted?.value);
    const key = signer?.fingerprints[0];
    if (key === undefined || key === noted?.value) return;
    if ((await kv.put("settings", eventKeySetting, key, noted?.revision ?? 0)) !== undefined) return;
  }
}
