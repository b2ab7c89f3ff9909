import { canonical, isSameJson } from "#events";
import {
  type Amounts,
  type BoundPod,
  type Device,
  type Neighbour,
  type NodeLoad,
  type Room,
  surplusTaint,
  type Taint,
  type Template,
} from "../../../scheduling/port.ts";
import { isStartupTaint } from "../../port.ts";
import { field, items, strings, textAt } from "../json.ts";
import { amounts } from "../requests.ts";
import { isReady, isUnschedulable } from "../view.ts";
import type { DeviceClass } from "./devices.ts";
import { selects } from "./selectors.ts";

/** What is kept of a Node. */
export interface NodeFacts extends Pick<NodeLoad, "ready" | "cordoned" | "staysAwake" | "isScalingDown" | "isSurplus"> {
  readonly offer: Omit<Template, "room">;
}

/** Whether cluster-autoscaler sets this taint before it removes a Node. */
export const isAutoscalerTaint = (key: string): boolean =>
  key === "ToBeDeletedByClusterAutoscaler" || key === "DeletionCandidateOfClusterAutoscaler";

/** Named one by one, because people use the same prefixes for taints of their own. */
const ofState = [
  /^node\.kubernetes\.io\/(not-ready|unreachable|unschedulable|(memory|disk|pid)-pressure|network-unavailable|out-of-service)$/,
  /^node\.cloudprovider\.kubernetes\.io\/shutdown$/,
  /^status-taint\.cluster-autoscaler\.kubernetes\.io\//,
];

/** Such a Node is Ready, but the scheduler puts no ordinary pod on it. */
const keepsPodsOff = ({ effect, key }: Taint): boolean =>
  /^node\.kubernetes\.io\/(disk|pid)-pressure$/.test(key) || (isStartupTaint(key) && effect !== "PreferNoSchedule");

/** All taints of a Node. */
export const taintsOf = (node: unknown): Taint[] =>
  items(field(node, "spec", "taints")).map((one) => ({
    key: textAt(one, "key"),
    value: textAt(one, "value"),
    effect: textAt(one, "effect"),
  }));

/** The taints of a Node, without those that come and go with its state. */
export const lastingTaints = (node: unknown): Taint[] =>
  taintsOf(node).filter(
    ({ key }) =>
      key !== "" && key !== surplusTaint && !ofState.some((one) => one.test(key)) && !isStartupTaint(key) && !isAutoscalerTaint(key),
  );

/** Converts a Node from the API. */
export const nodeFacts = (node: unknown, taints = lastingTaints): NodeFacts => ({
  offer: {
    node: textAt(node, "metadata", "name"),
    ...(textAt(node, "spec", "providerID") && { providerId: textAt(node, "spec", "providerID") }),
    labels: strings(field(node, "metadata", "labels")),
    taints: taints(node),
    allocatable: Object.fromEntries(
      Object.entries(amounts(field(node, "status", "allocatable"), 0)).filter(([, amount]) => Number.isFinite(amount)),
    ),
  },
  ready: isReady(node) && !taintsOf(node).some(keepsPodsOff),
  cordoned: isUnschedulable(node),
  ...(taintsOf(node).some(({ key }) => key === "ToBeDeletedByClusterAutoscaler") && { isScalingDown: true as const }),
  ...(taintsOf(node).some(({ key }) => key === surplusTaint) && { isSurplus: true as const }),
  ...(field(node, "metadata", "annotations", "cluster-autoscaler.kubernetes.io/scale-down-disabled") === "true" && { staysAwake: true }),
});

interface OnNode {
  readonly pods: readonly BoundPod[];
  /** Mirror pods and those of DaemonSets. */
  readonly daemons: readonly BoundPod[];
  readonly devices: readonly Device[];
  readonly freeDevices: readonly Device[];
}

/** Computes the load of a Node. Returns `before`, or uses its template, if that has not changed. */
export function nodeLoad({ offer, ...state }: NodeFacts, here: OnNode, classes: readonly DeviceClass[], before?: NodeLoad): NodeLoad {
  const { daemons, pods } = here;
  const [all, unused] = [byTaint(here.devices), byTaint(here.freeDevices)];
  const { devices } = all;
  const count = (some: readonly Device[], { selectors }: DeviceClass) =>
    some.filter((device) => selectors.every((one) => selects(one, device))).length;
  // Devices serve an extended resource only on a Node where no device plugin does.
  const serving = classes.filter((one) => one.resource !== "" && !offer.allocatable[one.resource] && count(devices, one) > 0);
  const extended = (some: readonly Device[]) => Object.fromEntries(serving.map((one) => [one.resource, count(some, one)]));
  const allocatable = { ...offer.allocatable, ...extended(devices) };
  const made = { ...offer, allocatable, room: { amounts: beside(allocatable, daemons), ...all }, ...asNeighbours(daemons) };
  const template = before && isSameJson(before.template, made) ? before.template : made;
  const free = { amounts: { ...beside(template.room.amounts, pods), ...extended(unused.devices) }, ...unused };
  const load = { ...state, template, free, pods };
  const same = before?.template === template && before.pods.length === pods.length && pods.every((pod, at) => pod === before.pods[at]);
  return same && isSameJson({ ...before, template: 0, pods: 0 }, { ...load, template: 0, pods: 0 }) ? before : load;
}

function byTaint(all: readonly Device[]): Omit<Room, "amounts"> {
  const tainted = all.filter(({ taints }) => taints);
  return { devices: all.filter(({ taints }) => !taints), ...(tainted.length > 0 && { tainted }) };
}

/** Leaves out the names of the pods and the labels of their revision, so that a rollout does not change the template. */
function asNeighbours(daemons: readonly BoundPod[]): Pick<Template, "daemons"> {
  const all = daemons.map(({ labels = {}, name, shape: { apart, ports } }): [string, Neighbour] => {
    const { "controller-revision-hash": _, "pod-template-generation": __, ...lasting } = labels;
    const one = { namespace: name.split("/")[0] ?? "", labels: lasting, ...(ports && { ports }), ...(apart && { apart }) };
    return [canonical(one), one];
  });
  return { daemons: all.sort(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => one) };
}

/** Subtracts the pods' requests from `room`. Rounds to thousandths, like the scheduler, so that the order of the pods does not matter. */
function beside(room: Amounts, pods: readonly BoundPod[]): Amounts {
  const left = (key: string, amount: number) => pods.reduce((rest, { shape }) => rest - (shape.requests[key] ?? 0), amount);
  return Object.fromEntries(Object.entries(room).map(([key, amount]) => [key, Math.max(0, Number(left(key, amount).toFixed(3)) || 0)]));
}
