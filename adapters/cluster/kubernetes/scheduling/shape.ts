import { canonical, stableId } from "#events";
import type { Shape } from "../../../scheduling/port.ts";
import { field } from "../json.ts";
import { requestsOf } from "../requests.ts";
import { required, tiesOf } from "./affinity.ts";
import { termOf, termsOf, tolerationsOf } from "./terms.ts";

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
  const selectors = [...(byLabel.length > 0 ? [[byLabel]] : []), ...termsOf(field(spec, "affinity", "nodeAffinity", required))];
  return sharedShape({
    requests: Object.fromEntries(requests.filter(([key]) => !key.startsWith(ofClass))),
    selectors,
    tolerations: tolerationsOf(spec),
    devices: requests
      .filter(([key]) => key.startsWith(ofClass))
      .map(([key, count]) => [{ deviceClass: key.slice(ofClass.length), selectors: [], count }]),
    ...tiesOf(pod, selectors),
  });
}
