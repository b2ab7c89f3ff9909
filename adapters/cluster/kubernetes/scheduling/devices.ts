import type { Device, DeviceRequest, Term } from "../../../scheduling/port.ts";
import { entries, field, items, textAt } from "../json.ts";
import { anywhere, onNode, termsOf, tolerationsOf } from "./terms.ts";

/** What is kept of a DeviceClass. `resource` is the extended resource that its devices serve, or empty. */
export type DeviceClass = { readonly selectors: readonly string[]; readonly resource: string };

/** What is kept of a ResourceSlice. `pool` is `driver/pool`. */
export interface Slice {
  /** Empty if it belongs to no single Node. Then `reach` has, for each device, the terms of which a Node must meet one. */
  readonly node: string;
  readonly reach?: readonly (readonly Term[])[];
  readonly pool: string;
  readonly generation: number;
  readonly devices: readonly Device[];
}

/** A device that belongs to no single Node, such as one on a fabric. */
export type Reachable = { readonly device: Device; readonly nodes: readonly Term[]; readonly isFree: boolean };

/** What is kept of a ResourceClaim. */
export interface Claim {
  /** Without the selectors of their classes. */
  readonly requests: readonly (readonly DeviceRequest[])[];
  /** The devices that it has, as `driver/pool/device`. */
  readonly devices: readonly string[];
  /** The Nodes that reach those devices. */
  readonly selectors: readonly (readonly Term[])[];
  /** More than one pod uses it. */
  readonly shared: boolean;
  /** As `PendingPod.unmodelled`. */
  readonly unmodelled: readonly string[];
}

const selectorsOf = (owner: unknown) => items(field(owner, "selectors")).map((one) => textAt(one, "cel", "expression"));
const whole = (value: unknown) => (typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? value : undefined);

/** Converts a DeviceClass from the API. */
export const classFacts = (object: unknown): DeviceClass => ({
  selectors: selectorsOf(field(object, "spec")),
  resource: textAt(object, "spec", "extendedResourceName"),
});

/** Converts a ResourceSlice from the API. */
export function sliceFacts(object: unknown): Slice {
  const spec = field(object, "spec");
  const [node, driver, all] = [textAt(spec, "nodeName"), textAt(spec, "driver"), items(field(spec, "devices"))];
  const devices = all.map((one) => {
    const taints = items(field(one, "taints"))
      .map((taint) => ({ key: textAt(taint, "key"), value: textAt(taint, "value"), effect: textAt(taint, "effect") }))
      .filter(({ effect }) => effect === "NoSchedule" || effect === "NoExecute");
    return {
      driver,
      name: textAt(one, "name"),
      attributes: values(field(one, "attributes")),
      capacity: values(field(one, "capacity")),
      ...(taints.length > 0 && { taints }),
    };
  });
  const reachOf = (one: unknown) =>
    textAt(one, "nodeName")
      ? [onNode(textAt(one, "nodeName"))]
      : (termsOf(field(one, "nodeSelector") ?? field(spec, "nodeSelector"))[0] ?? [anywhere]);
  return {
    node,
    pool: `${driver}/${textAt(spec, "pool", "name")}`,
    generation: whole(field(spec, "pool", "generation")) ?? 0,
    devices,
    ...(node === "" && { reach: all.map(reachOf) }),
  };
}

/** Copies attributes or capacities, without anything that is nested deeper than their values. */
function values(named: unknown): Device["attributes"] {
  const isPlain = (entry: [string, unknown]): entry is [string, string | number | boolean] => typeof entry[1] !== "object";
  return Object.fromEntries(entries(named).map(([name, value]) => [name, Object.fromEntries(entries(value).filter(isPlain))]));
}

/** Converts a ResourceClaim from the API. A device that is claimed with `adminAccess` stays free for others. */
export function claimFacts(object: unknown): Claim {
  const allocation = field(object, "status", "allocation");
  const request = (one: unknown): DeviceRequest => ({
    deviceClass: textAt(one, "deviceClassName"),
    selectors: selectorsOf(one),
    count: field(one, "allocationMode") === "All" ? "all" : whole(field(one, "count")) || 1,
    ...(tolerationsOf(one).length > 0 && { tolerations: tolerationsOf(one) }),
  });
  const lists = items(field(object, "spec", "devices", "requests")).map((one) =>
    items(field(one, "firstAvailable") ?? [field(one, "exactly")]),
  );
  return {
    requests: lists.map((list) => list.map(request)),
    unmodelled: [
      ...(items(field(object, "spec", "devices", "constraints")).length > 0 ? ["the constraints of its ResourceClaim"] : []),
      ...(lists.flat().some((one) => field(one, "capacity")) ? ["the share of a device that its ResourceClaim asks for"] : []),
    ],
    devices: items(field(allocation, "devices", "results"))
      .filter((one) => field(one, "adminAccess") !== true)
      .map((one) => ["driver", "pool", "device"].map((key) => textAt(one, key)).join("/")),
    selectors: termsOf(field(allocation, "nodeSelector")),
    shared: items(field(object, "status", "reservedFor")).length > 1,
  };
}

/** The devices of a slice, each with its id as `Claim.devices` has it. */
export const devicesOf = ({ devices, pool }: Slice): (readonly [id: string, device: Device])[] =>
  devices.map((device) => [`${pool}/${device.name}`, device]);

/** The slices of the newest generation of each pool. The scheduler ignores the others. */
export function newest(slices: readonly Slice[]): Slice[] {
  const generations = new Map<string, number>();
  for (const { generation, pool } of slices) generations.set(pool, Math.max(generation, generations.get(pool) ?? 0));
  return slices.filter(({ generation, pool }) => generations.get(pool) === generation);
}
