// Every HTTP client gets its connections here. By itself, undici ignores an abort while a request waits for its connection, and queues
// further requests behind a connection that might speak HTTP/2. A silent server would then hold each call long past its deadline.
import { Socket } from "node:net";
import { Agent, buildConnector, Client, type Dispatcher, EnvHttpProxyAgent, Pool, ProxyAgent } from "undici";

/** One connection, whose opening ends as soon as the request that waits for it is aborted. */
class AbortableClient extends Client {
  readonly #request: { signal: AbortSignal | undefined };
  readonly #fallback: AbortSignal | undefined;

  constructor(origin: string | URL, options: Client.Options, fallback?: AbortSignal) {
    const request: { signal: AbortSignal | undefined } = { signal: undefined };
    const connect = typeof options.connect === "function" ? options.connect : buildConnector({ allowH2: false, ...options.connect });
    super(origin, { ...options, connect: (target, done) => connectUnlessAborted(connect, target, request.signal, done) });
    this.#request = request;
    this.#fallback = fallback;
  }

  override dispatch(options: Dispatcher.DispatchOptions & { signal?: unknown }, handler: Dispatcher.DispatchHandler): boolean {
    this.#request.signal = options.signal instanceof AbortSignal ? options.signal : this.#fallback;
    return super.dispatch(options, handler);
  }
}

/** Connects, or fails as soon as the signal aborts. After a failed connection, undici removes the waiting request from its queue. */
export function connectUnlessAborted(
  connect: buildConnector.connector,
  target: buildConnector.Options,
  signal: AbortSignal | undefined,
  done: buildConnector.Callback,
): void {
  if (!signal) {
    connect(target, done);
    return;
  }
  if (signal.aborted) {
    queueMicrotask(() => done(signal.reason, null));
    return;
  }
  let isAbandoned = false;
  const abandon = (): void => {
    isAbandoned = true;
    // With an error, so that the connector stops its own timer.
    if (opening instanceof Socket) opening.destroy(new Error("the request was aborted"));
    done(signal.reason, null);
  };
  // A proxy's connector gives this signal to its CONNECT request.
  const abortable = { ...target, signal };
  // undici's connectors return their socket, although their type does not say so.
  const opening: unknown = connect(abortable, (...result) => {
    signal.removeEventListener("abort", abandon);
    if (isAbandoned) result[1]?.destroy();
    else done(...result);
  });
  signal.addEventListener("abort", abandon, { once: true });
}

/** Without HTTP/2 and without a limit on connections, a pool gives each request a connection to itself, and queues nothing. */
function createPool(origin: string | URL, options: Pool.Options, signal?: AbortSignal): Pool {
  return new Pool(origin, { ...options, allowH2: false, factory: (at, ofClient) => new AbortableClient(at, ofClient, signal) });
}

/**
 * Creates a dispatcher whose requests end when their signal aborts. An aborted request is never sent later, and delays no other.
 *
 * @param signal ends the connection attempts of `fetch` and `WebSocket`, which do not show their own signal to a dispatcher
 */
export function createAgent(options: Agent.Options = {}, signal?: AbortSignal): Agent {
  return new Agent({ ...options, allowH2: false, factory: (origin, ofPool) => createPool(origin, ofPool, signal) });
}

/** Like `createAgent`, for `fetch` to a server outside the site. As Node's own `fetch` does, it uses `HTTPS_PROXY` if Node was told to. */
export function createInternetAgent(signal: AbortSignal): Dispatcher {
  const { NODE_OPTIONS = "", NODE_USE_ENV_PROXY } = process.env;
  const usesProxy = NODE_USE_ENV_PROXY === "1" || [...process.execArgv, ...NODE_OPTIONS.split(" ")].includes("--use-env-proxy");
  if (!usesProxy) return createAgent({}, signal);
  const factory = (origin: string | URL, options: Pool.Options): Pool => createPool(origin, options, signal);
  return new EnvHttpProxyAgent({ allowH2: false, factory, clientFactory: factory });
}

/** Like `createAgent`, through an HTTP proxy. */
export function createProxyAgent(options: ProxyAgent.Options): ProxyAgent {
  return new ProxyAgent({ ...options, allowH2: false, factory: createPool, clientFactory: createPool });
}

/** Like `createAgent`, with only one connection. The caller must send one request at a time. */
export function createSingleClient(origin: string, options: Client.Options): Client {
  return new AbortableClient(origin, options);
}
