import type { Device, DeviceRequest, Room, Scheduling, Shape, Taint, Template, Term, Toleration } from "#adapters/scheduling/port.ts";

/** Why a pod does not fit into `room` on a Node, such as "it has 2 nvidia.com/gpu, and the pod needs 4". `undefined` if it fits. */
export function whyNot(shape: Shape, template: Template, room: Room, selects: Scheduling["selects"]): string | undefined {
  const terms = unmet(shape, template);
  if (terms) return terms.map((term) => whyUnmet(term, template)).join("; or ") || selectsNothing;
  const taint = untolerated(shape, template);
  if (taint) return `it has the taint ${taint.key}${taint.value && `=${taint.value}`}:${taint.effect}, which the pod does not tolerate`;
  for (const [name, needs] of Object.entries(shape.requests)) {
    const has = room.amounts[name] ?? 0;
    if (whole(name, needs) > whole(name, has)) return `it has ${shown(name, has)} ${name}, and the pod needs ${shown(name, needs)}`;
  }
  const choices = choicesOn(template, room, selects)(shape);
  if (allocate(choices, [])) return undefined;
  const short = choices.findIndex((list) => !allocate([list], []));
  const reasons = shape.devices[short]?.map(({ deviceClass, count }, at) => {
    const choice = choices[short]?.[at];
    const needs = count === "all" ? `all, at least ${choice?.count}` : count;
    return `it has ${choice?.among.length} matching ${deviceClass}, and the pod needs ${needs}`;
  });
  return reasons?.join("; or ") || "it has too few devices for all claims of the pod together";
}

/** Whether the labels and taints of a Node allow a pod. */
export const allows = (shape: Pick<Shape, "selectors" | "tolerations">, template: Template): boolean =>
  !unmet(shape, template) && !untolerated(shape, template);

/** The devices of a room. A `Choice` has positions in this list. */
export const devicesIn = ({ devices, tainted }: Room): readonly Device[] => (tainted ? [...devices, ...tainted] : devices);

/** An amount as a whole number, so that sums are exact. Cores become thousandths. */
export const whole = (name: string, amount: number): number => Math.max(0, Math.round(name === "cpu" ? amount * 1000 : amount));

/** A request for `count` of the devices that have the positions `among` in a room. */
export interface Choice {
  readonly among: readonly number[];
  readonly count: number;
}

/** Returns a function that finds the devices in a room for each request of a pod. It evaluates a selector once for each device. */
export function choicesOn(template: Template, room: Room, selects: Scheduling["selects"]): (shape: Shape) => Choice[][] {
  const known = new Map<string, boolean[]>();
  const selected = (selector: string, device: Device, at: number) => {
    const answers = known.get(selector) ?? [];
    if (answers.length === 0) known.set(selector, answers);
    answers[at] ??= selects(selector, device);
    return answers[at];
  };
  const devices = devicesIn(room);
  const choice = ({ selectors, count, tolerations = [] }: DeviceRequest): Choice => {
    const among: number[] = [];
    devices.forEach((device, at) => {
      if (device.taints?.some((taint) => !tolerates(tolerations, taint))) return;
      if (selectors.every((one) => selected(one, device, at))) among.push(at);
    });
    if (count !== "all") return { among, count };
    // "all" fails if one of the matching devices is in use, or if there is none.
    const all = room === template.room ? among : template.room.devices.filter((device) => selectors.every((one) => selects(one, device)));
    return { among, count: Math.max(1, all.length) };
  };
  return (shape) => shape.devices.map((list) => list.map(choice));
}

/** Limits the search. Anybody who can create a pod can list alternative device requests, and their combinations grow exponentially. */
const maxAttempts = 1000;

/** Finds devices that are not `taken` for one choice of each list, and prefers earlier choices. `undefined` if there are too few. */
export function allocate(lists: readonly (readonly Choice[])[], taken: readonly number[]): number[] | undefined {
  let attempts = 0;
  /** Gives a choice one more device. Another choice gives up its device if it can get a different one. */
  const give = (choice: Choice, owners: Map<number, Choice>, tried: Set<number>): boolean => {
    const device =
      choice.among.find((one) => !owners.has(one) && !taken.includes(one)) ??
      choice.among.find((one) => {
        const owner = owners.get(one);
        return owner && owner !== choice && !tried.has(one) && give(owner, owners, tried.add(one));
      });
    if (device !== undefined) owners.set(device, choice);
    return device !== undefined;
  };
  const from = (at: number, before: ReadonlyMap<number, Choice>): number[] | undefined => {
    const list = lists[at];
    if (!list) return [...before.keys()];
    for (const choice of list) {
      if (choice.among.length < choice.count || attempts++ >= maxAttempts) continue;
      const owners = new Map(before);
      let given = 0;
      while (given < choice.count && give(choice, owners, new Set())) given += 1;
      const all = given === choice.count && from(at + 1, owners);
      if (all) return all;
    }
    return undefined;
  };
  return from(0, new Map());
}

const selectsNothing = "the pod's node affinity is empty, so it selects no Node";

const unmet = ({ selectors }: Pick<Shape, "selectors">, template: Template) =>
  selectors.find((terms) => !terms.some((term) => term.length > 0 && term.every((one) => meets(labelOf(template, one.key), one))));

/** The key that stands for the name of a Node. */
export const nodeName = "metadata.name";

/** The value of a Node's label. */
export const labelOf = ({ node, labels }: Template, key: string): string | undefined =>
  key === nodeName ? node : Object.hasOwn(labels, key) ? labels[key] : undefined;

const sets = new WeakMap<readonly string[], ReadonlySet<string>>();

/** Long lists are cached as sets, because a list may name thousands of Nodes, and each Node is looked up in it. */
function isAmong(value: string, values: readonly string[]): boolean {
  if (values.length < 16) return values.includes(value);
  if (!sets.has(values)) sets.set(values, new Set(values));
  return sets.get(values)?.has(value) === true;
}

const integer = (text = "") => (/^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN);

/** Whether the value of a label meets a requirement. */
export function meets(value: string | undefined, { operator, values }: Term[number]): boolean {
  if (value === undefined) return operator === "NotIn" || operator === "DoesNotExist";
  if (operator === "In") return isAmong(value, values);
  if (operator === "NotIn") return !isAmong(value, values);
  if (operator === "Gt") return integer(value) > integer(values[0]);
  if (operator === "Lt") return integer(value) < integer(values[0]);
  return operator === "Exists";
}

function whyUnmet(term: Term, template: Template): string {
  const failed = term.find((one) => !meets(labelOf(template, one.key), one));
  if (!failed) return selectsNothing;
  const { key, operator, values } = failed;
  const value = labelOf(template, key);
  const has = value === undefined ? `no label ${key}` : `${key}=${value}`;
  const some = values.length > 10 ? [...values.slice(0, 10), "…"] : values;
  return `it has ${has}, and the pod needs ${key} ${operator}${values.length > 0 ? ` (${some.join(", ")})` : ""}`;
}

const tolerates = (tolerations: readonly Toleration[], taint: Taint) =>
  tolerations.some(
    ({ key, value = taint.value, effect }) =>
      (key === "" || key === taint.key) && value === taint.value && (effect === "" || effect === taint.effect),
  );

/** Whether the scheduler would put such a pod on a cordoned Node. */
export const toleratesCordon = ({ tolerations }: Shape): boolean =>
  tolerates(tolerations, { key: "node.kubernetes.io/unschedulable", value: "", effect: "NoSchedule" });

const untolerated = ({ tolerations }: Pick<Shape, "tolerations">, { taints }: Template) =>
  taints.find((taint) => taint.effect !== "PreferNoSchedule" && !tolerates(tolerations, taint));

function shown(name: string, amount: number): string {
  const bytes = /^(memory$|ephemeral-storage$|hugepages-)/.test(name);
  const [size, unit] = !bytes ? [1, ""] : amount >= 2 ** 30 ? [2 ** 30, " GiB"] : [2 ** 20, " MiB"];
  return `${Number((Math.max(0, amount) / size).toFixed(3))}${unit}`;
}
