import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { ClientHttp2Session } from "node:http2";
import { buffer } from "node:stream/consumers";

/** Sends one message as it is, and returns the status and the messages of the answer, all bytes in hexadecimal. */
export async function callGrpc(session: ClientHttp2Session, path: string, request: string) {
  const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" });
  let trailers = {};
  stream.once("trailers", (sent) => {
    trailers = sent;
  });
  stream.end(Buffer.from(`00${(request.length / 2).toString(16).padStart(8, "0")}${request}`, "hex"));
  const [[headers], body] = await Promise.all([once(stream, "response"), buffer(stream)]);
  const messages: string[] = [];
  for (let at = 0; at < body.length; at += 5 + body.readUInt32BE(at + 1))
    messages.push(body.toString("hex", at + 5, at + 5 + body.readUInt32BE(at + 1)));
  return { status: Number({ ...headers, ...trailers }["grpc-status"]), messages };
}

/** A recording has one JSON value on each line. */
export const toLines = (values: readonly unknown[]) => values.map((value) => `${JSON.stringify(value)}\n`).join("");

export const readLines = (file: string) =>
  readFileSync(file, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
