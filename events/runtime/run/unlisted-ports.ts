// Explains the failure of a function that uses a port without listing it. The port stays `undefined`, because code may test for it.
import { TerminalError } from "../../util/errors.ts";
import { portsOf, type RunContext } from "../context.ts";

type Caller = Pick<RunContext, "runtime" | "spec">;

/** The unlisted ports that each run has tried to read, the latest first. */
const missed = new WeakMap<Caller, readonly string[]>();

/** Calls `onMissing` when code reads a member that the object lacks. The proxy is the object's prototype, so it sees only those reads. */
export function watchMissing<Ports extends object>(ports: Ports, onMissing: (name: string) => void): Ports {
  const get = (target: object, name: string | symbol): unknown => {
    if (typeof name === "string") onMissing(name);
    return Reflect.get(target, name);
  };
  return Object.setPrototypeOf(ports, new Proxy({}, { get }));
}

/** The ports that a handler gets. */
export const watchedPorts = (caller: Caller): Readonly<Record<string, unknown>> =>
  watchMissing(portsOf(caller.runtime, caller.spec), (name) => {
    if (Object.hasOwn(caller.runtime.ports, name)) missed.set(caller, [...new Set([name, ...(missed.get(caller) ?? [])])]);
  });

/**
 * Returns a clearer error if `error` came from reading a member of an unlisted port. The new error is terminal, because no retry can fix
 * that.
 */
export function explainPortError(caller: Caller, error: unknown): TerminalError | undefined {
  if (!(error instanceof TypeError)) return undefined;
  // The engine names the member only in its message.
  const [, read, destructured] = /of undefined \(reading '(\w+)'\)|destructure property '(\w+)' .* undefined/.exec(error.message) ?? [];
  const member = read ?? destructured;
  const port = member && missed.get(caller)?.find((name) => member in Object(caller.runtime.ports[name]));
  if (!port) return undefined;
  return Object.assign(new TerminalError(`ports.${port} is not available`, { hint: `Add "${port}" to uses` }), { stack: error.stack });
}
