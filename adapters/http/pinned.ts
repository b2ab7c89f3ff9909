import { fetch as undiciFetch } from "undici";
import { LightsoutError } from "#events";
import { createAgent } from "../http-client.ts";
import { checkedConnector } from "../server-certificate.ts";
import { fingerprintOf } from "./certificate.ts";

type Fetch = typeof globalThis.fetch;

/**
 * A `fetch` for a server that is trusted by its key's fingerprint, regardless of who signed its certificate and when that expires. If the
 * server has another key, nothing is sent: the call rejects, and the error's cause is `LO_HTTP_PIN`.
 */
export function createPinnedFetch(fingerprint: string): Fetch {
  const check = async (shown: Parameters<typeof fingerprintOf>[0] | undefined) => {
    const seen = shown ? fingerprintOf(shown) : "no certificate";
    if (seen !== fingerprint) throw new LightsoutError("LO_HTTP_PIN", `it is now ${seen}, but ${fingerprint} is trusted`);
  };
  const dispatcher = createAgent({ connect: checkedConnector({ timeout: 10_000, allowH2: false }, check) });
  // undici's own fetch, because Node's does not accept an agent from another version of undici. Both have the same parameters and results.
  return ((url: string, init: object) => undiciFetch(url, { ...init, dispatcher })) as unknown as Fetch;
}
