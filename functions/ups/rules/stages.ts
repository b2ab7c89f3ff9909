import type { Machine } from "#adapters/inventory/port.ts";

/** Machines that are switched on together, and whether etcd must serve before the next stage. */
export interface Stage {
  readonly name: string;
  readonly machines: readonly string[];
  readonly etcd: boolean;
}

/**
 * The order in which a site comes back: hypervisors, the listed pools in order, the other control planes, the other workers. After the
 * stage with the last control planes, etcd must serve before the next stage starts.
 */
export function stagesOf(all: readonly Pick<Machine, "hypervisor" | "name" | "pool" | "role">[], pools: readonly string[]): Stage[] {
  const machines = all.filter(({ hypervisor }) => !hypervisor);
  const others = machines.filter(({ pool }) => !pools.includes(pool));
  const groups = [
    { name: "hypervisors", group: all.filter(({ hypervisor }) => hypervisor) },
    ...pools.map((pool) => ({ name: `pool ${pool}`, group: machines.filter((machine) => machine.pool === pool) })),
    { name: "control planes", group: others.filter(({ role }) => role === "control-plane") },
    { name: "workers", group: others.filter(({ role }) => role === "worker") },
  ].filter(({ group }) => group.length > 0);
  const last = groups.findLastIndex(({ group }) => group.some(({ role }) => role === "control-plane"));
  return groups.map(({ group, name }, index) => ({ name, machines: group.map((machine) => machine.name), etcd: index === last }));
}
