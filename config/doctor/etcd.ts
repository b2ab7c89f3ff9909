import type { Inventory } from "#adapters/inventory/port.ts";
import { controlPlanesOf } from "#functions/probes/etcd-picture.ts";
import { memberNameOf } from "#functions/rules/etcd.ts";
import type { Config } from "../schema/schema.ts";
import { addressesOf, openEtcd } from "../wire/os.ts";
import { type Finding, failure, findings, ok, warning } from "./check.ts";
import type { ClusterSeen } from "./cluster.ts";

/** Checks that the quorum guard can learn the state of etcd. */
export async function checkEtcd(config: Config, inventory: Inventory, { nodes }: ClusterSeen, withinMs: number): Promise<Finding[]> {
  const names = controlPlanesOf({ inventory });
  const seenAt = (machine: string) => nodes?.find((node) => node.machine === machine)?.addresses[0];
  const etcd = await openEtcd(config, addressesOf(inventory, seenAt));
  if (!etcd) {
    if (names.length === 0 || config.talos?.talosconfig !== undefined) return [];
    const seen = "Lightsout cannot ask etcd, so it asks a person before it takes a control plane down, also in a recovery";
    return [warning("health", seen, "Write talos.talosconfig; or, without Talos, etcd with ca, cert and key")];
  }
  const check = async (name: string, signal: AbortSignal): Promise<Finding> => {
    const there = etcd.of(name);
    const [members, alarms, { errors, leader, member }] = await Promise.all([
      there.members(signal),
      there.alarms(signal),
      there.status(signal),
    ]);
    const own = members.find(({ id }) => id === member)?.name ?? member;
    if (own !== memberNameOf(inventory.machine(name), members))
      return failure(
        name,
        `the member ${own} answers, which has neither its name nor its address`,
        `Write the address of its peer URL for ${name}`,
      );
    if (alarms[0]) return failure(name, `etcd has an alarm: ${alarms[0].alarm}`, "Remove its cause, then: etcdctl alarm disarm");
    if (leader !== undefined && errors.length === 0) return ok(name, `the member ${own} is healthy, one of ${members.length}`);
    return failure(name, `the member ${own} is not healthy: ${errors.join(", ") || "it knows no leader"}`, "See the log of etcd");
  };
  return (await Promise.all(names.map((name) => findings(name, withinMs, async (signal) => [await check(name, signal)])))).flat();
}
