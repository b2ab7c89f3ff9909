import { type Clock, DeviceError, type DeviceErrorCode } from "#events";
import type { Password } from "../password.ts";
import { type CipherSuite, secretKey, suites } from "./algorithms.ts";
import { setSessionPrivilege } from "./commands/app.ts";
import { completionText, firmwareUpdating, isBusy } from "./completion.ts";
import { handshake, type Login, type SetupFailure } from "./handshake.ts";
import { listSuites } from "./probe.ts";
import type { Session } from "./session.ts";
import { morePrivilege } from "./status.ts";
import { type IpmiTimeouts, waits } from "./timing.ts";
import type { Address, IpmiTransport, Line } from "./transport.ts";

/** Opens sessions with one BMC at a privilege level: 2 user, 3 operator, 4 administrator. Every failure here has effect none. */
export interface Connect {
  /** Opens a new session at `privilege`. The session can be raised up to `role` later, so that other work can reuse it. */
  open(operation: string, privilege: number, signal: AbortSignal): Promise<Session>;
  /** Raises an open session to `privilege` if needed. If the BMC does not respond, closes the session and returns false. */
  raise(operation: string, session: Session, privilege: number, signal: AbortSignal): Promise<boolean>;
}

/** The BMC and how to log in to it. */
export interface ConnectOptions {
  readonly machine: string;
  readonly host: string;
  readonly port: number;
  readonly login: Omit<Login, "password">;
  readonly password: Password;
  /** The privilege that every session can be raised to at least. */
  readonly role: number;
  readonly cipherSuite: CipherSuite | undefined;
  readonly timeouts: IpmiTimeouts;
  readonly clock: Clock;
  readonly transport: IpmiTransport;
  /** Called when the BMC refuses the credentials. Returns true if there is another password to try. */
  rejected(): boolean;
}

/**
 * Opens sessions with one BMC. Uses the configured cipher suite. Without one, uses the best suite that the BMC lists, or tries 17 and then
 * 3 if the BMC returns no list. A suite that is listed may still be disabled. Keeps the first suite that worked, and never falls back to a weaker one.
 */
export function createConnect(options: ConnectOptions): Connect {
  const { clock, machine, host, port, password, role, timeouts, transport } = options;
  let known: CipherSuite | undefined = options.cipherSuite;
  /** Whether the last login that the BMC answered was accepted. */
  let wasAccepted = false;
  /** How long the three requests of the last successful handshake took together. */
  let handshakeMs = 0;

  /** The timeout of each try. The first suits the BMC's last speed, and the last suits any slow BMC. */
  const setupWaits = (): number[] =>
    waits(timeouts.packetMs, timeouts.setupTries).map((waitMs, round) => {
      if (round === timeouts.setupTries - 1) return Math.max(waitMs, timeouts.onceMs);
      return round === 0 ? Math.max(waitMs, Math.min(handshakeMs, timeouts.onceMs)) : waitMs;
    });

  const fail = (operation: string, code: DeviceErrorCode, message: string, hint: string, cause?: unknown) =>
    new DeviceError(code, { target: machine, operation, effect: "none" }, `${host}:${port}: ${message}`, { hint, cause });

  const choices = async (address: Address, signal: AbortSignal): Promise<{ candidates: CipherSuite[]; listed: boolean }> => {
    if (known !== undefined) return { candidates: [known], listed: true };
    const line = await transport.open(address);
    try {
      const list = await listSuites(line, timeouts.packetMs, signal);
      return { candidates: ([17, 3] as const).filter((suite) => list?.includes(suite) ?? true), listed: list !== undefined };
    } finally {
      line.close();
    }
  };

  const attempt = async (line: Line, suite: CipherSuite, privilege: number, waitMs: number, signal: AbortSignal) => {
    let session: Session | SetupFailure | undefined;
    try {
      const login = { ...options.login, password: secretKey(password.current()) };
      session = await handshake({ line, login, suite: suites[suite], privilege, waitMs, signal });
      return session;
    } finally {
      if (!session || "failed" in session) line.close();
    }
  };

  const raise: Connect["raise"] = async (operation, session, privilege, signal) => {
    if (session.level >= privilege) return true;
    const { response } = await session.request(setSessionPrivilege(privilege), { waits: waits(timeouts.packetMs, timeouts.tries), signal });
    if (response?.completion === 0) {
      session.raised(privilege);
      return true;
    }
    void session.close([timeouts.packetMs]);
    signal.throwIfAborted();
    if (!response) return false;
    if (isBusy(response.completion) || response.completion === firmwareUpdating)
      throw fail(operation, "LO_BMC_BUSY", `the BMC is busy: ${completionText(response.completion)}`, "Try again later");
    const refused = `the BMC does not give this user privilege level ${privilege}: ${completionText(response.completion)}`;
    throw fail(operation, "LO_BMC_AUTH", refused, morePrivilege);
  };

  const refuse = (operation: string, refused: SetupFailure): DeviceError | undefined => {
    switch (refused.failed) {
      case "auth":
        // A damaged datagram looks like a wrong password. So credentials that have worked get a second try before all logins stop.
        if (wasAccepted) {
          wasAccepted = false;
          password.doubted();
          return undefined;
        }
        if (options.rejected()) return undefined;
        return fail(operation, "LO_BMC_AUTH", refused.why, refused.hint);
      case "privilege":
        return fail(operation, "LO_BMC_AUTH", refused.why, refused.hint);
      case "busy":
        return fail(operation, "LO_BMC_BUSY", refused.why, "Close other sessions with this BMC, or wait a minute");
      case "protocol":
        return fail(operation, "LO_BMC_PROTOCOL", refused.why, "Update the BMC's firmware, or use Redfish");
      default:
        return undefined;
    }
  };

  const setUp: Connect["open"] = async (operation, privilege, signal) => {
    const address = await transport.resolve(host, port).catch((error: unknown) => {
      throw fail(operation, "LO_BMC_UNREACHABLE", "the name does not resolve", "Check the BMC address", error);
    });
    const { candidates, listed } = await choices(address, signal);
    let refusal = "it lists neither suite 17 nor suite 3";
    /** A refusal that may have meant the suite. It stands if no other suite is accepted. */
    let unclear: DeviceError | undefined;
    for (const [round, waitMs] of setupWaits().entries()) {
      let silent = false;
      while (!silent) {
        const suite = candidates[0];
        if (suite === undefined) {
          const hint = "Enable suite 17 or 3 on the BMC, or use Redfish";
          throw unclear ?? fail(operation, "LO_BMC_PROTOCOL", `no cipher suite in common: ${refusal}`, hint);
        }
        // pyghmi's BMC, which VirtualBMC also uses, ignores a second login from the same client port: use a new port for every retry.
        const line = await transport.open(address, round > 0);
        const startedAt = clock.mono();
        const result = await attempt(line, suite, Math.max(role, privilege), waitMs, signal);
        if (!("failed" in result)) {
          handshakeMs = clock.mono() - startedAt;
          wasAccepted = true;
          password.accepted();
          if (await raise(operation, result, privilege, signal)) {
            known = suite;
            return result;
          }
          silent = true;
        } else if (result.failed === "suite") {
          refusal = result.why;
          candidates.shift();
        } else if ("mayBeSuite" in result) {
          unclear = refuse(operation, result);
          candidates.shift();
        } else {
          const error = refuse(operation, result);
          if (error) throw error;
          silent = true;
          // Some BMCs do not respond to a cipher suite that they do not support, so try the other one next.
          if (!listed && result.failed === "silent" && result.phase === "open") candidates.push(...candidates.splice(0, 1));
        }
      }
    }
    if (unclear) throw unclear;
    throw fail(
      operation,
      "LO_BMC_UNREACHABLE",
      "no answer to IPMI over LAN",
      "Check address and network; current BMCs ship with IPMI over LAN turned off: enable it, or use Redfish",
    );
  };

  return {
    raise,
    async open(operation, privilege, signal) {
      try {
        return await setUp(operation, privilege, signal);
      } catch (error) {
        if (error instanceof DeviceError || signal.aborted) throw error;
        throw fail(
          operation,
          "LO_BMC_UNREACHABLE",
          "the UDP socket cannot be used",
          "Check this host's network and its limit of open files",
          error,
        );
      }
    },
  };
}
