import { canonical, stableId } from "#events";
import type { Shape, Term } from "../../../scheduling/port.ts";
import { field, items, strings, textAt, texts } from "../json.ts";
import { requestsOf } from "../requests.ts";

const required = "requiredDuringSchedulingIgnoredDuringExecution";
/** A container can request the devices of any class as a resource with this prefix. */
const ofClass = "deviceclass.resource.kubernetes.io/";

const shapes = new Map<string, WeakRef<Shape>>();
const unused = new FinalizationRegistry<string>((key) => {
  if (!shapes.get(key)?.deref()) shapes.delete(key);
});

/** The one object that all pods with these demands share. It is forgotten when no pod has it. */
export function sharedShape(demands: Omit<Shape, "id">): Shape {
  const key = canonical({ ...demands, id: undefined });
  const known = shapes.get(key)?.deref();
  if (known) return known;
  const shape = { ...demands, id: stableId(key) };
  shapes.set(key, new WeakRef(shape));
  unused.register(shape, key);
  return shape;
}

/** What the pod itself demands, without its volumes, its ResourceClaims and the selectors of DeviceClasses. */
export function shapeOf(pod: unknown): Shape {
  const spec = field(pod, "spec");
  // JSON has no infinity.
  const requests = Object.entries(requestsOf(pod)).map(
    ([key, amount]) => [key, Number.isFinite(amount) ? amount : Number.MAX_SAFE_INTEGER] as const,
  );
  const byLabel = termOf(field(spec, "nodeSelector"));
  return sharedShape({
    requests: Object.fromEntries(requests.filter(([key]) => !key.startsWith(ofClass))),
    selectors: [...(byLabel.length > 0 ? [[byLabel]] : []), ...termsOf(field(spec, "affinity", "nodeAffinity", required))],
    tolerations: items(field(spec, "tolerations")).map((one) => ({
      key: textAt(one, "key"),
      effect: textAt(one, "effect"),
      ...(field(one, "operator") !== "Exists" && { value: textAt(one, "value") }),
    })),
    devices: requests
      .filter(([key]) => key.startsWith(ofClass))
      .map(([key, count]) => [{ deviceClass: key.slice(ofClass.length), selectors: [], count }]),
    ...((hasHostPort(spec) || avoidsItself(pod)) && { onePerNode: true }),
  });
}

/** Converts a NodeSelector from the API into one list of terms, or into no list if there is none. */
export function termsOf(selector: unknown): Term[][] {
  if (selector === undefined || selector === null) return [];
  const requirement = (one: unknown) => ({
    key: textAt(one, "key"),
    operator: textAt(one, "operator"),
    values: texts(field(one, "values")),
  });
  const term = (one: unknown) => [...items(field(one, "matchExpressions")), ...items(field(one, "matchFields"))].map(requirement);
  return [items(field(selector, "nodeSelectorTerms")).map(term)];
}

const termOf = (labels: unknown): Term => Object.entries(strings(labels)).map(([key, value]) => ({ key, operator: "In", values: [value] }));

function hasHostPort(spec: unknown): boolean {
  const sidecars = items(field(spec, "initContainers")).filter((one) => field(one, "restartPolicy") === "Always");
  return [...items(field(spec, "containers")), ...sidecars].some((one) =>
    items(field(one, "ports")).some((port) => field(port, "hostPort")),
  );
}

function avoidsItself(pod: unknown): boolean {
  return items(field(pod, "spec", "affinity", "podAntiAffinity", required)).some((term) => {
    const [selector, namespaces] = [field(term, "labelSelector"), texts(field(term, "namespaces"))];
    if (!selector || (namespaces.length > 0 && !namespaces.includes(textAt(pod, "metadata", "namespace")))) return false;
    const labels = strings(field(pod, "metadata", "labels"));
    const [expressions = []] = termsOf({ nodeSelectorTerms: [selector] }).flat();
    return [...termOf(field(selector, "matchLabels")), ...expressions].every(({ key, operator, values }) => {
      const has = Object.hasOwn(labels, key) && (!operator.endsWith("In") || values.includes(labels[key] ?? ""));
      return has === (operator === "In" || operator === "Exists");
    });
  });
}
