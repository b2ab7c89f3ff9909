/**
 * One end of the bridge between the server and a child. The child calls synchronously, so that ports and steps work as they do in one
 * process. The server never waits: its calls return promises.
 */
import { createCodec, type Handles, type SpecialValues, streamMethods, type Wire } from "./values.ts";

export type Result = { readonly value: Wire } | { readonly error: Wire };

export interface Call {
  readonly is: "call";
  readonly id: number;
  readonly key: string;
  /** Absent to read the member. */
  readonly args?: Wire;
  /** The id under which the result is settled. Absent if the caller waits for it. */
  readonly reply?: number;
}

export type Message =
  | Call
  | ({ readonly is: "settle"; readonly id: number } & Result)
  | { readonly is: "abort"; readonly id: number; readonly reason: Wire }
  /** The sender no longer has these stand-ins, or these promises and signals can no longer change. */
  | { readonly is: "release"; readonly ids: readonly number[] };

export interface BridgeOptions {
  send(message: Message): void;
  /** Only in the child: sends a call and blocks until its result has arrived. */
  readonly sendAndWait?: (call: Call) => Result;
  /** Only in the child: wraps each call of the server. */
  readonly around?: (call: () => unknown) => unknown;
  /** Only in the child: returns a function that runs callbacks for whoever is running now. */
  readonly capture?: () => Within;
  /** Only in the child: returns a function that makes calls for whoever is receiving a stand-in now, whichever code uses it later. */
  readonly captureReceiver?: () => Within;
  readonly specials: SpecialValues;
}

export interface Bridge {
  /** The object that the other side offers. */
  readonly offered: Promise<unknown>;
  offer(value: object): void;
  /** Returns the result if the sender waits for one. */
  receive(message: Message): Result | undefined;
  /** The other side is gone. Open and later calls reject with `reason`, and its signals abort. */
  close(reason: Error): void;
  /** How many objects, promises and signals are kept for the other side. */
  size(): number;
}

export type Within = <Value>(work: () => Value) => Value;

const offerId = 0;
const directly: Within = (work) => work();
const ignore = (): undefined => undefined;

export function createBridge(options: BridgeOptions): Bridge {
  const { around = directly, capture = () => directly, captureReceiver = () => directly, send, sendAndWait, specials } = options;
  const isServer = sendAndWait === undefined;
  const shared = new Map<number, { readonly value: object; readonly within: Within; iterator?: AsyncIterator<unknown> | undefined }>();
  const sharedSignals = new Map<number, WeakRef<AbortSignal>>();
  const signalIds = new WeakMap<AbortSignal, number>();
  const standIns = new WeakMap<object, { readonly id: number; readonly within: Within }>();
  const pending = new Map<number, PromiseWithResolvers<unknown> & { readonly within: Within }>();
  const mirrors = new Map<number, { readonly controller: AbortController; readonly within: Within }>();
  let closed: Error | undefined;

  // The server's ids are even, and the child's odd.
  let lastId = isServer ? 0 : -1;
  const nextId = (): number => {
    lastId += 2;
    return lastId;
  };

  const released: number[] = [];
  const collected = new FinalizationRegistry<number>((id) => {
    sharedSignals.delete(id);
    if (released.push(id) === 1) queueMicrotask(() => post({ is: "release", ids: released.splice(0) }));
  });
  const post = (message: Message): void => (closed ? undefined : send(message));

  const handles: Handles = {
    share(value) {
      const id = nextId();
      shared.set(id, { value, within: capture() });
      return id;
    },
    sharePromise: (promise) => settleWith(nextId(), promise),
    shareSignal(signal) {
      const known = signalIds.get(signal);
      if (known !== undefined) return known;
      const id = nextId();
      signalIds.set(signal, id);
      sharedSignals.set(id, new WeakRef(signal));
      collected.register(signal, id);
      signal.addEventListener("abort", () => post({ is: "abort", id, reason: encode(signal.reason) }), { once: true });
      return id;
    },
    // A signal that was collected can no longer abort.
    original: (id) => shared.get(id)?.value ?? sharedSignals.get(id)?.deref() ?? new AbortController().signal,
    adopt(id, standIn) {
      standIns.set(standIn, { id, within: captureReceiver() });
      collected.register(standIn, id);
      return standIn;
    },
    adoptPromise(id) {
      const waiting = Promise.withResolvers<unknown>();
      // A port may ignore what its listener returns, and nothing of the child may end the server.
      if (isServer) waiting.promise.catch(ignore);
      if (closed) waiting.reject(closed);
      else pending.set(id, { ...waiting, within: captureReceiver() });
      return waiting.promise;
    },
    adoptSignal(id) {
      const mirror = mirrors.get(id) ?? { controller: new AbortController(), within: capture() };
      mirrors.set(id, mirror);
      standIns.set(mirror.controller.signal, { id, within: directly });
      return mirror.controller.signal;
    },
    idOf: (value) => standIns.get(value)?.id,
    call(standIn, key, args) {
      const { id, within } = standIns.get(standIn) ?? { id: offerId, within: directly };
      const call = (): Call => ({ is: "call", id, key, ...(args && { args: encode(args) }) });
      if (sendAndWait) return within(() => around(() => unwrap(sendAndWait(call()))));
      const reply = nextId();
      post({ ...call(), reply });
      return handles.adoptPromise(reply);
    },
  };
  const { decode, encode } = createCodec(handles, specials, isServer);

  function unwrap(result: Result): unknown {
    if ("error" in result) throw decode(result.error);
    return decode(result.value);
  }

  function resultOf(work: () => unknown): Result {
    try {
      return { value: encode(work()) };
    } catch (error) {
      return failureOf(error);
    }
  }

  /** What was thrown may be unable to cross too. The caller must still get an answer. */
  function failureOf(error: unknown): Result {
    try {
      return { error: encode(error) };
    } catch (problem) {
      return { error: encode(error instanceof Error ? new Error(error.message) : problem) };
    }
  }

  /** Sends the promise's result under `id`, or a release if the promise is collected without one. */
  function settleWith(id: number, promise: Promise<unknown>): number {
    const token = {};
    const settle = (result: Result): void => {
      collected.unregister(token);
      post({ is: "settle", id, ...result });
    };
    collected.register(promise, id, token);
    promise.then(
      (value) => settle(resultOf(() => value)),
      (error) => settle(failureOf(error)),
    );
    return id;
  }

  function invoke({ args: wire, id, key }: Call): unknown {
    const target = shared.get(id);
    if (!target) throw new TypeError(`${key || "a function"} was called on an object that the bridge does not have`);
    const { value, within } = target;
    return within(() => {
      const args = decode(wire) as unknown[] | undefined;
      if (!args) return Reflect.get(value, key);
      if (key !== streamMethods.next && key !== streamMethods.return)
        return Reflect.apply(key === "" ? value : Reflect.get(value, key), value, args);
      target.iterator ??= (value as AsyncIterable<unknown>)[Symbol.asyncIterator]();
      return key === streamMethods.next ? target.iterator.next() : (target.iterator.return?.() ?? { done: true });
    });
  }

  function settle(id: number, result: Result): void {
    const waiting = pending.get(id);
    pending.delete(id);
    waiting?.within(() => ("error" in result ? waiting.reject(decode(result.error)) : waiting.resolve(decode(result.value))));
  }

  return {
    offered: handles.adoptPromise(offerId),
    offer: (value) => post({ is: "settle", id: offerId, value: encode(value) }),
    receive(message) {
      if (closed) return undefined;
      if (message.is === "call") {
        if (message.reply === undefined) return resultOf(() => invoke(message));
        settleWith(message.reply, new Promise((resolve) => resolve(invoke(message))));
      } else if (message.is === "settle") settle(message.id, message);
      else if (message.is === "abort") {
        const mirror = mirrors.get(message.id);
        mirrors.delete(message.id);
        mirror?.within(() => mirror.controller.abort(decode(message.reason)));
      } else for (const id of message.ids) for (const table of [shared, pending, mirrors]) table.delete(id);
      return undefined;
    },
    close(reason) {
      closed ??= reason;
      for (const { reject } of pending.values()) reject(reason);
      for (const { controller } of mirrors.values()) controller.abort(reason);
      for (const table of [shared, sharedSignals, pending, mirrors]) table.clear();
    },
    size: () => shared.size + sharedSignals.size + pending.size + mirrors.size,
  };
}
