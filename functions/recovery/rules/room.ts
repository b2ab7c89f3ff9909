// Whether the pods of lost Nodes would fit on the other machines.
import type { BoundPod, Load, NodeLoad } from "#adapters/scheduling/port.ts";
import { whyNot } from "../../scaling/rules/fit.ts";
import { longestShape, maxMoving, type Placing, place } from "../../scaling/rules/placement.ts";

/** The cluster's Nodes, and the machines that would join them for a pending pod. */
export interface Around extends Pick<Placing, "coming" | "selects" | "sleepers"> {
  readonly nodes: Load["nodes"];
  /** A machine could be woken whose size is unknown. */
  readonly hasUnknownSpares?: boolean;
  /** The Nodes and pods were listed without their DRA devices. */
  readonly lacksDevices?: boolean;
}

export type Fit = { readonly room: "yes" | "unknown"; readonly wakes?: string } | { readonly room: "no-match" | "no-room" };

const unreachable = { key: "node.kubernetes.io/unreachable", value: "", effect: "NoSchedule" };

/** A lost Node still counts for topology spread constraints, but its pods must not block their own replacements. */
const asLost = (node: NodeLoad): NodeLoad => ({
  ...node,
  ready: false,
  pods: [],
  template: { ...node.template, taints: [...node.template.taints, unreachable] },
});

/** If the pod's own Node seems to lack a resource of the pod, that resource is invisible, and other Nodes may have it too. */
const isModelled = ({ hasComplexClaim, shape }: BoundPod, { template }: NodeLoad, { selects }: Around): boolean =>
  !hasComplexClaim &&
  JSON.stringify(shape).length <= longestShape &&
  whyNot({ ...shape, selectors: [] }, { ...template, taints: [] }, template.room, selects) === undefined;

/** Places the named pods (`namespace/name`) of the lost Nodes together. A pod that cannot be judged has no entry. */
export function findRoom(lost: readonly string[], names: ReadonlySet<string>, around: Around): Map<string, Fit> {
  if (names.size === 0 || names.size > maxMoving) return new Map();
  const nodes = new Map(around.nodes);
  const pods: BoundPod[] = [];
  for (const name of lost) {
    const node = nodes.get(name);
    if (!node) continue;
    pods.push(...node.pods.filter((pod) => names.has(pod.name) && isModelled(pod, node, around)));
    nodes.set(name, asLost(node));
  }
  const serving = [...nodes].flatMap(([name, node]) => (node.ready && !node.cordoned ? { machine: `node/${name}`, ...node } : []));
  const { on, wakes } = place({ ...around, nodes, pods, serving });
  const woken = new Set(wakes.map(({ machine }) => machine));

  const fitOf = ({ name, priority = 0, shape }: BoundPod): Fit => {
    const host = on.get(name);
    if (host !== undefined) return { room: "yes", ...(woken.has(host) && { wakes: host }) };
    const matches = ({ template }: Pick<NodeLoad, "template">): boolean => !whyNot(shape, template, template.room, around.selects);
    // `place` knows no preemption.
    const mayPreempt = serving.some((node) => node.pods.some((other) => (other.priority ?? 0) < priority) && matches(node));
    if (mayPreempt || around.hasUnknownSpares) return { room: "unknown" };
    return { room: [serving, around.coming, around.sleepers].some((hosts) => hosts.some(matches)) ? "no-room" : "no-match" };
  };
  return new Map(pods.map((pod) => [pod.name, fitOf(pod)]));
}
