import { type Server, type ServerResponse, STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import { ProblemError, problemOf } from "./problem.ts";

/** Status and message by the error code of Node's HTTP parser. Any other code means that the data is not HTTP. */
const known: Readonly<Record<string, readonly [status: number, detail: string]>> = {
  HPE_HEADER_OVERFLOW: [431, "The request's headers are larger than 16 KiB"],
  ERR_HTTP_REQUEST_TIMEOUT: [408, "The request did not arrive in time"],
  HPE_INVALID_EOF_STATE: [400, "The request ended early"],
};

/**
 * Answers invalid requests, and those that Node would answer by itself, with a problem like every other error: Node's own responses have no
 * body.
 */
export function handleClientErrors(server: Server): void {
  const answering = new WeakMap<Duplex, ServerResponse>();
  server.on("request", ({ socket }, outgoing) => {
    // With pipelining, a request can arrive before the previous one is answered.
    if (answering.get(socket)?.writableFinished !== false) answering.set(socket, outgoing);
  });
  server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
    const [status, detail] = known[error.code ?? ""] ?? [400, `This is not an HTTP request (${error.code ?? error.message})`];
    // A response that has started cannot be replaced, and a second one after it would be taken for the response to the next request. After
    // a failed TLS handshake the client could not read any response.
    if (/^(ECONNRESET|ERR_(SSL|TLS)_.*)$/.test(error.code ?? "") || !socket.writable || answering.get(socket)?.headersSent)
      socket.destroy();
    else socket.end(rawResponse(new ProblemError(status, "LO_HTTP_REQUEST", detail)), () => socket.destroy());
  });
  server.on("connect", (_, socket) =>
    socket.end(rawResponse(new ProblemError(405, "LO_HTTP_METHOD", "This is not a proxy", { headers: { allow: "GET" } }))),
  );
  server.on("checkExpectation", (incoming, outgoing) => {
    const { headers, status, text } = problemOf(
      new ProblemError(417, "LO_HTTP_REQUEST", `Expect: ${incoming.headers.expect} is not supported`),
    );
    outgoing.writeHead(status, headers).end(text);
  });
}

/** A problem as a complete raw HTTP response, after which the connection closes. */
export function rawResponse(problem: ProblemError): string {
  const { headers, status, text } = problemOf(problem);
  const all = { ...headers, connection: "close", "content-length": String(Buffer.byteLength(text)) };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}`);
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join("\r\n")}\r\n\r\n${text}`;
}
