import type { Inventory } from "#adapters/inventory/port.ts";
import { controlPlanesOf } from "#functions/shared/probes/etcd-picture.ts";
import { memberNameOf } from "#functions/shared/rules/etcd.ts";
import type { Config } from "../../schema/schema.ts";
import { addressesOf, openEtcd } from "../../wire/os.ts";
import { type DoctorFinding, failure, findings, ok, warning } from "./check.ts";
import type { ClusterSeen } from "./cluster.ts";

/** Checks that the quorum guard can learn the state of etcd. */
export async function checkEtcd(config: Config, inventory: Inventory, { nodes }: ClusterSeen, withinMs: number): Promise<DoctorFinding[]> {
  const names = controlPlanesOf({ inventory });
  const seenAt = (machine: string) => nodes?.find((node) => node.machine === machine)?.addresses[0];
  const etcd = await openEtcd(config, addressesOf(inventory, seenAt));
  if (!etcd) {
    if (names.length === 0 || config.talos?.talosconfig !== undefined) return [];
    const seen = "Lightsout cannot query etcd, so it asks for approval before taking a control plane down, even during a recovery";
    return [warning("health", seen, "Set talos.talosconfig. Without Talos, set etcd.ca, etcd.cert and etcd.key")];
  }
  const check = async (name: string, signal: AbortSignal): Promise<DoctorFinding> => {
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
        `the responding member ${own} matches neither the machine's name nor its address`,
        `Set the address of ${name} to the one in its etcd peer URL`,
      );
    if (alarms[0]) return failure(name, `etcd has an alarm: ${alarms[0].alarm}`, "Fix the cause, then run: etcdctl alarm disarm");
    if (leader !== undefined && errors.length === 0) return ok(name, `the member ${own} is healthy, one of ${members.length}`);
    return failure(name, `the member ${own} is not healthy: ${errors.join(", ") || "it has no leader"}`, "Check the etcd log");
  };
  return (await Promise.all(names.map((name) => findings(name, withinMs, async (signal) => [await check(name, signal)])))).flat();
}
