// The settings by which a pod or its Deployment asks that the pod is not replaced early.
import type { OwnedPod } from "../port.ts";
import { field, items, strings, textAt } from "./json.ts";
import { hostname, termOf, termsOf } from "./scheduling/terms.ts";

/** The API server gives this toleration to every pod that has none. */
const defaultTolerationSeconds = 300;

const coversUnreachable = (toleration: unknown): boolean =>
  ["", "NoExecute"].includes(textAt(toleration, "effect")) &&
  ["", "node.kubernetes.io/unreachable"].includes(textAt(toleration, "key")) &&
  textAt(toleration, "value") === "";

/** Kubernetes uses the first toleration that matches. */
function toleratesLong(pod: unknown): boolean {
  const toleration = items(field(pod, "spec", "tolerations")).find(coversUnreachable);
  const seconds = field(toleration, "tolerationSeconds");
  return toleration !== undefined && (typeof seconds !== "number" || seconds > defaultTolerationSeconds);
}

const multusKeys = ["k8s.v1.cni.cncf.io/networks", "v1.multus-cni.io/default-network"];
/** Kube-OVN writes `ip_address` on every pod, so only its `ip_pool` shows a fixed address. */
const addressKeys = /^cni\.projectcalico\.org\/(ipAddrs|ipAddrsNoIpam|floatingIPs|hwAddr)$|\.kubernetes\.io\/ip_pool$/;

const hasFixedAddress = (pod: unknown): boolean =>
  Object.entries(strings(field(pod, "metadata", "annotations"))).some(
    ([key, value]) => addressKeys.test(key) || (multusKeys.includes(key) && /"(ips|mac)"\s*:\s*(\[\s*)?"[^"]/.test(value)),
  );

export function staysFor(pod: unknown, deployment: unknown): OwnedPod["staysFor"] {
  if (toleratesLong(pod)) return "toleration";
  if (hasFixedAddress(pod)) return "fixed-address";
  const maxSurge = field(deployment, "spec", "strategy", "rollingUpdate", "maxSurge");
  return maxSurge === 0 || maxSurge === "0%" ? "no-surge" : undefined;
}

/** Whether the pod's template, node selector or affinity names a single Node. */
export function hasOneNode(pod: unknown, replicaSet: unknown): boolean {
  if (textAt(replicaSet, "spec", "template", "spec", "nodeName") !== "") return true;
  const affinity = termsOf(field(pod, "spec", "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution"));
  // Several terms are alternatives.
  const required = [...termOf(field(pod, "spec", "nodeSelector")), ...affinity.filter((terms) => terms.length === 1).flat(2)];
  return required.some(
    ({ key, operator, values }) => [hostname, "metadata.name"].includes(key) && operator === "In" && values.length === 1,
  );
}
