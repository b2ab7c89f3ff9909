import { type Fields, text } from "../fields.ts";
import type { Client } from "./client.ts";
import type { Reply } from "./reply.ts";

/** The ETag of a resource that was just read: the header, or `@odata.etag` if the header is missing or empty. */
export function etagOf(reply: Reply): string | undefined {
  const header = reply.header("etag")?.trim();
  return header ? header : text(reply.body, "@odata.etag");
}

/**
 * The If-Match values to try in turn while the BMC answers 412 or 428: the ETag as given, as a strong ETag, without its `-gzip` suffix,
 * without quotes, and no If-Match at all (sushy `_etag_handler`; gofish; community.general 6434). Without an ETag: no If-Match, then `*`.
 */
export function etagVariants(etag: string | undefined): readonly (string | undefined)[] {
  if (etag === undefined) return [undefined, "*"];
  const strong = etag.replace(/^W\//, "");
  const plain = strong.replace(/-gzip"$/, '"');
  return [...new Set([etag, strong, plain, plain.replaceAll('"', "")]), undefined];
}

/**
 * PATCHes `path` with each of the `etagVariants` in turn. Tries the next value only if the BMC refused the last one with a failed
 * precondition, which has no effect. Awaits the gate before each request.
 */
export async function patch(
  client: Client,
  path: string,
  body: Fields,
  options: { etag: string | undefined; gate?: () => Promise<void>; signal?: AbortSignal | undefined },
): Promise<Reply> {
  const [first, ...others] = etagVariants(options.etag);
  const send = (match: string | undefined) => {
    const headers = match === undefined ? {} : { "if-match": match };
    return client.change({ method: "PATCH", path, body, headers, gate: options.gate, signal: options.signal });
  };
  let reply = await send(first);
  for (const match of others) {
    if (reply.status !== 412 && reply.status !== 428) break;
    reply = await send(match);
  }
  return reply;
}
