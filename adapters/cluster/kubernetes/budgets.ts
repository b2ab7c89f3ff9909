import { ignoreDeviceFailure, listed, plural } from "#events";
import { type BudgetRefusal, podName } from "../port.ts";
import type { Refusal } from "./failures.ts";
import { field, textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { readObjects } from "./objects.ts";
import type { PodRead } from "./pods.ts";

/** A budget that has refused an eviction. The API does not name the budgets of a pod that has several. */
export type Refusing = { readonly name: string | undefined };

/** The budget behind a refused eviction, if there is one. The API has its name only in the texts of pkg/registry/core/pod/storage/eviction.go. */
export function budgetIn({ causes, message }: Refusal): Refusing | undefined {
  const said = [message, ...causes].join(" ");
  if (!/disruption ?budget/i.test(said)) return undefined;
  const [, named, quoted] = /The disruption budget (\S+)|poddisruptionbudgets?\.policy "([^"]+)"/.exec(said) ?? [];
  return { name: named ?? quoted };
}

/** Says for a person what a budget protects. */
export async function describeBudget(
  access: NodeAccess,
  machine: string,
  { pod, name }: Refusing & { readonly pod: PodRead },
  signal?: AbortSignal,
): Promise<BudgetRefusal> {
  const protects = pod.owner?.startsWith("InstanceManager/")
    ? await ofLonghorn(access, machine, signal)
    : (ofCeph(name ?? pod.name) ?? `the availability of ${pod.owner ?? pod.name}`);
  return { pod: podName(pod), ...(name !== undefined && { budget: `${pod.namespace}/${name}` }), protects };
}

/** By the names that Rook gives its budgets (pkg/operator/ceph/disruption/clusterdisruption). */
function ofCeph(budget: string): string | undefined {
  const [, type, domain] = /^rook-ceph-osd-(host|chassis|rack|row|pdu|pod|room|datacenter|zone|region)-(.+)$/.exec(budget) ?? [];
  if (domain) return `the Ceph failure domain ${type} ${domain}, which may hold the last copies while another one is down or recovers`;
  if (budget.startsWith("rook-ceph-osd")) return "Ceph's data, which may lose only one failure domain at a time: another OSD is down";
  return budget.startsWith("rook-ceph-mon") ? "the quorum of Ceph's monitors, without which all Ceph volumes stop" : undefined;
}

/** Longhorn keeps the budget of a cordoned Node for a last healthy replica and for attached volumes (`canDeleteInstanceManagerPDB`). */
async function ofLonghorn(access: NodeAccess, machine: string, signal?: AbortSignal): Promise<string> {
  const last = await readLastReplicas(access, machine, signal);
  if (last.length === 0) return "the last healthy replica of a Longhorn volume, or a volume that is still attached to this machine";
  return `the last healthy replica of the Longhorn ${plural(last.length, "volume")} ${listed(last.toSorted())}`;
}

/** The Longhorn volumes whose last healthy replica is on the machine. Empty if they cannot be read, because the budget still protects them. */
export async function readLastReplicas({ client, nodeOf }: NodeAccess, machine: string, signal?: AbortSignal): Promise<string[]> {
  const replicas = await readObjects(client, "/apis/longhorn.io/v1beta2/replicas", signal).catch(ignoreDeviceFailure);
  const healthy = (replicas ?? []).filter((one) => textAt(one, "spec", "healthyAt") !== "" && textAt(one, "spec", "failedAt") === "");
  return [...Map.groupBy(healthy, (one) => textAt(one, "spec", "volumeName"))]
    .filter(([, copies]) => copies.every((one) => field(one, "spec", "nodeID") === nodeOf(machine)))
    .map(([volume]) => volume);
}
