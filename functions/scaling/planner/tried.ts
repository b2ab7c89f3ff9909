import type { Load, PendingPod, Pod, Room, Scheduling, Shape, Template } from "#adapters/scheduling/port.ts";
import { canonical, isSameJson, stableId } from "#events";
import { type Fleet, type Member, takesPods } from "../../shared/fleet/fleet.ts";
import { type Demand, isAboutAsMuch, type Tried } from "../../shared/records/scaling.ts";
import { nodeName, whyNot } from "../rules/fit.ts";
import { whyNotBeside } from "../rules/neighbours.ts";

/** A workload stops waking machines, and an operator is notified, when this many kinds of machine have not helped it. */
const maxTried = 3;

const idOf = ({ shape }: Pod): string => shape.basis ?? shape.id;
const digests = new WeakMap<Template, string>();
/** Serial numbers, times and a request for a reboot say nothing about the kind of a machine. */
const isIncidental = (key: string): boolean => /uuid|serial|timestamp$|\/reboot$/i.test(key);

/** A digest of a machine's labels, taints and devices. It leaves out the machine's size, and values that only identify the machine. */
function digestOf(template: Template): string {
  const { labels, node, room, taints } = template;
  const names = (value: string) => value === node || value === labels["kubernetes.io/hostname"];
  const general = (record: unknown) => Object.fromEntries(Object.entries(record ?? {}).filter(([key]) => !isIncidental(key)));
  if (!digests.has(template)) {
    const devices = room.devices.map(({ attributes, capacity, driver }) => canonical([driver, general(attributes), capacity])).sort();
    const shared = Object.entries(labels).map(([key, value]) => [key, names(value) ? "" : value]);
    digests.set(template, stableId(canonical([general(Object.fromEntries(shared)), taints, devices])));
  }
  return digests.get(template) ?? "";
}

/**
 * The earlier wake which showed that a machine does not help a pod. It is either the wake of this machine, or that of a machine which looks
 * the same to the pod.
 */
export const triedLike = ({ learned: { template }, name }: Member, pod: Pod, demand: Demand | undefined): Tried | undefined =>
  demand?.tried?.find(
    ({ kind, machine, shapes }) =>
      shapes.includes(idOf(pod)) &&
      (machine === name || (template && kind?.digest === digestOf(template) && isAboutAsMuch(kind.amounts, template.room.amounts))),
  );

/** Returns a function that changes a pod so that it fits on none of these Nodes. */
export function keepingOff(values: readonly string[]): (pod: Pod) => Pod {
  const others = [[{ key: nodeName, operator: "NotIn", values }]];
  const id = stableId(values.join());
  const shapes = new Map<Shape, Shape>();
  return (pod) => {
    const { shape } = pod;
    if (!shapes.has(shape)) shapes.set(shape, { ...shape, id: `${shape.id} ${id}`, selectors: [...shape.selectors, others] });
    return { ...pod, shape: shapes.get(shape) ?? shape };
  };
}

/** The pods, changed so that they do not fit on the machines that have failed to help them. */
export function withoutTried(pods: readonly Pod[], { demands, members }: Fleet): Pod[] {
  const known = new Map<string, (pod: Pod) => Pod>();
  return pods.map((pod) => {
    const demand = demands.get(pod.workload);
    if (!demand?.tried) return pod;
    const key = `${pod.workload} ${idOf(pod)}`;
    if (!known.has(key)) {
      const useless = members.values().filter((member) => triedLike(member, pod, demand));
      known.set(key, keepingOff([...useless.map(({ machine }) => machine.node)]));
    }
    return known.get(key)?.(pod) ?? pod;
  });
}

/** Stops a cause from waking machines, and gives its unsuccessful wakes as the reason. */
function stop(demand: Demand, at: number, more: string): Demand {
  const { tried = [] } = demand;
  const why = [...tried.map((one) => one.why), more].join("; ");
  return {
    ...demand,
    stopped: { at, why, shapes: [...new Set(tried.flatMap(({ shapes }) => shapes))], machine: tried.at(-1)?.machine ?? "" },
  };
}

/** Records a wake that did not help. Machines of one kind that woke together count as one attempt. */
export function withTried(demand: Demand, next: Tried): Demand {
  const { kind, machine, shapes } = next;
  const isSame = (one: Tried) =>
    one.machine === machine || (kind && one.kind?.digest === kind.digest && isAboutAsMuch(one.kind.amounts, kind.amounts));
  const earlier = demand.tried?.filter((one) => !isSame(one) && one.shapes.some((id) => shapes.includes(id))) ?? [];
  const remembered = { ...demand, tried: [...earlier, next].slice(-maxTried) };
  return remembered.tried.length < maxTried ? remembered : stop(remembered, next.at, `no more than ${maxTried} kinds of machine are tried`);
}

/** Judges wakes and causes against one snapshot of the cluster. */
export interface Judge {
  /** The record of a wake that did not help its cause. `undefined` if the wake helped, or if other pods have taken the room. */
  wakeOf(cause: string, machine: string): Tried | undefined;
  /** Stops a cause for which no kind of machine is left, or resumes a stopped cause. Returns the same object if nothing changes. */
  demand(demand: Demand): Demand;
}

/**
 * @param pending the pending pods by their cause
 * @param movesFor the causes for which a move is planned
 */
export function createJudge(
  { demands, members, now, wakes }: Fleet,
  load: Load,
  pending: ReadonlyMap<string, readonly PendingPod[]>,
  selects: Scheduling["selects"],
  movesFor: ReadonlySet<string>,
): Judge {
  let beside: ReturnType<typeof whyNotBeside> | undefined;
  const whyNotThere = (pod: Pod, template: Template, room: Room = template.room) => {
    beside ??= whyNotBeside(load.pending, load);
    return whyNot(pod.shape, template, room, selects) ?? beside(pod, template);
  };
  const anyFits = (pods: readonly Pod[], template: Template, room?: Room) => pods.some((pod) => !whyNotThere(pod, template, room));
  const distinct = new Map<string, PendingPod[]>();
  /** One pod of each shape. */
  const podsOf = (cause: string): PendingPod[] => {
    if (!distinct.has(cause)) distinct.set(cause, [...new Map(pending.get(cause)?.map((pod) => [pod.shape.id, pod])).values()]);
    return distinct.get(cause) ?? [];
  };
  const runs = (machine: string, cause: string) => members.get(machine)?.node?.pods.some(({ workload }) => workload === cause) ?? false;
  const unjudged = new Set(Object.values(wakes).flatMap(({ causes }) => causes));

  const isUntried = (member: Member, demand: Demand): boolean => {
    const { learned, scale, state } = member;
    if (scale?.by !== "lightsout" || state === "serving" || state === "away" || !learned.template) return false;
    const open = podsOf(demand.cause).filter((pod) => !triedLike(member, pod, demand));
    return anyFits(open, learned.template);
  };
  /** The machines whose template has changed after `since`, and now fits a pod of the cause. */
  const fitAnew = (cause: string, since: number): Member[] => {
    const pods = podsOf(cause);
    const fits = ({ learned: { template, templateAt = 0 } }: Member) => template && templateAt > since && anyFits(pods, template);
    return pods.length === 0 ? [] : members.values().filter(fits).toArray();
  };
  /** Whether a machine that was tried is awake and has room. The scheduler then shows whether its change helps, without another wake. */
  const isOnTrial = ({ name, node }: Member, { cause, tried = [] }: Demand): boolean =>
    tried.some(({ machine }) => machine === name) && takesPods(node) && anyFits(podsOf(cause), node.template, node.free);
  /** Whether a stop no longer applies: a pod has been scheduled on the woken machine after all, or the pods have changed. */
  const isOutdated = (cause: string, { machine = "", shapes = [] }: NonNullable<Demand["stopped"]>): boolean =>
    runs(machine, cause) || podsOf(cause).some((pod) => !shapes.includes(idOf(pod)));

  return {
    wakeOf(cause, machine) {
      const pods = podsOf(cause);
      const member = members.get(machine);
      if (!pods[0] || !takesPods(member?.node) || runs(machine, cause)) return undefined;
      const { free, template } = member.node;
      const before = member.learned.template ?? template;
      const tried = (why: string) => ({ machine, at: now, why: `${machine} was woken for it${why}`, shapes: [...new Set(pods.map(idOf))] });
      const kind = { digest: digestOf(before), amounts: before.room.amounts };
      if (anyFits(pods, template, free)) return { ...tried(" and has room, but the scheduler put none of its pods there"), kind };
      if (anyFits(pods, template)) return undefined;
      const misfit = whyNotThere(pods[0], template);
      const hasOtherDaemons =
        !isSameJson(before.daemons, template.daemons) && pods.some(({ shape }) => !whyNot(shape, before, before.room, selects));
      if (anyFits(pods, before) || hasOtherDaemons) return { ...tried(`, but has changed: ${misfit}`), kind };
      // The machine was woken for the pods that are in the way, so the pending pods were never meant to fit.
      if (demands.get(cause)?.moves || movesFor.has(cause)) return undefined;
      // A machine's free storage is known only while the machine is awake.
      return pods.every(({ shape }) => shape.basis && whyNot(shape, template, template.room, selects))
        ? tried(`, but ${misfit}`)
        : undefined;
    },
    demand(demand) {
      const { cause, failed = [], stopped, tried } = demand;
      const afresh = { ...demand, failed: undefined, stopped: undefined, tried: undefined };
      if (stopped && !stopped.shapes) {
        return failed.some(({ machine }) => members.get(machine)?.state === "serving") ? { ...afresh, tried } : demand;
      }
      if ((stopped && isOutdated(cause, stopped)) || tried?.some(({ machine }) => runs(machine, cause))) return afresh;
      const changed = stopped ? fitAnew(cause, stopped.at) : [];
      if (stopped && changed.length > 0) {
        const at = Math.max(...changed.map(({ learned }) => learned.templateAt ?? 0));
        return changed.every((member) => isOnTrial(member, demand)) ? { ...demand, stopped: { ...stopped, at } } : afresh;
      }
      const pods = podsOf(cause);
      if (!tried || tried.length >= maxTried || pods.length === 0 || demand.dormant) return demand;
      if (!pods.some((pod) => tried.some(({ shapes }) => shapes.includes(idOf(pod))))) return afresh;
      const isAnyLeft = members.values().some((member) => isUntried(member, demand));
      if (stopped) return isAnyLeft ? { ...demand, stopped: undefined } : demand;
      const isAllTried = pods.every((pod) => tried.some(({ shapes }) => shapes.includes(idOf(pod))));
      return isAnyLeft || !isAllTried || unjudged.has(cause) ? demand : stop(demand, now, "no other kind of sleeping machine fits");
    },
  };
}
