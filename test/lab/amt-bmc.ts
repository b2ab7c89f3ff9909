import { createHash, generateKeyPairSync, randomBytes, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer as createPlainServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer } from "node:https";
import { type AddressInfo, createServer as createTcpServer, type Server, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { createServer as createTlsServer } from "node:tls";
import { digestParameters } from "#adapters/power/digest.ts";
import type { Clock } from "#events";
import { type AmtSettings, healthyAmt } from "./amt-classes.ts";
import { type AmtSerial, createRedirection, type RedirectionLogin } from "./amt-redirection.ts";
import { type AmtAnswer, type AmtRequest, createAmtService, readRequest } from "./amt-service.ts";
import { commonName, keyPem, makeCertificate } from "./certificate.ts";
import type { Host } from "./host.ts";

/** A simulated Intel AMT. */
export interface AmtBmc {
  readonly port: number;
  /** SHA-256 of its certificate. */
  fingerprint(): string;
  readonly settings: AmtSettings;
  /** Its serial console, which is two ports above `port`. */
  readonly serial: AmtSerial;
  /** Every request with a valid login, oldest first. */
  readonly requests: readonly AmtRequest[];
  /** How many requests came with a wrong password. */
  failedLogins(): number;
  changePassword(password: string): void;
  /** Makes every client log in again. */
  expireNonce(): void;
  /** Asked for every request with a valid login. `drop` closes the connection instead of the work, `then-drop` after it. */
  intercept: ((request: AmtRequest) => AmtAnswer | "drop" | "then-drop" | undefined) | undefined;
  close(): Promise<void>;
}

const server = "Intel(R) Active Management Technology 16.1.25.2049";
/** The firmware may offer nothing but RSA key exchange (go-wsman-messages, client/wsman.go). */
const offered = { maxVersion: "TLSv1.2", ciphers: "AES128-GCM-SHA256:AES128-SHA:AES256-SHA" } as const;
const revivedAfterMs = 30_000;
const idleMs = 10_000;

let shared: { key: string; cert: string } | undefined;

function createCertificate() {
  const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const issuerKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
  const names = { subject: [commonName("AMT RCFG")], issuer: [commonName("AMT of the lab")] };
  return {
    key: keyPem(privateKey),
    cert: makeCertificate({ ...names, subjectKey: publicKey, issuerKey, days: [-1, 3650], usage: "server" }),
  };
}

/**
 * Starts the AMT of `host`, with digest login over TLS. Faults of the host that concern its BMC hold: dead, without mains, lying, reporting
 * another identity. Those that only AMT has are in `settings`.
 */
export async function createAmtBmc(options: {
  host: Host;
  clock: Clock;
  user: string;
  password: string;
  /** @default 127.0.0.1 */
  address?: string;
  port?: number;
  tls?: "plain";
  settings?: Partial<AmtSettings>;
}): Promise<AmtBmc> {
  const { address = "127.0.0.1", clock, host } = options;
  const settings: AmtSettings = { ...healthyAmt(), address, ...options.settings };
  const realm = `Digest:${md5(host.name).toUpperCase()}`;
  const login = createLogin({ ...options, realm });
  const serial = createRedirection(host, { ...options, realm, expected: login.expected });
  const answer = createAmtService(host, clock, settings, realm, serial.isOpen);
  const requests: AmtRequest[] = [];
  const sockets = new Set<Socket>();
  let lastAsked = Number.NEGATIVE_INFINITY;
  let unpluggedAt: number | undefined;

  const stopWatching = host.onChange(() => {
    if (host.power() === "off" || host.posting()) settings.standby = false;
    if (unpluggedAt !== undefined && clock.mono() - unpluggedAt >= revivedAfterMs) settings.wedged = false;
    unpluggedAt = host.faults.noMains ? (unpluggedAt ?? clock.mono()) : undefined;
  });
  const dead = () => host.faults.bmcDead || host.faults.noMains || settings.wedged;
  const silent = () => {
    const changed = host.log.findLast(({ what }) => what === "power-on" || what === "power-off" || what === "reset");
    const linkDown = changed !== undefined && clock.now() - changed.at < settings.linkDropMs;
    return dead() || linkDown || (settings.deafWhileOff !== undefined && host.power() === "off");
  };

  const serve = async (incoming: IncomingMessage, response: ServerResponse) => {
    const request = readRequest(await text(incoming));
    const drop = () => void incoming.socket.destroy();
    if (silent()) return drop();
    const wasIdle = clock.mono() - lastAsked > idleMs;
    lastAsked = clock.mono();
    if (settings.failsFirst && wasIdle) return drop();
    const challenge = login.challenge(incoming);
    if (challenge) return void response.writeHead(401, { Server: server, "WWW-Authenticate": challenge }).end();
    if (incoming.method !== "POST" || incoming.url !== "/wsman") return void response.writeHead(404, { Server: server }).end();
    requests.push(request);
    const instead = bmc.intercept?.(request);
    if (instead === "drop") return drop();
    const { body, status } = typeof instead === "object" ? instead : answer(request);
    if (instead === "then-drop" || dead()) return drop();
    response.writeHead(status, { Server: server, "Content-Type": "application/soap+xml; charset=UTF-8" }).end(body);
  };
  const listener = (incoming: IncomingMessage, response: ServerResponse) =>
    void serve(incoming, response).catch(() => incoming.socket.destroy());

  shared ??= createCertificate();
  const { cert, key } = shared;
  const redirect = (socket: Socket) => serial.serve(socket.on("error", () => undefined));
  const tls = { cert, key, ...offered };
  const servers =
    options.tls === "plain"
      ? ([createPlainServer(listener), createTcpServer(redirect)] as const)
      : ([createServer(tls, listener), createTlsServer(tls, redirect)] as const);
  for (const one of servers as readonly Server[]) {
    one.on("connection", (socket) => {
      sockets.add(socket);
      socket.on("close", () => sockets.delete(socket)).on("error", () => undefined);
      if (silent()) socket.destroy();
    });
  }
  const port = await listenOnPair(servers, address, options.port);

  const bmc: AmtBmc = {
    port,
    fingerprint: () => new X509Certificate(cert).fingerprint256,
    settings,
    serial,
    requests,
    changePassword: login.change,
    failedLogins: login.failed,
    expireNonce: login.expire,
    intercept: undefined,
    async close() {
      stopWatching();
      serial.stop();
      for (const socket of sockets) socket.destroy();
      await Promise.all(servers.map((one) => new Promise((closed) => one.close(closed))));
    },
  };
  return bmc;
}

/** Listens on a port and two above it. Without a port, tries until both are free. */
async function listenOnPair([first, second]: readonly [Server, Server], address: string, port = 0): Promise<number> {
  await once(first.listen(port, address), "listening");
  const taken = (first.address() as AddressInfo).port;
  try {
    await once(second.listen(taken + 2, address), "listening");
    return taken;
  } catch (error) {
    await once(first.close(), "close");
    if (port !== 0) throw error;
    return await listenOnPair([first, second], address);
  }
}

const md5 = (...parts: (string | undefined)[]) => createHash("md5").update(parts.join(":")).digest("hex");

/** Digest authentication as AMT 16 does it: MD5, and a count of eight digits. */
function createLogin({ password, realm, user }: { user: string; password: string; realm: string }) {
  let nonce = randomBytes(24).toString("base64");
  let failed = 0;
  let current = password;
  const expected: RedirectionLogin["expected"] = (given, method, uri) =>
    md5(md5(user, realm, current), given.nonce, given.nc, given.cnonce, "auth", md5(method, uri));
  return {
    expected,
    failed: () => failed,
    change(next: string) {
      current = next;
    },
    expire() {
      nonce = randomBytes(24).toString("base64");
    },
    /** The header for a 401, or `undefined` if the request may pass. */
    challenge({ headers: { authorization }, method, url }: IncomingMessage): string | undefined {
      const given = Object.fromEntries(digestParameters(authorization ?? ""));
      const right =
        given.username === user && given.response === expected(given, method ?? "", url ?? "") && /^[0-9a-f]{8}$/i.test(given.nc ?? "");
      if (right && given.nonce === nonce) return undefined;
      if (!right && authorization !== undefined) failed += 1;
      return `Digest realm="${realm}", nonce="${nonce}",stale="${right}",qop="auth"`;
    },
  };
}
