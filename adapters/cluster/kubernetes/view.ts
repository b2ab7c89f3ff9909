import { excerpt } from "#events";
import { countsGpus, type NodeCondition, type NodeView, workAnnotations } from "../port.ts";
import { conditionReports, isGpuCondition } from "./gpu-reports.ts";
import { entries, field, items, strings, text } from "./json.ts";
import { quantity } from "./requests.ts";

/** Annotation with the `<site>/<run>` that cordoned the Node. */
export const CORDONED_BY = "lightsout.dev/cordoned-by";
/** Annotation set by a person: Lightsout must leave this machine alone. The value is the reason. */
const HOLD = "lightsout.dev/hold";
/** Annotation set by a person: when the hold ends. It counts as a hold even without `HOLD`, because its author meant one. */
const HOLD_UNTIL = "lightsout.dev/hold-until";
/** The taint that makes Kubernetes force-detach a Node's volumes; GA since Kubernetes 1.28. */
export const OUT_OF_SERVICE = "node.kubernetes.io/out-of-service";
/** The name of our writes in `managedFields`. */
export const FIELD_MANAGER = "lightsout";

/** Converts a Node and its lease from the API into a view. `undefined` for an object without a name. Never throws. */
export function nodeView(node: unknown, lease: unknown, machineOf: (node: string) => string | undefined): NodeView | undefined {
  const name = text(field(node, "metadata", "name"));
  if (name === undefined || name === "") return undefined;
  const machine = machineOf(name);
  const annotations = strings(field(node, "metadata", "annotations"));
  const labels = strings(field(node, "metadata", "labels"));
  const info = (key: string) => text(field(node, "status", "nodeInfo", key)) ?? "";
  const condition = readyOf(node);
  const readyReason = text(field(condition, "reason"));
  const readySince = text(field(condition, "lastTransitionTime"));
  const readyMessage = readiness(condition) === "false" ? text(field(condition, "message")) : undefined;
  const conditions = items(field(node, "status", "conditions"))
    .flatMap(trueCondition)
    .slice(0, maxConditions);
  const taints = items(field(node, "spec", "taints")).flatMap(taintText);
  const createdAt = text(field(node, "metadata", "creationTimestamp"));
  const cordonedBy = cordonOwner(node);
  const workMarks = Object.values(workAnnotations).filter((key) => Object.hasOwn(annotations, key));
  const memory = quantity(field(node, "status", "capacity", "memory"));
  const cores = quantity(field(node, "status", "capacity", "cpu"));
  const resources = extendedResources(field(node, "status", "allocatable"));
  const gpuReports = conditionReports(node);
  return {
    name,
    ...(machine === undefined ? {} : { machine }),
    uid: text(field(node, "metadata", "uid")) ?? "",
    ...(createdAt && { createdAt }),
    systemUUID: info("systemUUID").toLowerCase(),
    bootID: info("bootID"),
    ...(info("machineID") && { machineID: info("machineID") }),
    osImage: info("osImage"),
    kubeletVersion: info("kubeletVersion"),
    ready: readiness(condition),
    ...(readyReason === undefined ? {} : { readyReason }),
    ...(readyMessage && { readyMessage: excerpt(readyMessage, maxMessage) }),
    ...(conditions.length > 0 && { conditions }),
    ...(readySince === undefined ? {} : { readySince }),
    controlPlane: Object.hasOwn(labels, "node-role.kubernetes.io/control-plane"),
    unschedulable: isUnschedulable(node),
    ...(cordonedBy === undefined ? {} : { cordonedBy }),
    outOfService: items(field(node, "spec", "taints")).some((taint) => field(taint, "key") === OUT_OF_SERVICE),
    ...holdOf(annotations),
    ...(workMarks.length > 0 && { workMarks }),
    taints,
    labels,
    gpus: { allocatable: gpus(field(node, "status", "allocatable")), capacity: gpus(field(node, "status", "capacity")) },
    ...(memory !== undefined && { memory }),
    ...(cores !== undefined && { cores }),
    ...(resources.length > 0 && { resources: Object.fromEntries(resources) }),
    ...(gpuReports.length > 0 && { gpuReports }),
    ...leaseView(lease),
    addresses: items(field(node, "status", "addresses")).flatMap((one) => text(field(one, "address")) ?? []),
  };
}

/** What a view shows of the Node's lease. */
export function leaseView(lease: unknown): Pick<NodeView, "leaseRenewed" | "leaseSeconds"> {
  const leaseRenewed = text(field(lease, "spec", "renewTime"));
  const leaseSeconds = field(lease, "spec", "leaseDurationSeconds");
  const view: { leaseRenewed?: string; leaseSeconds?: number } = {};
  if (leaseRenewed !== undefined) view.leaseRenewed = leaseRenewed;
  if (typeof leaseSeconds === "number" && Number.isFinite(leaseSeconds)) view.leaseSeconds = leaseSeconds;
  return view;
}

function holdOf(annotations: Readonly<Record<string, string>>): Pick<NodeView, "hold"> {
  const [reason, until] = [HOLD, HOLD_UNTIL].map((key) => (Object.hasOwn(annotations, key) ? annotations[key] : undefined));
  if (reason === undefined && until === undefined) return {};
  return { hold: { reason: reason ?? "", ...(until === undefined ? {} : { until }) } };
}

/** Whether the condition Ready of a Node or a Pod is True. */
export const isReady = (object: unknown): boolean => field(readyOf(object), "status") === "True";

const readyOf = (object: unknown): unknown => items(field(object, "status", "conditions")).find((one) => field(one, "type") === "Ready");

export function isUnschedulable(node: unknown): boolean {
  return field(node, "spec", "unschedulable") === true;
}

/**
 * The `<site>/<run>` that cordoned this Node, from our annotation; `undefined` if the Node is schedulable or a person cordoned it. A person
 * may have uncordoned the Node and cordoned it again while our old annotation was still there. Then `managedFields` names another manager
 * for `spec.unschedulable` (https://kubernetes.io/docs/reference/using-api/server-side-apply/#field-management).
 */
export function cordonOwner(node: unknown): string | undefined {
  const by = text(field(node, "metadata", "annotations", CORDONED_BY));
  if (!isUnschedulable(node) || by === undefined || by === "") return undefined;
  const managers = cordonManagers(node);
  return managers.length === 0 || managers.includes(FIELD_MANAGER) ? by : undefined;
}

/** The field managers that have cordoned a Node. */
export const cordonManagers = (node: unknown): string[] =>
  items(field(node, "metadata", "managedFields"))
    .filter((one) => field(one, "fieldsV1", "f:spec", "f:unschedulable") !== undefined)
    .map((one) => text(field(one, "manager")) ?? "");

/** The field managers that have written a Node's labels or taints, without ours and the kubelet, which writes its own labels. */
export function writersOf(node: unknown, what: "labels" | "taints"): string[] {
  const [part, fields] = what === "labels" ? ["f:metadata", "f:labels"] : ["f:spec", "f:taints"];
  const managers = items(field(node, "metadata", "managedFields")).flatMap((one) =>
    field(one, "fieldsV1", part, fields) === undefined ? [] : (text(field(one, "manager")) ?? []),
  );
  return [...new Set(managers)].filter((manager) => manager !== FIELD_MANAGER && manager !== "kubelet");
}

function readiness(condition: unknown): NodeView["ready"] {
  if (condition === undefined) return "missing";
  const status = field(condition, "status");
  return status === "True" ? "true" : status === "False" ? "false" : "unknown";
}

/** Views of all Nodes stay in memory. */
const maxConditions = 16;
const maxMessage = 500;

function trueCondition(condition: unknown): NodeCondition[] {
  const [type, reason, message, since] = ["type", "reason", "message", "lastTransitionTime"].map((key) => text(field(condition, key)));
  if (field(condition, "status") !== "True" || !type || type === "Ready" || isGpuCondition(type, reason)) return [];
  return [{ type, ...(reason && { reason }), ...(message && { message: excerpt(message, maxMessage) }), ...(since && { since }) }];
}

function taintText(taint: unknown): string[] {
  const key = text(field(taint, "key"));
  if (key === undefined) return [];
  const value = text(field(taint, "value"));
  return [`${key}${value ? `=${value}` : ""}:${text(field(taint, "effect")) ?? ""}`];
}

/** Kubernetes defines an extended resource by a domain other than its own. */
const extendedResources = (quantities: unknown): [string, number][] =>
  entries(quantities)
    .filter(([name]) => name.includes("/") && !name.includes("kubernetes.io/") && !countsGpus(name))
    .map(([name, amount]) => [name, quantity(amount) ?? 0]);

/** Number of GPUs of all vendors. Extended resources are integers. */
function gpus(quantities: unknown): number {
  const counts = entries(quantities).map(([resource, quantity]) =>
    countsGpus(resource) && (typeof quantity === "string" || typeof quantity === "number") ? Number(quantity) : 0,
  );
  return counts.reduce((sum, count) => sum + (Number.isSafeInteger(count) && count > 0 ? count : 0), 0);
}
