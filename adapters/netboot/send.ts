import { type FileHandle, open } from "node:fs/promises";
import type { ServerResponse } from "node:http";
import type { HttpBindings } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import type { Context } from "hono";
import type { CachedAsset } from "./port.ts";

/** The context of a request that was received over node:http. */
export type RequestContext = Context<{ Bindings: HttpBindings }>;

interface Part {
  readonly start: number;
  /** Inclusive. */
  readonly end: number;
}

const pieceBytes = 64 * 1024;

/** A file to send. Without a checksum it has no ETag. */
type Sendable = Pick<CachedAsset, "file" | "bytes"> & { readonly sha256?: string; readonly type?: string };

/**
 * Sends a file, or the requested range of it, with its length and its checksum as ETag (RFC 9110, 14). A request for several ranges gets
 * the whole file. Answers 404 if the file is missing or its length is not the recorded one.
 *
 * @param onWhole called after the whole file was sent, but not after a range
 */
export async function sendFile(c: RequestContext, asset: Sendable, onWhole?: () => Promise<void>): Promise<Response> {
  const etag = asset.sha256 && `"${asset.sha256}"`;
  const { type = "application/octet-stream" } = asset;
  const headers = { ...(etag && { etag }), "accept-ranges": "bytes", "content-type": type, "cache-control": "no-cache" };
  if (etag && c.req.header("if-none-match") === etag) return c.body(null, 304, headers);
  const wanted = wantedPart(c.req.header("range"), c.req.header("if-range"), etag, asset.bytes);
  if (wanted === "none") return c.body(null, 416, { ...headers, "content-range": `bytes */${asset.bytes}` });
  const part = wanted ?? { start: 0, end: asset.bytes - 1 };
  const status = wanted ? 206 : 200;
  const length = { "content-length": String(part.end - part.start + 1) };
  const range = wanted ? { "content-range": `bytes ${part.start}-${part.end}/${asset.bytes}` } : {};
  if (c.req.method === "HEAD") return c.body(null, status, { ...headers, ...length, ...range });

  const file = await open(asset.file).catch(() => undefined);
  if (!file || (await file.stat()).size !== asset.bytes) {
    await file?.close();
    return c.text("The stored file is missing or was changed\n", 404);
  }
  const { outgoing } = c.env;
  outgoing.writeHead(status, { ...headers, ...length, ...range });
  const sent = await write(file, part, outgoing).then(
    () => true,
    () => void outgoing.destroy(),
  );
  await file.close();
  if (sent && !wanted) await onWhole?.();
  return RESPONSE_ALREADY_SENT;
}

/** Reads the next piece only after the previous one was sent, so a slow client needs memory for one piece only. */
async function write(file: FileHandle, { start, end }: Part, outgoing: ServerResponse): Promise<void> {
  const piece = Buffer.allocUnsafeSlow(Math.min(pieceBytes, end - start + 1));
  for (let at = start; at <= end; ) {
    const { bytesRead } = await file.read(piece, 0, Math.min(piece.length, end - at + 1), at);
    if (bytesRead === 0) throw new Error("the file has become shorter");
    at += bytesRead;
    await new Promise<void>((resolve, reject) => {
      outgoing.write(piece.subarray(0, bytesRead), (error) => (error ? reject(error) : resolve()));
    });
  }
  outgoing.end();
}

function wantedPart(
  range: string | undefined,
  ifRange: string | undefined,
  etag: string | undefined,
  bytes: number,
): Part | "none" | undefined {
  const match = /^bytes=(\d{0,15})-(\d{0,15})$/.exec(range ?? "");
  if (!match || (ifRange !== undefined && ifRange !== etag)) return undefined;
  const [, from = "", to = ""] = match;
  if (from === "" && to === "") return undefined;
  if (from === "") return to === "0" || bytes === 0 ? "none" : { start: Math.max(0, bytes - Number(to)), end: bytes - 1 };
  if (to !== "" && Number(to) < Number(from)) return undefined;
  if (Number(from) >= bytes) return "none";
  return { start: Number(from), end: to === "" ? bytes - 1 : Math.min(Number(to), bytes - 1) };
}
