import { createHash, generateKeyPairSync, randomBytes, X509Certificate } from "node:crypto";
import { createServer as createPlainServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { digestParameters } from "#adapters/power/digest.ts";
import type { Clock } from "#events";
import { type AmtSettings, healthyAmt } from "./amt-classes.ts";
import { type AmtAnswer, type AmtRequest, createAmtService, readRequest } from "./amt-service.ts";
import { commonName, keyPem, makeCertificate } from "./certificate.ts";
import type { Host } from "./host.ts";

/** A simulated Intel AMT. */
export interface AmtBmc {
  readonly port: number;
  /** SHA-256 of its certificate. */
  fingerprint(): string;
  readonly settings: AmtSettings;
  /** Every request with a valid login, oldest first. */
  readonly requests: readonly AmtRequest[];
  /** How many requests came with a wrong password. */
  failedLogins(): number;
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
  const answer = createAmtService(host, clock, settings, realm);
  const login = createLogin({ ...options, realm });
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
  const listening = options.tls === "plain" ? createPlainServer(listener) : createServer({ cert, key, ...offered }, listener);
  listening.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket)).on("error", () => undefined);
    if (silent()) socket.destroy();
  });
  await new Promise<void>((ready, failed) => listening.once("error", failed).listen(options.port ?? 0, address, ready));

  const bmc: AmtBmc = {
    port: (listening.address() as AddressInfo).port,
    fingerprint: () => new X509Certificate(cert).fingerprint256,
    settings,
    requests,
    failedLogins: login.failed,
    expireNonce: login.expire,
    intercept: undefined,
    close: () =>
      new Promise((closed) => {
        stopWatching();
        listening.close(() => closed());
        for (const socket of sockets) socket.destroy();
      }),
  };
  return bmc;
}

const md5 = (...parts: (string | undefined)[]) => createHash("md5").update(parts.join(":")).digest("hex");

/** Digest authentication as AMT 16 does it: MD5, and a count of eight digits. */
function createLogin({ password, realm, user }: { user: string; password: string; realm: string }) {
  let nonce = randomBytes(24).toString("base64");
  let failed = 0;
  return {
    failed: () => failed,
    expire() {
      nonce = randomBytes(24).toString("base64");
    },
    /** The header for a 401, or `undefined` if the request may pass. */
    challenge({ headers: { authorization }, method, url }: IncomingMessage): string | undefined {
      const given = Object.fromEntries(digestParameters(authorization ?? ""));
      const expected = md5(md5(user, realm, password), given.nonce, given.nc, given.cnonce, "auth", md5(method, url));
      const right = given.username === user && given.response === expected && /^[0-9a-f]{8}$/i.test(given.nc ?? "");
      if (right && given.nonce === nonce) return undefined;
      if (!right && authorization !== undefined) failed += 1;
      return `Digest realm="${realm}", nonce="${nonce}",stale="${right}",qop="auth"`;
    },
  };
}
