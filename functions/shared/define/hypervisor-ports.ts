import { finderOf, hypervisorsIn } from "#adapters/inventory/port.ts";
import { RefusedError, shellWord } from "#events";
import type { Traits } from "../rules/traits.ts";
import type { Ports } from "./define.ts";

/**
 * The ports for work on one machine. A hypervisor is no Node and runs no Talos, so it gets the ports of a site without a cluster: nothing is
 * drained, its liveness check verifies its return, and no step waits for the Kubernetes API, which may run on its guests.
 */
export function portsFor(machine: string, ports: Ports): Ports {
  if (!finderOf(ports.inventory)(machine)?.hypervisor) return ports;
  return {
    ...ports,
    talos: { ...ports.talos, absent: true },
    storage: { ...ports.storage, hasGates: false },
    cluster: {
      ...ports.cluster,
      absent: true,
      node: async () => undefined,
      nodes: async () => [],
      pods: async () => [],
      uncordon: async () => "theirs",
      report: async () => undefined,
    },
  };
}

/** The ports for a runbook's run. Refuses a request that names a hypervisor, unless the runbook accepts one. */
export function portsForRequest(
  data: unknown,
  { acceptsHypervisor, operation }: Pick<Traits, "acceptsHypervisor" | "operation">,
  ports: Ports,
): Ports {
  const { machine, machines } = data as { readonly machine?: string; readonly machines?: readonly unknown[] };
  const host = hypervisorsIn(ports.inventory).find(({ name }) => name === machine || machines?.includes(name))?.name;
  if (host === undefined) return ports;
  if (acceptsHypervisor) return portsFor(host, ports);
  throw new RefusedError(`${host} is a hypervisor, so ${operation} does not apply to it`, {
    hint: `Lightsout only switches and drills it, on its own. If it hangs: lightsout power cycle ${shellWord(host)} --hard`,
  });
}
