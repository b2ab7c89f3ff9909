import type { Pod, Room, Scheduling, Shape, Template } from "#adapters/scheduling/port.ts";
import { allocate, allows, type Choice, choicesOn, devicesIn, whole } from "./fit.ts";
import type { Ties } from "./ties.ts";

/** The waiting pods that have one shape, and the same ties to other pods. */
export interface Group {
  /** Its position in `Counts`. */
  readonly at: number;
  readonly shape: Shape;
  readonly pods: readonly Pod[];
  /** Its requests, in the order of `Kind.amounts`. */
  readonly needs: readonly number[];
  /** Absent if the group's placement neither depends on other pods nor affects them. */
  readonly ties: Ties | undefined;
}

/** How many pods of each group have no machine yet. */
export type Counts = number[];

/** Machines that the waiting pods cannot tell apart. Packing is computed once for all of them. */
export interface Kind {
  readonly key: string;
  /** What is free of each resource that a pod requests. Cores and memory come first. */
  readonly amounts: readonly number[];
  /** Its cores and memory, to three digits. */
  readonly size: readonly number[];
  /** How many GPUs and other devices are free, and which of `amounts` count among them. */
  readonly devices: number;
  readonly isDevice: readonly boolean[];
  /** The groups of which at least one pod fits, in the order in which they are packed. */
  readonly fits: { readonly group: Group; readonly choices: readonly (readonly Choice[])[] }[];
}

/** The pods that one machine takes, and what it wastes. */
export interface Packed {
  readonly takes: readonly { readonly group: Group; readonly count: number }[];
  readonly pods: number;
  readonly free: readonly number[];
  readonly taken: readonly number[];
  /** The shared claims that have their devices among `taken`. */
  readonly claims: readonly string[];
  readonly idleDevices: number;
  /** The share of its cores and memory that the pods use, from 0 to 1. */
  readonly used: number;
}

/** Compares texts in the same way in every locale. */
export const byText = (a: string, b: string): number => (a < b ? -1 : Number(a > b));

const divisor = (a: number, b: number): number => (b > 0 ? divisor(b, a % b) : a);

/** Whether a resource is a real device. Plugins offer shared files such as /dev/kvm by the hundred, and those are not idle hardware. */
const isHardware = (name: string, { allocatable }: Template) =>
  name.includes("/") && (name.endsWith("gpu") || (allocatable[name] ?? 0) < 100);

/** Groups pods by their shape, and returns a function that finds the kind of a machine. */
export function classify(pods: readonly Pod[], selects: Scheduling["selects"], tiesOf: (pod: Pod) => Ties | undefined) {
  const byShape = new Map<string, { shape: Shape; pods: Pod[]; ties: Ties | undefined }>();
  for (const pod of pods.toSorted((a, b) => byText(a.name, b.name))) {
    const ties = tiesOf(pod);
    const key = ties?.key ?? pod.shape.id;
    const same = byShape.get(key);
    if (same) same.pods.push(pod);
    else byShape.set(key, { shape: pod.shape, pods: [pod], ties });
  }
  const shapes = [...byShape.values()].sort((a, b) => byText(a.shape.id, b.shape.id));
  const names = [...new Set(["cpu", "memory", ...shapes.flatMap(({ shape }) => Object.keys(shape.requests)).sort()])];
  const listed = (amounts: Room["amounts"]) => names.map((name) => whole(name, amounts[name] ?? 0));
  const groups = shapes.map(({ shape, pods, ties }, at): Group => ({ at, shape, pods, ties, needs: listed(shape.requests) }));
  // Every sum of requests is a multiple of this step, so a machine's capacity can be rounded down to a multiple without changing what fits.
  const steps = names.map((_, at) => groups.reduce((step, { needs }) => divisor(step, needs[at] ?? 0), 0));
  const kinds = new Map<string, Kind>();

  const kindOf = (template: Template, room: Room, there: readonly Pod[] = []): Kind => {
    const exact = listed(room.amounts);
    const amounts = exact.map((amount, at) => (steps[at] ? amount - (amount % steps[at]) : 0));
    const size = exact.slice(0, 2).map((amount) => Number(amount.toPrecision(3)));
    const isDevice = names.map((name) => isHardware(name, template));
    let devices = devicesIn(room).length;
    for (const [name, amount] of Object.entries(room.amounts)) if (isHardware(name, template)) devices += amount;
    const choicesOf = choicesOn(template, room, selects);
    const allowed = groups
      .filter(({ shape, needs }) => howMany(needs, amounts, 1) > 0 && allows(shape, template))
      .filter(({ shape }) => !shape.onePerNode || !there.some((pod) => pod.shape.id === shape.id));
    const claims = allowed.filter(({ shape }) => shape.devices.length > 0).map(({ shape }) => choicesOf(shape));
    const key = JSON.stringify([amounts, size, devices, isDevice, allowed.map(({ at }) => at), claims]);
    const known = kinds.get(key);
    if (known) return known;
    const fits = allowed
      .map((group) => ({ group, choices: choicesOf(group.shape) }))
      .filter(({ choices }) => choices.length === 0 || allocate(choices, []));
    const kind = { key, amounts, size, devices, isDevice, fits };
    kinds.set(key, kind);
    return kind;
  };
  return { groups, kindOf };
}

/** How many pods with these needs fit into what is free, up to `most`. */
export function howMany(needs: readonly number[], free: readonly number[], most: number): number {
  let count = most;
  for (let at = 0; at < needs.length && count > 0; at += 1) {
    const need = needs[at] ?? 0;
    const has = free[at] ?? 0;
    if (need * count > has) count = need > has ? 0 : Math.floor(has / need);
  }
  return count;
}

/** Checks and records the ties of the pods that are put on one machine. */
export interface Seat {
  allows(ties: Ties): boolean;
  add(ties: Ties): void;
}

/**
 * Packs as many of the pods that are `left` as fit on one machine, beside those that it took `before`. Without a `seat`, it ignores their
 * ties to other pods.
 */
export function pack(kind: Kind, left: Readonly<Counts>, before?: Packed, seat?: Seat): Packed {
  const free = [...(before?.free ?? kind.amounts)];
  const taken = [...(before?.taken ?? [])];
  const claims = [...(before?.claims ?? [])];
  const takes: Packed["takes"][number][] = [];
  let pods = 0;
  const takeDevices = ({ devices: lists, together = [] }: Shape, choices: Kind["fits"][number]["choices"]): boolean => {
    const wanted = claims.length === 0 ? choices : choices.filter((_, at) => !claims.includes(lists[at]?.[0]?.claim ?? ""));
    const devices = (wanted.length === 0 || taken.length < kind.devices) && allocate(wanted, taken);
    if (!devices) return false;
    taken.push(...devices);
    claims.push(...together.filter((claim) => !claims.includes(claim)));
    return true;
  };
  for (const { group, choices } of kind.fits) {
    let count = howMany(group.needs, free, left[group.at] ?? 0);
    if (count === 0) continue;
    if (group.shape.onePerNode) count = before?.takes.some((one) => one.group === group) ? 0 : 1;
    const ties = seat && group.ties;
    for (let served = 0; (ties || choices.length > 0) && served < count; served += 1) {
      if ((ties && !seat.allows(ties)) || (choices.length > 0 && !takeDevices(group.shape, choices))) count = served;
      else if (ties) seat.add(ties);
    }
    if (count === 0) continue;
    for (let at = 0; at < free.length; at += 1) free[at] = (free[at] ?? 0) - (group.needs[at] ?? 0) * count;
    takes.push({ group, count });
    pods += count;
  }
  const spent = (at: number) => (kind.amounts[at] ?? 0) - (free[at] ?? 0);
  const idleDevices = kind.isDevice.reduce((idle, isDevice, at) => (isDevice ? idle - spent(at) : idle), kind.devices - taken.length);
  const used = kind.size.reduce((share, size, at) => share + spent(at) / (size || 1) / 2, 0);
  return { takes, pods, free, taken, claims, idleDevices, used };
}

/** Removes the pods that a machine takes from those that are left. */
export function subtract(left: Counts, { takes }: Packed): void {
  for (const { group, count } of takes) left[group.at] = (left[group.at] ?? 0) - count;
}

/**
 * Sorts groups for packing: first those that fit on the fewest of `machines`, then those that need devices, then the largest. Those that
 * follow other pods come last.
 */
export function constrainedFirst(machines: readonly Kind[]): (a: Group, b: Group) => number {
  const places = new Map<Group, number>();
  for (const [{ fits }, { length }] of Map.groupBy(machines, (kind) => kind))
    for (const { group } of fits) places.set(group, (places.get(group) ?? 0) + length);
  const devices = ({ shape }: Group) =>
    Object.entries(shape.requests).reduce((sum, [name, count]) => sum + (name.includes("/") ? count : 0), 0) +
    shape.devices.reduce((sum, [first]) => sum + (first?.count === "all" ? 1000 : (first?.count ?? 0)), 0);
  return (a, b) =>
    Number(a.ties?.follows ?? false) - Number(b.ties?.follows ?? false) ||
    (places.get(a) ?? 0) - (places.get(b) ?? 0) ||
    devices(b) - devices(a) ||
    Number(b.shape.onePerNode ?? false) - Number(a.shape.onePerNode ?? false) ||
    (b.needs[0] ?? 0) - (a.needs[0] ?? 0) ||
    (b.needs[1] ?? 0) - (a.needs[1] ?? 0) ||
    a.at - b.at;
}
