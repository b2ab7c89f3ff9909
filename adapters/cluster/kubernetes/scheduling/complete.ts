import type { DeviceRequest, Shape, Stock } from "../../../scheduling/port.ts";
import type { Claim, DeviceClass, Reachable } from "./devices.ts";
import { localStorage, type PodFacts } from "./pod.ts";
import { selects } from "./selectors.ts";
import { sharedShape } from "./shape.ts";
import { merged } from "./terms.ts";
import { bindingOf, type Storage, type Volume, type VolumeClaim } from "./volumes.ts";

/** Finds the objects that pods refer to. Claims are named `namespace/name`. */
export interface Related extends Storage {
  volumes(claim: string): readonly Volume[];
  /** Whether PersistentVolumeClaims and StorageClasses can be read. */
  knowsClaims(): boolean;
  volumeClaim(name: string): VolumeClaim | undefined;
  claim(name: string): Claim | undefined;
  deviceClass(name: string): DeviceClass | undefined;
  /** The devices that belong to no single Node. */
  reachable(): readonly Reachable[];
  /** The pods that use a claim of either kind. */
  users(claim: string): readonly PodFacts[];
  /** Computes a value once for all pods that are completed together. */
  once<Value>(key: string, compute: () => Value): Value;
}

/** Demands that follow from what is free now. Those with the same `key` are the same. */
type Passing = {
  readonly key: string;
  readonly selectors?: Shape["selectors"];
  readonly stock?: Stock | undefined;
  readonly together?: string;
};
type Requests = readonly DeviceRequest[];

/** Adds the demands of a pod's volumes and ResourceClaims. Returns the reason if no Node could take the pod. */
export function completePod({ node, pod, uses }: PodFacts, related: Related): PodFacts["pod"] | string {
  if (!uses) return pod;
  const volumes = uses.volumes.flatMap(related.volumes);
  const selectors = [pod.shape.selectors, ...volumes.map((volume) => volume.selectors)];
  const wanted = [...pod.shape.devices];
  const passing: Passing[] = [];
  const unmodelled = new Set(pod.unmodelled);
  for (const name of node === "" ? new Set(uses.volumes) : []) {
    const demands = related.knowsClaims() ? demandsOfVolume(name, related) : [];
    if (typeof demands === "string") return `its PersistentVolumeClaim ${name} ${demands}`;
    passing.push(...demands);
    if (!related.knowsClaims())
      unmodelled.add("volumes that are not bound yet, until you run `lightsout file rbac-scale.yaml | kubectl apply -f -`");
  }
  let hasComplexClaim = false;
  const shared = new Map<Requests, string>();
  for (const { name, own } of uses.claims) {
    const claim = related.claim(name);
    if (!claim) return `its ResourceClaim ${name} does not exist`;
    if (node !== "" && (claim.shared || claim.unmodelled.length > 0)) hasComplexClaim = true;
    // A claim that other pods use keeps its devices, so this pod must run where they are.
    if (!own && claim.devices.length > 0 && (node === "" || claim.shared)) {
      selectors.push(claim.selectors);
      continue;
    }
    wanted.push(...claim.requests);
    if (node === "") for (const phrase of claim.unmodelled) unmodelled.add(phrase);
    if (!own && node === "" && isShared(name, related)) for (const list of claim.requests) shared.set(list, name);
  }
  const unknown = wanted.flat().find(({ deviceClass }) => !related.deviceClass(deviceClass));
  if (unknown) return `its DeviceClass ${unknown.deviceClass} does not exist`;

  const lasting = wanted.map((list) =>
    list.map((one) => ({ ...one, selectors: [...(related.deviceClass(one.deviceClass)?.selectors ?? []), ...one.selectors] })),
  );
  const devices = lasting.flatMap((list, at): Requests[] => {
    const claim = shared.get(wanted[at] ?? []);
    const elsewhere = demandsOfReachable(list, node === "" && claim === undefined, related);
    if (elsewhere) passing.push(elsewhere);
    else if (claim !== undefined) passing.push({ key: `${claim} ${at}`, together: claim });
    return elsewhere ? [] : [list.map((one) => (claim === undefined ? one : { ...one, claim }))];
  });
  const basis = sharedShape({ ...pod.shape, selectors: selectors.flat(), devices: lasting });
  const key = JSON.stringify([basis.id, passing.map((one) => one.key)]);
  const shape = passing.length === 0 ? basis : related.once(key, () => withPassing(basis, devices, passing));
  return {
    ...(node !== "" && volumes.some(({ local }) => local) && { unmovable: localStorage }),
    ...pod,
    shape,
    ...(hasComplexClaim && { hasComplexClaim }),
    ...(unmodelled.size > 0 && { unmodelled: [...unmodelled] }),
  };
}

const isShared = (claim: string, related: Related): boolean =>
  related.once(`shared ${claim}`, () => related.users(claim).filter(({ node }) => node === "").length > 1);

function withPassing(basis: Shape, devices: Shape["devices"], passing: readonly Passing[]): Shape {
  const together = [...new Set(passing.flatMap((one) => one.together ?? []))];
  const byName = Map.groupBy(
    passing.flatMap(({ stock }) => stock ?? []),
    ({ name, topologyKey }) => `${name} ${topologyKey}`,
  );
  const total = ({ free }: Stock) => Object.values(free).reduce((sum, count) => sum + count, 0);
  // Claims of different sizes draw on one stock, of which the smallest can use most.
  const stocks = [...byName.values()].map((same) => ({
    ...same.reduce((most, one) => (total(one) > total(most) ? one : most)),
    needs: same.reduce((sum, { needs }) => sum + needs, 0),
  }));
  return sharedShape({
    ...basis,
    basis: basis.id,
    devices,
    selectors: [...basis.selectors, ...passing.flatMap(({ selectors = [] }) => selectors)],
    ...(together.length > 0 && { together }),
    ...(stocks.length > 0 && { stocks }),
  });
}

/** What the claim of a waiting pod demands beside a volume that it has. Or why no machine helps, as the end of a sentence. */
function demandsOfVolume(name: string, related: Related): Passing[] | string {
  const claim = related.volumeClaim(name);
  if (!claim) return "does not exist";
  const { exclusive, unusable, wants } = claim;
  if (unusable) return unusable;
  const holder = exclusive ? related.users(name).find(({ node }) => node !== "") : undefined;
  if (holder) return `is ReadWriteOncePod, and ${holder.pod.name} uses it`;
  const stock = { name: `uses of ${name}`, needs: 1, topologyKey: "", free: { "": 1 } };
  const alone = exclusive && isShared(name, related) ? [{ key: name, stock }] : [];
  if (!wants) return alone;
  const its = related.storageClass(wants.storageClass);
  if (!its && wants.storageClass) return `is not bound, and its StorageClass ${wants.storageClass} does not exist`;
  if (!its?.waits || wants.named) return "is not bound yet, and does not wait for a Node";
  if (related.volumes(name).length > 0) return alone;
  const key = JSON.stringify(wants);
  const binding = related.once(key, () => bindingOf(wants, its, related));
  if (!binding) return `matches no free volume of the class ${wants.storageClass}, which has no provisioner`;
  const { selectors, stock: free } = binding;
  if (exclusive || !isShared(name, related)) return [...alone, { key, selectors, stock: free && { ...free, needs: 1 } }];
  return [{ key: `${key} ${name}`, selectors, ...(free?.topologyKey && { together: name }) }];
}

/** The demands of a request that devices serve which belong to no single Node; `undefined` if there are too few such devices. */
function demandsOfReachable(list: Requests, usesUp: boolean, related: Related): Passing | undefined {
  const all = related.once("reachable", related.reachable);
  if (all.length === 0) return undefined;
  const key = JSON.stringify([list, usesUp]);
  return related.once(key, () => {
    for (const { count, deviceClass, selectors } of list) {
      const matching = all.filter(({ device, isFree }) => (isFree || !usesUp) && selectors.every((one) => selects(one, device)));
      const needs = count === "all" ? Math.max(1, matching.length) : count;
      if (matching.length < needs) continue;
      const name = `devices of the class ${deviceClass}`;
      const stock = usesUp ? { name, needs, topologyKey: "", free: { "": matching.length } } : undefined;
      return { key, selectors: [merged(matching.flatMap(({ nodes }) => nodes))], stock };
    }
    return undefined;
  });
}
