import type { IncomingMessage } from "node:http";
import { isObject, jsonOf } from "#events";
import { headerOf, type ImageHeader } from "./firmware-image.ts";

/** An image that a BMC has received whole. */
export interface ReceivedImage {
  readonly name: string;
  readonly bytes: number;
  readonly header: ImageHeader | undefined;
  readonly parameters: Readonly<Record<string, unknown>>;
}

const keptBytes = 16 * 1024;

/** Keeps only the start and the end of a stream, so that a large image needs no memory. */
async function abridge(chunks: AsyncIterable<Uint8Array>): Promise<{ kept: Buffer<ArrayBuffer>; skipped: number }> {
  let kept = Buffer.alloc(0);
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    kept = Buffer.concat([kept, chunk]);
    if (kept.length > 2 * keptBytes) kept = Buffer.concat([kept.subarray(0, keptBytes), kept.subarray(-keptBytes)]);
  }
  return { kept, skipped: bytes - kept.length };
}

/** `undefined` if a part is missing or malformed. Rejects if the upload breaks off. */
export async function receiveUpload(incoming: IncomingMessage): Promise<ReceivedImage | undefined> {
  const { kept, skipped } = await abridge(incoming);
  const headers = { "content-type": incoming.headers["content-type"] ?? "" };
  const form = await new Response(kept, { headers }).formData().catch(() => undefined);
  const file = form?.get("UpdateFile");
  const part = form?.get("UpdateParameters") ?? "";
  const parameters = jsonOf(typeof part === "string" ? part : await part.text());
  if (!file || typeof file === "string" || !isObject(parameters)) return undefined;
  return { name: file.name, bytes: file.size + skipped, header: headerOf(Buffer.from(await file.arrayBuffer())), parameters };
}

/** Downloads the image of a SimpleUpdate; `undefined` if that fails. The lab's network is the loopback. */
export async function downloadImage(parameters: ReceivedImage["parameters"]): Promise<ReceivedImage | undefined> {
  const url = URL.parse(String(parameters.ImageURI));
  if (!url || !/^127(\.\d+){3}$/.test(url.hostname)) return undefined;
  try {
    const { body, ok } = await fetch(url, { redirect: "error" });
    if (!ok || !body) return undefined;
    const { kept, skipped } = await abridge(body);
    return { name: url.pathname.split("/").at(-1) ?? "", bytes: kept.length + skipped, header: headerOf(kept), parameters };
  } catch {
    return undefined;
  }
}
