import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import snmp, { type Session, type Varbind } from "net-snmp";
import { DeviceError, type Permit, raceAbort } from "#events";
import type { RelayOptions } from "./driver.ts";

/** A community for SNMP v2c, or a user of SNMP v3 with authentication and AES-128. */
export type SnmpLogin =
  | { readonly community: string }
  | { readonly user: string; readonly password: string; readonly privacy: string; readonly auth: "md5" | "sha" | "sha256" };

export interface Agent {
  readonly address: string;
  readonly port: number;
  readonly login: SnmpLogin;
}

/** A datagram may be lost, so a GET is sent this often. */
const tries = 3;

/** Reads one value. Returns `undefined` if the agent does not have it. */
export const get = (
  agent: Agent,
  relayOptions: RelayOptions,
  operation: string,
  oid: string,
  signal?: AbortSignal,
): Promise<number | string | undefined> => inSession(agent, relayOptions, operation, signal, (session) => session.get(oid));

/** Sets one integer, with one datagram. */
export const set = (
  agent: Agent,
  relayOptions: RelayOptions,
  operation: string,
  change: { oid: string; value: number },
  permit: Permit,
): Promise<void> =>
  inSession(agent, relayOptions, operation, permit.signal, async (session) => {
    // SNMP v3 must learn the agent's id and time first, and that belongs before the gate.
    if ("user" in agent.login) await session.get(change.oid);
    await permit.gate();
    await session.set(change);
  });

/** The library asks again by itself when an agent reports an error. The socket refuses that after a SET. */
const resent = new Error("the agent reports an SNMP v3 error");

/** Opens a socket for `work` alone, so that no late answer to an earlier request can be taken for a new one. */
async function inSession<Result>(
  { address, login, port }: Agent,
  { target, timeoutMs = 2000 }: RelayOptions,
  operation: string,
  signal: AbortSignal | undefined,
  work: (session: {
    get(oid: string): Promise<number | string | undefined>;
    set(change: { oid: string; value: number }): Promise<unknown>;
  }) => Promise<Result>,
): Promise<Result> {
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  const broken = new AbortController();
  const over = signal ? AbortSignal.any([signal, broken.signal]) : broken.signal;
  socket.on("error", (error) => broken.abort(error));
  let mayStillSend = Number.POSITIVE_INFINITY;
  const wire = {
    send(packet: Buffer, _offset: number, _length: number, _port: number, _address: string, done: (error: Error | null) => void) {
      mayStillSend -= 1;
      if (mayStillSend < 0) done(resent);
      else socket.send(packet, done);
    },
    on: (event: string, listener: (packet: Buffer) => void) =>
      event === "error" ||
      socket.on(event, (packet) => {
        try {
          listener(packet);
        } catch {
          // The library throws for a datagram that it cannot read. The request then waits for another one.
        }
      }),
    ref: () => undefined,
    unref: () => undefined,
  };
  const session = createSession(login, {
    retries: 0,
    timeout: timeoutMs,
    reportOidMismatchErrors: true,
    dgramModule: { createSocket: () => wire },
  });
  const ask = (send: (done: (error: Error | null, answer?: Varbind[]) => void) => void) => {
    over.throwIfAborted();
    const asked = new Promise<Varbind | undefined>((resolve, reject) =>
      send((error, answer) => (error ? reject(error) : resolve(answer?.[0]))),
    );
    return raceAbort(asked, over);
  };
  const read = async (oid: string, left = tries): Promise<number | string | undefined> => {
    try {
      const found = await ask((done) => session.get([oid], done));
      if (!found || snmp.isVarbindError(found)) return undefined;
      return typeof found.value === "number" ? found.value : String(found.value);
    } catch (error) {
      if (left > 1 && (error as Error).name === "RequestTimedOutError") return read(oid, left - 1);
      throw error;
    }
  };
  try {
    socket.connect(port, address);
    await once(socket, "connect", { signal: over });
    return await work({
      get: read,
      set(change) {
        mayStillSend = 1;
        return ask((done) => session.set([{ ...change, type: snmp.ObjectType.Integer }], done));
      },
    });
  } catch (error) {
    throw error instanceof DeviceError ? error : failed(error as Error, { target, operation, sent: mayStillSend <= 0 });
  } finally {
    socket.close();
  }
}

function createSession(login: SnmpLogin, options: object): Session {
  if ("community" in login) return snmp.createSession("agent", login.community, { ...options, version: snmp.Version2c });
  const { auth, password, privacy, user } = login;
  const keys = { authProtocol: snmp.AuthProtocols[auth], authKey: password, privProtocol: snmp.PrivProtocols.aes, privKey: privacy };
  const session = snmp.createV3Session("agent", { name: user, level: snmp.SecurityLevel.authPriv, ...keys }, options);
  // The library checks the signature of an answer only if the answer has one. RFC 3412, 7.2 step 12 b, demands it.
  type Handler = (request: { responseCb(error: Error): void }, answer: { hasAuthentication(): unknown }) => void;
  const inner = session as unknown as { onSimpleGetResponse: Handler };
  const accept = inner.onSimpleGetResponse;
  inner.onSimpleGetResponse = (request, answer) =>
    answer.hasAuthentication() ? accept(request, answer) : request.responseCb(new Error("the response is not signed"));
  return session;
}

/** The errors with which an agent says that it has changed nothing (RFC 3416, 4.2.5). */
const refusals =
  /^(NoAccess|NotWritable|ReadOnly|NoSuchName|NoCreation|BadValue|Wrong\w+|Inconsistent\w+|AuthorizationError|ResourceUnavailable)\b/;
/** Those of them that depend on its present state. */
const temporary = /^(InconsistentValue|ResourceUnavailable)\b/;

/** Keeps neither the library's error nor its text, because some of them hold the community or the keys. */
function failed(error: NodeJS.ErrnoException, { sent, ...what }: { target: string; operation: string; sent: boolean }): DeviceError {
  const about = { ...what, effect: sent ? "unknown" : "none" } as const;
  if (error.name === "RequestFailedError") {
    const message = `the PDU returned ${error.message}`;
    const hint = "Check the outlet number, and that this login has write access";
    return new DeviceError("LO_BMC_REFUSED", refusals.test(error.message) ? { ...what, effect: "none" } : about, message, {
      hint,
      isTemporary: temporary.test(error.message),
    });
  }
  if (/TimedOut|Timeout|Abort/.test(error.name)) {
    const hint = "Check its address and the network, and the login: a PDU does not answer a wrong community or privacy password";
    return new DeviceError("LO_BMC_TIMEOUT", about, "no answer in time", { hint });
  }
  if (error.syscall !== undefined)
    return new DeviceError("LO_BMC_UNREACHABLE", about, `no answer: ${error.code}`, {
      hint: "Check its address, and that SNMP is turned on",
    });
  const report = /^(Unknown User Name|Wrong Digest|Unsupported Security Level|Decryption Error)/.exec(error.message)?.[0];
  if (report !== undefined) {
    const hint = "Correct user, password, auth and privacy in mains in lightsout.yaml, and reload";
    return new DeviceError("LO_BMC_AUTH", about, `the PDU rejects the login: ${report}`, { hint });
  }
  return new DeviceError("LO_BMC_PROTOCOL", about, error.name === "Error" ? error.message : "the response is not valid SNMP");
}
