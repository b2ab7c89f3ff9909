import type { HostPort, PodTerm, Shape, Spread } from "../../../scheduling/port.ts";
import { field, items, strings, textAt, texts } from "../json.ts";
import { hasLabels, hostname, labelTerm, termOf } from "./terms.ts";

export const required = "requiredDuringSchedulingIgnoredDuringExecution";
type Ties = Pick<Shape, "apart" | "near" | "onePerNode" | "ports" | "spread">;

/** What a pod demands of the pods around it. @param selectors its own node selector and node affinity */
export function tiesOf(pod: unknown, selectors: Shape["selectors"]): Ties {
  const [ports, near, apart] = [portsOf(field(pod, "spec")), podTerms(pod, "podAffinity"), podTerms(pod, "podAntiAffinity")];
  const spread = spreadOf(pod, selectors);
  const avoidsItself = ({ labels, namespaces, topologyKey }: PodTerm) =>
    topologyKey === hostname && namespaces?.includes(namespaceOf(pod)) !== false && hasLabels(labels, labelsOf(pod));
  return {
    ...((ports.length > 0 || apart.some(avoidsItself)) && { onePerNode: true }),
    ...(ports.length > 0 && { ports }),
    ...(near.length > 0 && { near }),
    ...(apart.length > 0 && { apart }),
    ...(spread.length > 0 && { spread }),
  };
}

const namespaceOf = (pod: unknown) => textAt(pod, "metadata", "namespace");
export const labelsOf = (pod: unknown): Record<string, string> => strings(field(pod, "metadata", "labels"));

function portsOf(spec: unknown): HostPort[] {
  const sidecars = items(field(spec, "initContainers")).filter((one) => field(one, "restartPolicy") === "Always");
  return [...items(field(spec, "containers")), ...sidecars]
    .flatMap((one) => items(field(one, "ports")))
    .flatMap((one) => {
      const [port, ip] = [field(one, "hostPort"), textAt(one, "hostIP")];
      return typeof port === "number" && port > 0
        ? { port: `${port}/${textAt(one, "protocol") || "TCP"}`, ip: ip === "0.0.0.0" ? "" : ip }
        : [];
    });
}

type Kind = "podAffinity" | "podAntiAffinity";
const termsIn = (pod: unknown, kind: Kind) => items(field(pod, "spec", "affinity", kind, required));

/** The namespaces that a term selects by their labels: all, some by name, or `undefined` if that needs their other labels. */
function selectedBy(term: unknown): "all" | readonly string[] | undefined {
  const selector = field(term, "namespaceSelector");
  if (!selector) return [];
  const [first, ...more] = labelTerm(selector);
  if (!first) return "all";
  return more.length === 0 && first.key === "kubernetes.io/metadata.name" && first.operator === "In" ? first.values : undefined;
}

/** Whether an affinity of the pod depends on labels of namespaces, which are not read. */
export const selectsNamespaces = (pod: unknown): boolean =>
  [...termsIn(pod, "podAffinity"), ...termsIn(pod, "podAntiAffinity")].some((term) => selectedBy(term) === undefined);

/** The API server has merged `matchLabelKeys` into the selectors. What is unknown allows more places, so that a machine is tried. */
const podTerms = (pod: unknown, kind: Kind): PodTerm[] =>
  termsIn(pod, kind).map((term) => {
    const [selector, named] = [field(term, "labelSelector"), texts(field(term, "namespaces"))];
    const selected = selectedBy(term) ?? (kind === "podAffinity" ? "all" : []);
    const own = named.length === 0 && !field(term, "namespaceSelector") ? [namespaceOf(pod)] : [];
    // A term without a selector matches no pod.
    const namespaces = !selector ? [] : selected === "all" ? undefined : [...named, ...selected, ...own];
    return { labels: labelTerm(selector), topologyKey: textAt(term, "topologyKey"), ...(namespaces && { namespaces }) };
  });

function spreadOf(pod: unknown, selectors: Shape["selectors"]): Spread[] {
  const positive = (value: unknown) => (typeof value === "number" && value >= 1 ? value : 1);
  return items(field(pod, "spec", "topologySpreadConstraints"))
    .filter((one) => field(one, "whenUnsatisfiable") === "DoNotSchedule")
    .map((one) => {
      const [selector, keys] = [field(one, "labelSelector"), texts(field(one, "matchLabelKeys"))];
      // Before Kubernetes 1.34, the scheduler merges these keys itself.
      const alike = termOf(labelsOf(pod)).filter(({ key }) => selector && keys.includes(key));
      return {
        labels: [...labelTerm(selector), ...alike],
        namespaces: [namespaceOf(pod)],
        topologyKey: textAt(one, "topologyKey"),
        maxSkew: positive(field(one, "maxSkew")),
        minDomains: positive(field(one, "minDomains")),
        selectors: field(one, "nodeAffinityPolicy") === "Ignore" ? [] : selectors,
        honorsTaints: field(one, "nodeTaintsPolicy") === "Honor",
      };
    });
}
