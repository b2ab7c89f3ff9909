import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { IncomingHttpHeaders } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { createLabCertificate, type LabCertificate } from "./kube-cert.ts";

export interface DeviceRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export interface DeviceAnswer {
  readonly status: number;
  /** The text of the status line. */
  readonly reason?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Is sent as JSON. */
  readonly body?: unknown;
}

export interface HttpsDevice {
  readonly port: number;
  /** SHA-256 of its certificate. */
  fingerprint(): string;
  /** Shows another certificate from now on. */
  show(certificate: LabCertificate): void;
  /** The last thousand, as `METHOD /path`. */
  readonly requests: string[];
  close(): Promise<void>;
}

/** Where a simulator listens. Default: 127.0.0.1, on any free port. */
export interface Listening {
  readonly address?: string;
  readonly port?: number;
}

let certificate: LabCertificate | undefined;

/** Serves JSON with a certificate that nobody knows. `isDead` is asked before and after the work, so an answer alone can be lost. */
export async function startHttpsDevice(
  { address = "127.0.0.1", port = 0, shows }: Listening & { readonly shows?: LabCertificate },
  isDead: (request: DeviceRequest) => boolean,
  answer: (request: DeviceRequest) => DeviceAnswer,
): Promise<HttpsDevice> {
  certificate ??= createLabCertificate("device of the lab");
  let { cert, key } = shows ?? certificate;
  const requests: string[] = [];
  const sockets = new Set<Socket>();
  const server = createServer({ cert, key }, async (incoming, response) => {
    try {
      const { headers, method = "", url = "" } = incoming;
      const request = { method, url: new URL(url, "https://device"), headers, body: await text(incoming) };
      if (isDead(request)) return void response.destroy();
      if (requests.push(`${method} ${url}`) > 1000) requests.shift();
      const { body, headers: more, reason, status } = answer(request);
      if (isDead(request)) return void response.destroy();
      response.writeHead(status, reason, { "content-type": "application/json", ...more }).end(JSON.stringify(body));
    } catch {
      response.destroy();
    }
  });
  server.on("connection", (socket: Socket) => sockets.add(socket.once("close", () => sockets.delete(socket))));
  await once(server.listen(port, address), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    fingerprint: () => new X509Certificate(cert).fingerprint256,
    show(next) {
      ({ cert, key } = next);
      server.setSecureContext({ cert, key });
      for (const socket of sockets) socket.destroy();
    },
    requests,
    async close() {
      for (const socket of sockets) socket.destroy();
      await new Promise((closed) => server.close(closed));
    },
  };
}
