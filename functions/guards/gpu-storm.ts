import { builtinTypeOf, type Clock, cached, isGpuRepair, minuteMs } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { sizesOfSuspects } from "../shared/probes/workload-sizes.ts";
import { isAutomatic } from "../shared/rules/acts.ts";
import { gpuStormText, inGpuSeries, inGpuStorms, sharedWorkloads, type Trouble, troublesNow } from "../shared/rules/gpus/gpu-storms.ts";
import { allow, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";

/**
 * When many machines have GPU faults at once, the likely cause is a driver, a workload or the room, so no repair starts and no GPU is taken
 * out of service. Faults and NVSentinel requests are counted per fleet, switch, PDU, driver and workload. Faults with the same driver and
 * cause still count after their repair. Requested repairs, and those that have already drained their machine, continue. A workload
 * counts only if at least a quarter of its machines are affected.
 */
export function gpuStormGuard(ports: Pick<Ports, "inventory" | "gpus" | "gpuRepairs" | "cluster" | "policy">, clock: Clock): BuiltinGuard {
  const { cluster, gpuRepairs, gpus, inventory, policy } = ports;
  const requests = async (): Promise<Trouble[]> => {
    const { rebootLabel: label } = policy;
    const labelled = label === undefined ? [] : (cluster.seen()?.nodes ?? []).filter(({ labels }) => labels[label] !== undefined);
    const found = labelled.map(async ({ bootID, machine = "" }) => {
      const request = await gpuRepairs.request(machine);
      const openedAt = request?.at ?? clock.now();
      return request && request.bootId !== bootID ? [] : [{ id: machine, machine, openedAt, cause: "an NVSentinel request" }];
    });
    return (await Promise.all(found)).flat();
  };
  let known: { readonly workloads: string; readonly read: () => Promise<ReadonlyMap<string, number>> } | undefined;
  /** The sizes are kept for a minute, because counting lists all pods of a namespace, and every waiting run asks again and again. */
  const sizesOf = (workloads: readonly string[]): Promise<ReadonlyMap<string, number>> => {
    if (known?.workloads !== workloads.join())
      known = { workloads: workloads.join(), read: cached(clock, () => sizesOfSuspects(workloads, cluster), minuteMs) };
    return known.read();
  };
  const stormNow = cached(clock, async () => {
    const fleet = { machines: inventory.machines().filter((machine) => machine.gpus > 0), records: await gpus.all() };
    const open = [...troublesNow(fleet.records), ...(await requests())];
    const since = open.reduce((first, { openedAt }) => Math.min(first, openedAt), clock.now());
    const sizes = await sizesOf(sharedWorkloads(open, policy.storm));
    const stormy = [...inGpuStorms(open, fleet, policy.storm, sizes), ...inGpuSeries(fleet, policy.storm, since)];
    const ids = new Set(stormy.map(({ id }) => id));
    return { machines: new Set(open.flatMap(({ id, machine }) => (ids.has(id) ? machine : []))), text: gpuStormText(stormy, fleet) };
  });
  return {
    name: "gpu-storm",
    async check(intent) {
      const { event, machine, verb } = intent;
      if (!isAutomatic(intent) || !isGpuRepair(builtinTypeOf(event)) || !["settle-node", "cordon"].includes(verb))
        return allow("this action does not start a GPU repair");
      const { machines, text } = await stormNow();
      if (!machines.has(machine)) return allow("few other machines have GPU faults");
      return wait(`${text}. Check for a shared cause. To repair machines anyway: lightsout gpus repair <machines>`);
    },
  };
}
