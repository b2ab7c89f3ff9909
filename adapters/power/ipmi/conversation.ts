import { type Clock, DeviceError, type DeviceErrorCode, type Effect, GateClosedError, type Permit, UnsupportedError } from "#events";
import type { TrafficListener } from "../transcript.ts";
import { completionText, isBusy, isTemporary, mayHaveActed, unknownCommand, wrongState } from "./completion.ts";
import type { Command } from "./message.ts";
import type { Session } from "./session.ts";
import { type IpmiTimeouts, waits } from "./timing.ts";
import { trafficOf } from "./traffic.ts";

/**
 * The BMC stopped responding before a request that changes the machine was sent. The whole conversation can be repeated in a new session.
 */
export class SessionLost extends Error {}

/** Result of a read: its value, or the completion code of the refusal. */
type Reply<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly completion: number };

/** Result of a write. `wrongState`: the BMC refused the write with D5. */
interface Written {
  readonly wrongState: boolean;
  readonly answer: string;
}

/** One conversation in one session: first reads, then the writes of at most one act. */
export interface Conversation {
  readonly session: Session;
  readonly signal: AbortSignal;
  /**
   * Resends the request until the BMC responds, and retries after a pause if the BMC is busy. Throws `SessionLost` if the BMC does not
   * respond.
   */
  ask<T>(command: Command<T>): Promise<Reply<T>>;
  /** Like `ask`, but throws `LO_BMC_REFUSED` for every refusal. Its effect is none, or unknown after a write. */
  need<T>(command: Command<T>): Promise<T>;
  /**
   * Awaits the permit's gate, then immediately sends a request that changes the machine. Never resends it, because a BMC that hangs may
   * execute every copy when it recovers.
   *
   * No response is `LO_BMC_TIMEOUT` with effect unknown. A refusal has effect none if the BMC cannot have done anything. A command that the
   * BMC does not support is an `UnsupportedError`. With `optional`, a missing response or a refusal does not throw.
   */
  write(command: Command<true>, permit: Permit, how?: { optional: boolean }): Promise<Written>;
  fail(code: DeviceErrorCode, effect: Effect, message: string, hint?: string, cause?: unknown): DeviceError;
}

/** Creates a conversation in `session`. Every error contains the name `operation`. */
export function createConversation(options: {
  machine: string;
  operation: string;
  session: Session;
  signal: AbortSignal;
  timeouts: IpmiTimeouts;
  clock: Clock;
  listener?: TrafficListener | undefined;
}): Conversation {
  const { machine, operation, session, signal, timeouts, clock, listener } = options;
  let hasWritten = false;

  const fail: Conversation["fail"] = (code, effect, message, hint, cause) =>
    new DeviceError(code, { target: machine, operation, effect }, message, { ...(hint !== undefined && { hint }), cause });

  const refusal = (completion: number, effect: Effect, message: string): DeviceError =>
    new DeviceError(isBusy(completion) ? "LO_BMC_BUSY" : "LO_BMC_REFUSED", { target: machine, operation, effect }, message, {
      isTemporary: isTemporary(completion),
    });

  const once = async <T>(command: Command<T>): Promise<Reply<T>> => {
    const { response, sent } = await session.request(command, { waits: waits(timeouts.packetMs, timeouts.tries), signal });
    listener?.traffic(trafficOf(command, response));
    if (!response) {
      if (hasWritten)
        throw fail(
          "LO_BMC_TIMEOUT",
          "unknown",
          `the BMC did not answer ${command.name}, which was sent after a change`,
          "Check the machine's power state before you do anything else",
        );
      if (signal.aborted) throw signal.reason;
      throw new SessionLost(`${command.name}: no answer to ${sent} packets`);
    }
    if (response.completion !== 0) return { ok: false, completion: response.completion };
    const value = command.parse(response.data);
    if (value === undefined) {
      throw fail(
        "LO_BMC_PROTOCOL",
        hasWritten ? "unknown" : "none",
        `the response to ${command.name} is not valid: ${response.data.toString("hex")}`,
        "Update the BMC's firmware, or use Redfish",
      );
    }
    return { ok: true, value };
  };

  const bmc: Conversation = {
    session,
    signal,
    fail,
    async ask(command) {
      for (let attempt = 1; ; attempt += 1) {
        const reply = await once(command);
        if (reply.ok || !isBusy(reply.completion)) return reply;
        if (attempt >= timeouts.busyTries) {
          throw fail(
            "LO_BMC_BUSY",
            hasWritten ? "unknown" : "none",
            `${command.name}: ${completionText(reply.completion)}`,
            "Wait until the BMC is no longer busy",
          );
        }
        await clock.sleep(timeouts.busyMs, signal);
      }
    },
    async need(command) {
      const reply = await bmc.ask(command);
      if (reply.ok) return reply.value;
      throw refusal(reply.completion, hasWritten ? "unknown" : "none", `${command.name}: ${completionText(reply.completion)}`);
    },
    async write(command, permit, { optional } = { optional: false }) {
      const before = hasWritten;
      const gate = async () => {
        await permit.gate();
        hasWritten = true;
      };
      const once = { waits: [optional ? timeouts.packetMs : timeouts.onceMs], signal, gate };
      const { response } = await session.request(command, once).catch((error: unknown) => {
        // This request was not sent, but an earlier, less important one of the same act may have been.
        if (before)
          throw fail("LO_BMC_TIMEOUT", "unknown", `${command.name} was not sent, but the commands before it were`, undefined, error);
        throw error instanceof DeviceError
          ? error
          : new GateClosedError(machine, operation, "the action timed out before anything was sent");
      });
      listener?.traffic({ ...trafficOf(command, response), isWrite: true });
      if (!response) {
        if (optional && !signal.aborted) return { wrongState: false, answer: `${command.name}: no answer` };
        throw fail(
          "LO_BMC_TIMEOUT",
          "unknown",
          `${command.name} was sent, but the BMC did not answer`,
          "Check the machine's power state before you do anything else",
        );
      }
      const answer = `${command.name}: ${completionText(response.completion)}`;
      const state = response.completion === wrongState;
      if (response.completion === 0 || state || optional) return { wrongState: state, answer };
      // Some IPMI commands are optional, such as Cold Reset. Only sending a command shows whether the BMC supports it.
      if (response.completion === unknownCommand && !before) throw new UnsupportedError(machine, operation, answer);
      const effect: Effect = before || mayHaveActed(response.completion) ? "unknown" : "none";
      throw refusal(response.completion, effect, answer);
    },
  };
  return bmc;
}
