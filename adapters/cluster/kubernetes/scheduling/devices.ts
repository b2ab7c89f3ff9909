import type { Device, DeviceRequest, Term } from "../../../scheduling/port.ts";
import { entries, field, items, textAt } from "../json.ts";
import { termsOf } from "./shape.ts";

/** What is kept of a DeviceClass. `resource` is the extended resource that its devices serve, or empty. */
export type DeviceClass = { readonly selectors: readonly string[]; readonly resource: string };

/** What is kept of a ResourceSlice. `pool` is `driver/pool`. */
export type Slice = { readonly node: string; readonly pool: string; readonly generation: number; readonly devices: readonly Device[] };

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
}

const selectorsOf = (owner: unknown) => items(field(owner, "selectors")).map((one) => textAt(one, "cel", "expression"));
const whole = (value: unknown) => (typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? value : undefined);

/** Converts a DeviceClass from the API. */
export const classFacts = (object: unknown): DeviceClass => ({
  selectors: selectorsOf(field(object, "spec")),
  resource: textAt(object, "spec", "extendedResourceName"),
});

/** Converts a ResourceSlice from the API, without its tainted devices. `undefined` if it does not belong to one Node. */
export function sliceFacts(object: unknown): Slice | undefined {
  const spec = field(object, "spec");
  const [node, driver] = [textAt(spec, "nodeName"), textAt(spec, "driver")];
  if (node === "") return undefined;
  const devices = items(field(spec, "devices"))
    .filter((one) => !items(field(one, "taints")).some((taint) => ["NoSchedule", "NoExecute"].includes(textAt(taint, "effect"))))
    .map((one) => ({
      driver,
      name: textAt(one, "name"),
      attributes: values(field(one, "attributes")),
      capacity: values(field(one, "capacity")),
    }));
  return { node, pool: `${driver}/${textAt(spec, "pool", "name")}`, generation: whole(field(spec, "pool", "generation")) ?? 0, devices };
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
  });
  return {
    requests: items(field(object, "spec", "devices", "requests")).map((one) =>
      items(field(one, "firstAvailable") ?? [field(one, "exactly")]).map(request),
    ),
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
