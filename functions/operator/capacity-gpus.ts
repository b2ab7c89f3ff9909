import type { CapacityRow, CapacityView } from "#adapters/operator/port.ts";
import type { MachineGpus } from "#events";
import { gpuModelsOf, gpuUseOf } from "../scaling/rules/gpu-use.ts";
import type { Member } from "../shared/fleet/fleet.ts";

/**
 * A machine's GPUs; `undefined` if it has none.
 *
 * @param inspected the GPUs that Talos has reported, for a cluster without labels that name their model
 */
export function gpusOfMember({ learned, machine, node, state }: Member, inspected: MachineGpus | undefined): CapacityRow["gpus"] {
  const live = node && gpuUseOf(node.template, node.free);
  // A sleeping machine has no Node, and the Node of a waking machine offers its GPUs last.
  const template = live?.total ? node?.template : (learned.template ?? node?.template);
  const total = (template && gpuUseOf(template, template.room).total) || machine.gpus;
  if (total === 0) return undefined;
  const named = template ? gpuModelsOf(template) : [];
  const models = named.length > 0 ? named : (inspected?.gpus.flatMap(({ model }) => model ?? []) ?? []);
  return { model: [...new Set(models)].toSorted().join(" + ") || undefined, total, used: state === "asleep" ? 0 : live?.used };
}

/** The totals for each GPU model, largest first. */
export function gpusByModel(
  machines: readonly CapacityRow[],
  { isClusterRead }: { readonly isClusterRead: boolean },
): CapacityView["gpus"] {
  const all = machines.flatMap(({ gpus, state }) => (gpus ? { ...gpus, asleep: state === "asleep" ? gpus.total : 0 } : []));
  return [...Map.groupBy(all, ({ model }) => model)]
    .map(([model, some]) => {
      const sumOf = (key: "total" | "used" | "asleep"): number => some.reduce((sum, one) => sum + (one[key] ?? 0), 0);
      return { model, total: sumOf("total"), used: isClusterRead ? sumOf("used") : undefined, asleep: sumOf("asleep") };
    })
    .toSorted((a, b) => b.total - a.total);
}
