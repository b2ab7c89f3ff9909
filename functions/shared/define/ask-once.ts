import type { Talos, TalosPresence } from "#adapters/os/port.ts";
import { DeviceError } from "#events";
import type { Ports } from "./define.ts";

// Each call to a machine that is off takes seconds to fail, and a plan must answer within one request. So a plan remembers such failures.

/** A proxy of `base` with some members replaced. A spread would lose getters, and would read every port. */
const overriding = <Base extends object>(base: Base, members: { readonly [Key in keyof Base]?: () => Base[Key] }): Base =>
  new Proxy(base, { get: (target, key) => (Object.hasOwn(members, key) ? members[key as keyof Base]?.() : Reflect.get(target, key)) });

/** The ports of one plan. They do not wait again for a Talos or a Kubernetes API that was unreachable. */
export function askingOnce<Given extends Partial<Pick<Ports, "talos" | "cluster">>>(given: Given): Given {
  const ports = given as Pick<Ports, "talos" | "cluster">;
  const byMachine = new Map<string, Talos>();
  const of = (machine: string, at?: string): Talos => {
    if (at !== undefined) return ports.talos.of(machine, at);
    const talos = byMachine.get(machine) ?? talosOnce(ports.talos.of(machine));
    byMachine.set(machine, talos);
    return talos;
  };
  const ask = createAsker("LO_CLUSTER_UNREACHABLE").ask;
  const node: Ports["cluster"]["node"] = (...args) => ask(() => ports.cluster.node(...args));
  const version: Ports["cluster"]["version"] = (signal) => ask(() => ports.cluster.version(signal));
  return overriding(ports, {
    talos: () => ports.talos && overriding(ports.talos, { of: () => of }),
    cluster: () => ports.cluster && overriding(ports.cluster, { node: () => node, version: () => version }),
  }) as Given;
}

/** After a call has failed with this code, `ask` throws the same error again without making further calls. */
function createAsker(code: string): { failure?: DeviceError; ask<Answer>(read: () => Promise<Answer>): Promise<Answer> } {
  const asker: ReturnType<typeof createAsker> = {
    async ask(read) {
      if (asker.failure) throw asker.failure;
      try {
        return await read();
      } catch (error) {
        if (error instanceof DeviceError && error.code === code) asker.failure = error;
        throw error;
      }
    },
  };
  return asker;
}

/** The calls with which steps begin to read a machine. */
const firstCalls = ["version", "status", "system", "bootId", "configuration"] as const;

function talosOnce(talos: Talos): Talos {
  const asker = createAsker("LO_TALOS_UNREACHABLE");
  let cachedPresence: Promise<TalosPresence> | undefined;
  const presence = async (signal?: AbortSignal): Promise<TalosPresence> => {
    cachedPresence ??= talos.presence(signal);
    const found = await cachedPresence.catch((error: unknown) => {
      cachedPresence = undefined;
      throw error;
    });
    const about = { target: talos.machine, operation: "connect", effect: "none" } as const;
    if (found.is === "silent") asker.failure ??= new DeviceError("LO_TALOS_UNREACHABLE", about, found.seen);
    return found;
  };
  const calls = firstCalls.map((name) => [name, () => (signal?: AbortSignal) => asker.ask<unknown>(() => talos[name](signal))]);
  return overriding(talos, { ...Object.fromEntries(calls), presence: () => presence });
}
