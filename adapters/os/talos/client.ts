import type { ClientHttp2Session, ClientHttp2Stream } from "node:http2";
import type { DescService } from "@bufbuild/protobuf";
import { type CallOptions, type Client as Calls, Code, ConnectError, createClient as createCalls } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { type ActVerb, admit, type Clock, GateClosedError, humanDuration, type Permit } from "#events";
import { asTalosError, talosError } from "./failures.ts";
import type { Metadata } from "./gen/common_pb.ts";
import type { Session } from "./session.ts";

/** Largest message that is read, unless the call sets another limit. Parsing a message blocks the event loop. */
const readMaxBytes = 2 * 1024 * 1024;
/** Largest message that Talos accepts. */
const writeMaxBytes = 32 * 1024 * 1024;

export interface Call {
  /** Name of the call in errors, as in talosctl. */
  readonly operation: string;
  /** For the whole call, in milliseconds. */
  readonly timeoutMs?: number;
  readonly readMaxBytes?: number;
  readonly signal?: AbortSignal | undefined;
}

type Work<S extends DescService, R> = (calls: Calls<S>, options: CallOptions) => R;

/** A read: one call, or several calls that share a deadline. */
export type Ask = <S extends DescService, R>(service: S, call: Call, work: Work<S, Promise<R>>) => Promise<R>;

/** The API of one machine. Every call has a deadline; every failure is a `DeviceError` or an `UnsupportedError`. */
export interface Client {
  readonly machine: string;
  readonly ask: Ask;
  /**
   * Opens a stream of messages. Leaving the iteration cancels the stream. A `lasting` stream may stay open without limit: its deadline
   * covers the first message if it `greets`, and only the connection if it may be `silent`. Any other stream can have a shorter
   * deadline for its first message, `firstMs`.
   */
  listen<S extends DescService, R>(
    service: S,
    call: Call & { readonly lasting?: "greets" | "silent" | undefined; readonly firstMs?: number },
    work: Work<S, AsyncIterable<R>>,
  ): AsyncGenerator<R, void, undefined>;
  /**
   * Uses up the permit. Every method that changes a machine calls this first. Throws unless the permit is unused and is for this machine
   * and this verb. `about` names the machine that is changed, if it is not the one that receives the request.
   */
  admit(permit: Permit, verb: ActVerb, about?: string): Admitted;
}

/** What a permit allows: reads that belong to the change, and one call that makes the change. */
export interface Admitted {
  readonly ask: Ask;
  /** The permit's signal. */
  readonly signal: AbortSignal;
  /**
   * Makes the change. The call uses a connection that has just responded, and is sent only after the identity check and the permit's gate.
   */
  send<S extends DescService, R>(service: S, call: Omit<Call, "signal">, work: Work<S, Promise<R>>): Promise<R>;
}

export function createClient(options: {
  machine: string;
  session: Session;
  clock: Clock;
  timeoutMs: number;
  /** Called before every change, over the connection that the change will use. Throws if the peer is not the expected machine. */
  check: (ask: Ask, signal: AbortSignal) => Promise<void>;
}): Client {
  const { machine, session, clock } = options;

  const over = (connection: ClientHttp2Session, call: Call, before?: () => Promise<void>) =>
    createGrpcTransport({
      baseUrl: session.authority,
      readMaxBytes: call.readMaxBytes ?? readMaxBytes,
      writeMaxBytes,
      acceptCompression: [],
      sessionManager: {
        authority: session.authority,
        async request(method, path, headers, rest) {
          await before?.();
          return wholeOrReset(connection.request({ ...headers, ":method": method, ":path": path }, rest));
        },
        notifyResponseByteRead() {},
      },
    });

  /** Runs one call with its deadline and converts its errors. */
  const limited = async <R>(call: Call, work: (state: CallState) => Promise<R>): Promise<R> => {
    const state = createCallState(clock, call, options.timeoutMs);
    try {
      return await work(state);
    } catch (error) {
      throw toError(call, state, error);
    } finally {
      state.end();
    }
  };

  const toError = (call: Call, state: CallState, error: unknown): unknown => {
    const attempt = { machine, operation: call.operation, sent: state.sent };
    if (error instanceof GateClosedError || state.closed !== undefined) return state.closed ?? error;
    if (state.missedMs !== undefined) {
      session.checkAlive(state.connection);
      return talosError(attempt, "LO_TALOS_TIMEOUT", `no answer within ${humanDuration(state.missedMs)}`);
    }
    if (call.signal?.aborted && !state.acting) return call.signal.reason;
    if (call.signal?.aborted) return talosError(attempt, "LO_TALOS_TIMEOUT", "the action timed out before Talos responded");
    return asTalosError(attempt, error);
  };

  const askOver =
    ({ connection, acting = false }: { connection?: ClientHttp2Session; acting?: boolean }): Ask =>
    (service, call, work) =>
      limited(call, async (state) => {
        state.acting = acting;
        state.connection = connection ?? (await session.open(state.signal));
        return await work(createCalls(service, over(state.connection, call)), { signal: state.signal });
      });

  return {
    machine,
    ask: askOver({}),
    async *listen(service, call, work) {
      const state = createCallState(clock, call, options.timeoutMs);
      const begun = call.firstMs === undefined ? undefined : state.limit(call.firstMs);
      try {
        state.connection = await session.open(state.signal);
        if (call.lasting === "silent") state.inTime();
        for await (const message of work(createCalls(service, over(state.connection, call)), { signal: state.signal })) {
          begun?.();
          if (call.lasting) state.inTime();
          yield message;
        }
      } catch (error) {
        throw toError(call, state, error);
      } finally {
        state.end();
      }
    },
    admit(permit, verb, about = machine) {
      admit(permit, about, verb);
      const { signal } = permit;
      return {
        signal,
        ask: askOver({ acting: true }),
        send: (service, call, work) =>
          limited({ ...call, signal }, async (state) => {
            state.acting = true;
            const connection = await session.openAlive(state.signal);
            state.connection = connection;
            await options.check(askOver({ connection, acting: true }), state.signal);
            const gate = async () => {
              try {
                await permit.gate();
              } catch (error) {
                state.closed = error;
                throw error;
              }
              state.signal.throwIfAborted();
              if (connection.destroyed) throw new Error("the connection was closed");
              state.sent = true;
            };
            return await work(createCalls(service, over(connection, call, gate)), { signal: state.signal });
          }),
      };
    },
  };
}

interface CallState {
  readonly signal: AbortSignal;
  connection: ClientHttp2Session | undefined;
  acting: boolean;
  sent: boolean;
  /** The error that the gate threw. */
  closed: unknown;
  /** The deadline that has passed. */
  missedMs: number | undefined;
  /** Adds a deadline, and returns the function that removes it. */
  limit(ms: number): () => void;
  /** Stops the deadlines. The call continues. */
  inTime(): void;
  /** Stops the deadlines and cancels what is still running of the call. */
  end(): void;
}

function createCallState(clock: Clock, call: Call, defaultMs: number): CallState {
  const stop = new AbortController();
  const timers: AbortController[] = [];
  const state: CallState = {
    signal: call.signal ? AbortSignal.any([call.signal, stop.signal]) : stop.signal,
    connection: undefined,
    acting: false,
    sent: false,
    closed: undefined,
    missedMs: undefined,
    limit(ms) {
      const timer = new AbortController();
      timers.push(timer);
      const miss = () => {
        state.missedMs ??= ms;
        stop.abort(new Error(`no answer within ${humanDuration(ms)}`));
      };
      void clock.sleep(ms, timer.signal).then(miss, () => undefined);
      return () => timer.abort("done");
    },
    inTime() {
      for (const timer of timers) timer.abort("done");
    },
    end() {
      state.inTime();
      stop.abort(new Error("over"));
    },
  };
  state.limit(call.timeoutMs ?? defaultMs);
  return state;
}

/**
 * Makes a stream transfer its request and response completely, or fail.
 *
 * A request that is cancelled while it is being sent is only reset. Node itself (`Http2Stream.close`) ends the stream first and then resets
 * it, so the machine would treat the part that it received as a complete request.
 *
 * A response that the machine has finished can be read to its end. Node marks such a stream as closed at once and refuses to read a closed
 * stream ("Premature close"), which made some of many parallel calls fail. Once the response has been read, the stream counts as closed
 * again: Node destroys only closed streams, and others stay in memory.
 */
export function wholeOrReset(stream: ClientHttp2Stream): ClientHttp2Stream {
  const close = stream.close.bind(stream);
  stream.close = (code, done) => {
    if (stream.writableEnded) return close(code, done);
    if (done) stream.once("close", done);
    stream.destroy(new Error("cancelled before everything was sent"));
  };
  const isClosed = () => Reflect.get(Object.getPrototypeOf(stream), "closed", stream) === true;
  // Never closed earlier than Node says: `destroy` would send no reset then, and spin over a write that has not left.
  Object.defineProperty(stream, "closed", { get: () => isClosed() && (stream.destroyed || stream.readableEnded) });
  // A machine may finish its response before our request has ended. Node calls that aborted, and its readers then fail in the same way.
  Object.defineProperty(stream, "aborted", { value: undefined });
  return stream;
}

/** Returns the only message of a response. Throws if there is none or if it contains an error from an apid that forwarded the call. */
export function onlyMessage<T extends { metadata?: Metadata | undefined }>(answer: { messages: readonly T[] }): T {
  const [message] = answer.messages;
  if (!message) throw new ConnectError("it holds no message", Code.Internal);
  return checkedMessage(message);
}

/** Returns the message. Throws if its metadata contains an error. */
export function checkedMessage<T extends { metadata?: Metadata | undefined }>(message: T): T {
  const { error, status } = message.metadata ?? {};
  if (error)
    throw new ConnectError(error, status?.code ?? Code.Unknown, new Headers({ "grpc-status": String(status?.code ?? Code.Unknown) }));
  return message;
}
