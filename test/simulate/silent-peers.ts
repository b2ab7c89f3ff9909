import { type Clock, DeviceError } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";

/** How long a caller waits for a peer that drops its packets, by the error that the fake throws at once. */
const timeoutsMs: Readonly<Record<string, number>> = {
  LO_CLUSTER_UNREACHABLE: 10_000,
  LO_TALOS_UNREACHABLE: 5000,
  LO_BMC_TIMEOUT: 10_000,
  LO_BMC_UNREACHABLE: 10_000,
};
const probeTimeoutMs = 3000;

/** The signal of a call: an argument, or part of a permit or of its options. */
export function signalIn(args: readonly unknown[]): AbortSignal | undefined {
  const candidates = args.map((arg) => (typeof arg === "object" && arg !== null && "signal" in arg ? arg.signal : arg));
  return candidates.find((candidate) => candidate instanceof AbortSignal);
}

/** The same ports, but a call to a silent API, Talos, BMC or outlet fails only after its timeout, or when its caller aborts it. */
export function withSilentPeers(ports: Ports, clock: Clock): Ports {
  const wait = (ms: number, args: readonly unknown[]) => clock.sleep(ms, signalIn(args)).catch(() => undefined);
  const failLate = async (error: unknown, args: readonly unknown[]): Promise<never> => {
    const timeoutMs = error instanceof DeviceError ? timeoutsMs[error.code] : undefined;
    if (timeoutMs !== undefined) await wait(timeoutMs, args);
    throw error;
  };
  const known = new WeakMap<object, object>();
  const delayed = <Port extends object>(port: Port): Port => {
    const wrapped = known.get(port) ?? Object.fromEntries(Object.entries(port).map(([name, member]) => [name, delayedMember(member)]));
    known.set(port, wrapped);
    return wrapped as Port;
  };
  const delayedMember = (member: unknown): unknown => {
    if (typeof member !== "function") return typeof member === "object" && member !== null ? delayed(member) : member;
    return (...args: readonly unknown[]): unknown => {
      const result: unknown = member(...args);
      return result instanceof Promise ? result.catch((error: unknown) => failLate(error, args)) : result;
    };
  };
  const { cluster, mains, os, power, talos } = ports;
  return {
    ...ports,
    cluster: delayed(cluster),
    power: { ...power, of: (machine) => delayed(power.of(machine)) },
    talos: { ...talos, of: (...given) => delayed(talos.of(...given)) },
    mains: { ...mains, outlets: (machine) => mains.outlets(machine).map(delayed) },
    os: {
      ...os,
      async signsOfLife(...given) {
        if ((await os.signsOfLife(...given)).some(({ answered, refused }) => !answered && !refused)) await wait(probeTimeoutMs, given);
        // A machine that answers before the timeout is noticed.
        return await os.signsOfLife(...given);
      },
    },
  };
}
