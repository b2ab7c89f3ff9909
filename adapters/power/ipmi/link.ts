import { type Clock, DeviceError } from "#events";
import { createGovernor } from "../governor.ts";
import type { Tap } from "../transcript.ts";
import { type ConnectOptions, createConnect } from "./connect.ts";
import { type Conversation, createConversation, SessionLost } from "./conversation.ts";
import type { Session } from "./session.ts";
import { waits } from "./timing.ts";

const newSessions = 2;
// Shared by all links, because every new error captures a stack trace.
const closed = new Error("closed");

/** Runs one conversation at a time with one BMC. Reuses the session until it has been idle for `idleMs`. */
export interface Link {
  /**
   * Runs `work` in a session of at least `privilege`. If the BMC stops responding before a request that changes the machine was sent,
   * `work` starts again from the beginning in a new session.
   */
  use<T>(operation: string, privilege: number, signal: AbortSignal | undefined, work: (bmc: Conversation) => Promise<T>): Promise<T>;
  /**
   * Like `use`, for work that changes the machine. Closes the session before it resolves or rejects. Otherwise the BMC could execute a
   * delayed copy of the request after the machine was switched the other way. A BMC may not detect such a copy within a session: OpenIPMI's
   * `ipmi_sim` accepts every sequence number from 16 behind the newest to 15 ahead of it.
   */
  act<T>(operation: string, privilege: number, signal: AbortSignal | undefined, work: (bmc: Conversation) => Promise<T>): Promise<T>;
  /** Opens another session, which the caller must close. Conversations continue in the shared session. */
  ownSession(operation: string, privilege: number, signal: AbortSignal): Promise<Session>;
  /** Drops the session after a request that ended it, such as a reset of the BMC. The next conversation opens a new session. */
  forget(): void;
  /** Aborts the running work and closes the session. All later calls are refused with effect none. */
  close(): Promise<void>;
}

/** Creates a link that connects on first use. `spacingMs`: minimum pause between two conversations. */
export function createLink(options: Omit<ConnectOptions, "rejected"> & { spacingMs: number; tap?: Tap | undefined }): Link {
  const { machine, host, port, timeouts, spacingMs, transport } = options;
  const clock: Clock = options.clock;
  const governor = createGovernor({ machine, clock, spacingMs }, options.password);
  const connect = createConnect({ ...options, rejected: () => governor.rejected() });
  let isClosed = false;
  /** Aborts the work whose turn it is. */
  let running: AbortController | undefined;
  let session: Session | undefined;
  let usedAt = 0;
  let notIdle: (() => void) | undefined;

  const drop = (tries = 1): Promise<void> => {
    const old = session;
    session = undefined;
    return old?.close(waits(timeouts.packetMs, tries)) ?? Promise.resolve();
  };

  const current = async (operation: string, privilege: number, signal: AbortSignal): Promise<Session> => {
    const stale = clock.mono() - usedAt > timeouts.idleMs;
    if (session && !stale && session.privilege >= privilege) {
      const kept = session;
      // If `raise` fails, it closes the session, so the session must not be reused.
      session = undefined;
      if (await connect.raise(operation, kept, privilege, signal)) {
        session = kept;
        return kept;
      }
    }
    void drop();
    session = await connect.open(operation, privilege, signal);
    return session;
  };

  const used = () => {
    notIdle?.();
    notIdle = undefined;
  };

  const closeWhenIdle = () => {
    used();
    if (!session || isClosed) return;
    const mine = transport.after(timeouts.idleMs, () => {
      governor.turn("close idle session", () => (notIdle === mine ? drop() : Promise.resolve())).catch(() => undefined);
    });
    notIdle = mine;
  };

  const converse = async <T>(
    operation: string,
    privilege: number,
    signal: AbortSignal,
    work: (bmc: Conversation) => Promise<T>,
  ): Promise<T> => {
    used();
    for (let round = 0; ; round += 1) {
      const fresh = await current(operation, privilege, signal);
      try {
        const listener = options.tap?.(machine);
        const result = await work(createConversation({ machine, operation, session: fresh, signal, timeouts, clock, listener }));
        usedAt = clock.mono();
        return result;
      } catch (error) {
        // The caller may abort before a timeout shows that the session is dead. Drop the session, so that the next caller does not reuse
        // it.
        const silent = signal.aborted || error instanceof SessionLost || (error instanceof DeviceError && error.code === "LO_BMC_TIMEOUT");
        if (silent) void drop();
        else usedAt = clock.mono();
        if (!(error instanceof SessionLost)) throw error;
        if (round < newSessions) continue;
        const about = { target: machine, operation, effect: "none" } as const;
        throw new DeviceError("LO_BMC_TIMEOUT", about, `${host}:${port}: ${error.message}, in ${newSessions + 1} sessions`, {
          hint: "Check the network to the BMC for packet loss",
        });
      }
    }
  };

  const givenUp = (operation: string, cause: unknown) => {
    const about = { target: machine, operation, effect: "none" } as const;
    const message = isClosed ? `${host}:${port}: the connection was closed` : `${host}:${port}: cancelled`;
    return new DeviceError(isClosed ? "LO_BMC_UNREACHABLE" : "LO_BMC_TIMEOUT", about, message, { cause });
  };

  /**
   * Runs `work` in its turn, until the caller aborts or the link is closed. It does without `AbortSignal.any`, whose weak references make
   * garbage collections longer when hundreds of BMCs are read in a second.
   */
  const inTurn = <T>(
    operation: string,
    caller: AbortSignal | undefined,
    work: (signal: AbortSignal) => Promise<T>,
    afterwards?: () => unknown,
  ): Promise<T> =>
    governor.turn(
      operation,
      async () => {
        if (caller?.aborted || isClosed) throw givenUp(operation, caller?.reason ?? closed);
        const mine = new AbortController();
        const abort = () => mine.abort(caller?.reason);
        running = mine;
        caller?.addEventListener("abort", abort);
        try {
          return await work(mine.signal);
        } catch (error) {
          throw mine.signal.aborted && !(error instanceof DeviceError) ? givenUp(operation, mine.signal.reason) : error;
        } finally {
          caller?.removeEventListener("abort", abort);
          running = undefined;
          await afterwards?.();
        }
      },
      caller,
    );

  return {
    use: (operation, privilege, caller, work) =>
      inTurn(operation, caller, (signal) => converse(operation, privilege, signal, work), closeWhenIdle),
    act: (operation, privilege, caller, work) =>
      inTurn(
        operation,
        caller,
        (signal) => converse(operation, privilege, signal, work),
        () => drop(timeouts.tries),
      ),
    ownSession: (operation, privilege, caller) => inTurn(operation, caller, (signal) => connect.open(operation, privilege, signal)),
    forget: () => void drop(),
    async close() {
      isClosed = true;
      running?.abort(closed);
      used();
      await governor.turn("close", () => drop()).catch(() => drop());
    },
  };
}
