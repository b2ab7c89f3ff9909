import { isPlain } from "../util/json.ts";

type Call = <Result>(label: string, work: () => Promise<Result>) => Promise<Result>;
export type Listener = (...args: unknown[]) => unknown;
type Fields = Readonly<Record<string, unknown>>;

/**
 * Wraps ports so that their asynchronous calls pass through `call`. Parts of a port, and what it returns synchronously, are wrapped too.
 * Each port has only one wrapper, so that comparisons by identity still work.
 */
export function createPortWrapper(call: Call, whileLive: (listener: Listener) => Listener): (name: string, port: unknown) => unknown {
  const proxies = new WeakMap<object, unknown>();
  const copies = new WeakMap<object, { readonly values: readonly unknown[]; readonly copy: Fields }>();

  const wrapMethod = (label: string, method: Listener, target: object): Listener => {
    const waits = method.constructor.name === "AsyncFunction";
    return (...given) => {
      const args = given.some(isFunction) ? given.map((one) => (isFunction(one) ? whileLive(one) : one)) : given;
      if (waits) return call(label, () => method.apply(target, args) as Promise<unknown>);
      const answer = method.apply(target, args);
      if (!(answer instanceof Promise)) return wrapAnswer(label, answer);
      // The promise may reject before anything awaits it.
      answer.catch(() => undefined);
      return call(label, () => answer);
    };
  };

  /** A proxy, because a test may replace a method of a port at any time. */
  const wrap = (name: string, port: unknown): unknown => {
    if (typeof port !== "object" || port === null) return port;
    const before = proxies.get(port);
    if (before !== undefined) return before;
    /** The methods of the port as last read, each with its wrapper. */
    const methods = new Map<PropertyKey, { readonly real: unknown; readonly ours: unknown }>();
    const proxy = new Proxy(port, {
      get(target, property, receiver) {
        const value: unknown = Reflect.get(target, property, receiver);
        if (!isFunction(value)) return isPart(value) ? wrap(`${name}.${String(property)}`, value) : value;
        const last = methods.get(property);
        if (last?.real === value) return last.ours;
        const ours = wrapMethod(`${name}.${String(property)}`, value, target);
        methods.set(property, { real: value, ours });
        return ours;
      },
    });
    proxies.set(port, proxy);
    return proxy;
  };

  /** The port of one machine is fetched and spread for every request, which is slow on a proxy. Its copy is renewed if it has changed. */
  const wrapAnswer = (name: string, answer: unknown): unknown => {
    if (!isPlain(answer)) return wrap(name, answer);
    const values = Object.values(answer);
    const before = copies.get(answer);
    if (before?.values.length === values.length && values.every((value, at) => value === before.values[at])) return before.copy;
    if (!values.some((value) => isFunction(value) || isPart(value))) return answer;
    const fields = Object.entries(answer).map(([key, value]) => {
      const label = `${name}.${key}`;
      if (isFunction(value)) return [key, wrapMethod(label, value, answer)];
      return [key, isPart(value) ? wrap(label, value) : value];
    });
    // The spread makes an object that is quick to spread again.
    const copy: Fields = { ...Object.fromEntries(fields) };
    copies.set(answer, { values, copy });
    return copy;
  };
  return wrap;
}

const isFunction = (value: unknown): value is Listener => typeof value === "function";

/** Whether the value is part of a port, such as `talos.of(…).etcd`, and not data. */
const isPart = (value: unknown): boolean => typeof value === "object" && value !== null && Object.values(value).some(isFunction);
