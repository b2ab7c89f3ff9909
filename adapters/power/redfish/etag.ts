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

/** How often a PATCH is sent again because the resource has changed since it was read. */
const maxChanges = 2;

/**
 * PATCHes `path`, and sends it again only after a failed precondition, which has no effect: with the new ETag if the resource has changed,
 * else with the next of the `etagVariants`. Awaits the gate before each request. `recheck` gets the resource before each repeat, and
 * throws to prevent it.
 */
export async function patch(
  client: Client,
  path: string,
  body: Fields,
  options: { etag: string | undefined; gate?: () => Promise<void>; signal?: AbortSignal | undefined; recheck?: (body: unknown) => void },
): Promise<Reply> {
  const { gate, signal } = options;
  let { etag } = options;
  for (let variant = 0, changes = 0; ; ) {
    const match = etagVariants(etag)[variant];
    const reply = await client.change({
      method: "PATCH",
      path,
      body,
      headers: match === undefined ? {} : { "if-match": match },
      gate,
      signal,
    });
    if (reply.status !== 412 && reply.status !== 428) return reply;
    const current = await client.poll(path, signal);
    options.recheck?.(current.body);
    const now = etagOf(current) ?? etag;
    if (now !== etag && changes < maxChanges) changes += 1;
    else variant += 1;
    etag = now;
    if (variant >= etagVariants(etag).length) return reply;
  }
}
