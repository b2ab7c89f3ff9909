import type { Shape, Stock, Term } from "../../../scheduling/port.ts";
import { field, items, strings, textAt, texts } from "../json.ts";
import { isLocal } from "../placement.ts";
import { quantity } from "../requests.ts";
import { anywhere, hasLabels, labelTerm, merged, onNode, termsOf } from "./terms.ts";

/** What a claim asks of a volume, and what a volume has. */
type Size = { readonly storageClass: string; readonly bytes: number; readonly modes: readonly string[]; readonly volumeMode: string };

/** What is kept of a PersistentVolume. `claim` is `namespace/name`; one that is `free` has none. */
export interface Volume {
  readonly claim: string;
  readonly selectors: Shape["selectors"];
  readonly local: boolean;
  readonly free?: Size & { readonly labels: Readonly<Record<string, string>> };
}

/** What is kept of a PersistentVolumeClaim. */
export interface VolumeClaim {
  /** Why no pod can use it. */
  readonly unusable?: string;
  /** Only one pod may use it. */
  readonly exclusive: boolean;
  /** Set until it is bound. `node` is where the scheduler has asked for its volume, and `named` that it names its volume itself. */
  readonly wants?: Size & { readonly selector: Term; readonly node: string; readonly named: boolean };
}

/** What is kept of a StorageClass. `provisioner` is empty if its volumes are made by hand. */
export type StorageClass = { readonly waits: boolean; readonly provisioner: string; readonly topologies: readonly Term[] };
/** What is kept of a CSIStorageCapacity: the largest volume that the Nodes of `topology` can get. */
export type Capacity = { readonly storageClass: string; readonly topology: Term; readonly bytes: number };

/** Finds what decides where a volume can be. */
export interface Storage {
  storageClass(name: string): StorageClass | undefined;
  freeVolumes(storageClass: string): readonly Volume[];
  /** `undefined` if the driver does not publish any. */
  capacities(storageClass: string, driver: string): readonly Capacity[] | undefined;
}

const bytesOf = (value: unknown) => Math.min(Number.MAX_SAFE_INTEGER, quantity(value) ?? 0);
const sizeOf = (object: unknown, amount: unknown): Size => ({
  storageClass:
    textAt(object, "metadata", "annotations", "volume.beta.kubernetes.io/storage-class") || textAt(object, "spec", "storageClassName"),
  bytes: bytesOf(amount),
  modes: texts(field(object, "spec", "accessModes")),
  volumeMode: textAt(object, "spec", "volumeMode") || "Filesystem",
});

/** Converts a PersistentVolume from the API. `undefined` if it neither ties a pod to a Node nor is free. */
export function volumeFacts(object: unknown): Volume | undefined {
  const [claim, phase] = [field(object, "spec", "claimRef"), textAt(object, "status", "phase")];
  // A released volume still names its old claim, and a new claim may have the same name.
  if (["Released", "Failed"].includes(phase)) return undefined;
  const [selectors, local] = [termsOf(field(object, "spec", "nodeAffinity", "required")), isLocal(object)];
  if (claim) {
    const matters = local || selectors.length > 0 || phase === "Available";
    return matters ? { claim: `${textAt(claim, "namespace")}/${textAt(claim, "name")}`, selectors, local } : undefined;
  }
  if (phase !== "Available" || field(object, "metadata", "deletionTimestamp")) return undefined;
  const free = { ...sizeOf(object, field(object, "spec", "capacity", "storage")), labels: strings(field(object, "metadata", "labels")) };
  return { claim: "", selectors, local, free };
}

/** Converts a PersistentVolumeClaim from the API. */
export function volumeClaimFacts(object: unknown): VolumeClaim {
  const size = sizeOf(object, field(object, "spec", "resources", "requests", "storage"));
  const [phase, exclusive] = [textAt(object, "status", "phase"), size.modes.includes("ReadWriteOncePod")];
  if (field(object, "metadata", "deletionTimestamp")) return { exclusive, unusable: "is being deleted" };
  if (phase === "Lost") return { exclusive, unusable: "has lost its volume" };
  const annotation = (name: string) => textAt(object, "metadata", "annotations", name);
  const named = textAt(object, "spec", "volumeName") !== "";
  if (phase === "Bound" || (named && annotation("pv.kubernetes.io/bind-completed"))) return { exclusive };
  const node = annotation("volume.kubernetes.io/selected-node");
  return { exclusive, wants: { ...size, selector: labelTerm(field(object, "spec", "selector")), node, named } };
}

/** Converts a StorageClass from the API. */
export const storageClassFacts = (object: unknown): StorageClass => ({
  waits: field(object, "volumeBindingMode") === "WaitForFirstConsumer",
  provisioner: textAt(object, "provisioner").replace("kubernetes.io/no-provisioner", ""),
  topologies: items(field(object, "allowedTopologies")).map((term) =>
    items(field(term, "matchLabelExpressions")).map((one) => ({
      key: textAt(one, "key"),
      operator: "In",
      values: texts(field(one, "values")),
    })),
  ),
});

/** Converts a CSIStorageCapacity from the API. `undefined` if no Node reaches it. */
export function capacityFacts(object: unknown): Capacity | undefined {
  const topology = field(object, "nodeTopology");
  const bytes = bytesOf(field(object, "maximumVolumeSize") ?? field(object, "capacity"));
  return topology ? { storageClass: textAt(object, "storageClassName"), topology: labelTerm(topology), bytes } : undefined;
}

/** Where a claim can get a volume. `stock` counts the free volumes, if none can be made. */
export type Binding = { readonly selectors: Shape["selectors"]; readonly stock?: Omit<Stock, "needs"> };

/** Where a claim that waits for its pod can be bound, as the scheduler's filter VolumeBinding has it. `undefined` if nowhere. */
export function bindingOf(wants: NonNullable<VolumeClaim["wants"]>, its: StorageClass, storage: Storage): Binding | undefined {
  if (wants.node) return { selectors: [[onNode(wants.node)]] };
  const serves = ({ free }: Volume) =>
    free !== undefined &&
    free.bytes >= wants.bytes &&
    free.volumeMode === wants.volumeMode &&
    wants.modes.every((mode) => free.modes.includes(mode)) &&
    hasLabels(wants.selector, free.labels);
  const places = storage.freeVolumes(wants.storageClass).flatMap((one) => (serves(one) ? [one.selectors[0] ?? [anywhere]] : []));
  if (!its.provisioner) {
    return places.length === 0 ? undefined : { selectors: [merged(places.flat())], stock: stockOf(wants.storageClass, places) };
  }
  const provisioned = [its.topologies, withCapacity(storage.capacities(wants.storageClass, its.provisioner) ?? [], wants.bytes)];
  return { selectors: provisioned.filter((terms) => terms.length > 0).map((terms) => merged([...places.flat(), ...terms])) };
}

/** Counts volumes by their Node or zone, if each is in one; else all together. */
function stockOf(storageClass: string, places: readonly (readonly Term[])[]): Omit<Stock, "needs"> {
  const name = `free volumes of the class ${storageClass}`;
  const key = places[0]?.[0]?.[0]?.key ?? "";
  const domainOf = (terms: readonly Term[]) => {
    const [only, ...more] = terms.flat();
    return more.length === 0 && only?.key === key && only.operator === "In" && only.values.length === 1 ? only.values[0] : undefined;
  };
  const byDomain = Map.groupBy(places, domainOf);
  if (byDomain.has(undefined)) return { name, topologyKey: "", free: { "": places.length } };
  return { name, topologyKey: key, free: Object.fromEntries(byDomain.entries().map(([domain, { length }]) => [domain, length])) };
}

/**
 * The Nodes that may have room for a volume; no term if all may. A driver withdraws the capacity of a Node that is deleted. So this
 * rules out the domains that are known to be too small, by the label that tells most of them apart.
 */
function withCapacity(capacities: readonly Capacity[], bytes: number): Term[] {
  const valuesOf = (some: readonly Capacity[], key: string) =>
    new Set(some.flatMap(({ topology }) => topology.flatMap((one) => (one.key === key && one.operator === "In" ? one.values : []))));
  const keys = [...new Set(capacities.flatMap(({ topology }) => topology.map(({ key }) => key)))].sort();
  const [key] = keys.toSorted((a, b) => valuesOf(capacities, b).size - valuesOf(capacities, a).size);
  const large = capacities.filter((one) => one.bytes >= bytes);
  if (key === undefined || large.some(({ topology }) => !topology.some((one) => one.key === key))) return [];
  const small = [...valuesOf(capacities, key).difference(valuesOf(large, key))].sort();
  return [[{ key, operator: "Exists", values: [] }, ...(small.length > 0 ? [{ key, operator: "NotIn", values: small }] : [])]];
}
