import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { isObject } from "#events";
import { debug, debugChannel, errorCodes, traced } from "#events/util/debug.ts";

/** The methods with which ports hand out the devices of one machine. */
const selectors: readonly unknown[] = ["of", "outlets"];

/** At level `debug`, logs every asynchronous call of a port, whatever its driver. Arguments are not logged. */
export function tracePort<Port extends object>(name: string, port: Port): Port {
  if (!debugChannel.hasSubscribers) return port;
  return new Proxy(port, {
    get(target, key): unknown {
      const member: unknown = Reflect.get(target, key);
      if (typeof member !== "function") return member;
      return (...args: unknown[]): unknown => {
        const result = member.apply(target, args);
        if (result instanceof Promise) return traced(`${name}.${String(key)}`, result, summarize);
        if (!selectors.includes(key)) return result;
        const traceDevice = (device: object): object => tracePort(`${args[0]} ${name}`, device);
        return Array.isArray(result) ? result.map(traceDevice) : traceDevice(result);
      };
    },
  });
}

/** Of all results only a power state is logged: others can be configurations or credentials. */
const summarize = (result: unknown): string => ["on", "off", "unknown"].find((state) => isObject(result) && result.state === state) ?? "ok";

interface HttpMessage {
  readonly request: { readonly method: string; readonly origin: string; readonly path: string };
  readonly response?: { readonly statusCode: number };
  readonly error?: Error;
}

/** Logs every Redfish request until the result is called. The URLs of other services can be secrets. */
export function traceRedfish(): () => void {
  const channels = ["undici:request:headers", "undici:request:error"];
  const onMessage = (message: unknown): void => {
    const { error, request, response } = message as HttpMessage;
    if (!request.path.startsWith("/redfish/")) return;
    // A BMC may use a session's token as its id.
    const path = request.path.replace(/\?.*/, "").replace(/(\/Sessions\/).+/i, "$1(hidden)");
    debug(() => `redfish ${request.method} ${request.origin}${path}: ${response?.statusCode ?? `failed (${errorCodes(error)})`}`);
  };
  for (const name of channels) subscribe(name, onMessage);
  return () => {
    for (const name of channels) unsubscribe(name, onMessage);
  };
}
