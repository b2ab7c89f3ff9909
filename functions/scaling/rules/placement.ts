import type { Load, Pod, Room, Scheduling, Template } from "#adapters/scheduling/port.ts";
import { humanDuration, listed } from "#events";
import { type Candidate, fill, type Offer, steerFounders } from "./filling.ts";
import { whyNot } from "./fit.ts";
import { createNeighbours } from "./neighbours.ts";
import { byText, classify, constrainedFirst, type Group, type Kind, type Packed, pack, subtract } from "./packing.ts";

/** A machine that takes pods without being woken. */
export interface Host {
  machine: string;
  template: Template;
  free: Room;
  /** The pods that are already there, for `onePerNode`. */
  pods?: readonly Pod[];
}

/** A machine that may be woken. */
export interface Sleeper {
  machine: string;
  template: Template;
  watts?: number | undefined;
  bootMs: number;
  /** How often the machine was woken, as a measure of its wear. */
  wakes: number;
  /** The machine has had repeated unplanned outages, so it is woken only if no other sleeping machine fits. */
  isOffender?: boolean | undefined;
}

/** The pods that wait, and the machines that could take them. */
export interface Placing {
  pods: readonly Pod[];
  serving: readonly Host[];
  /** Machines that are waking or returning to service. Their order only breaks ties between machines that are alike. */
  coming: readonly Host[];
  sleepers: readonly Sleeper[];
  selects: Scheduling["selects"];
  /** All Nodes, for the pods that depend on where other pods run. By default, those of `serving` and `coming`. */
  nodes?: Load["nodes"] | undefined;
  /**
   * Called once for a sleeping machine when it would be chosen. A string vetoes the wake. `undefined` means that the machine now counts as
   * woken.
   */
  admit?: (machine: string) => string | undefined;
}

/** Where the pods would go, and which machines must wake for that. */
export interface Placement {
  /** The machine of each pod that has one. */
  on: ReadonlyMap<string, string>;
  /** The pods that a machine in service takes at once. More may follow there after pods run on the machines that are starting. */
  atOnce: ReadonlySet<string>;
  wakes: readonly { machine: string; workloads: readonly string[]; pods: number; why: string }[];
  vetoed: ReadonlyMap<string, string>;
}

/** Sorts sleeping machines by watts (unknown last), boot time, wear and name. Machines with repeated outages come last. */
export const byCost = (a: Sleeper, b: Sleeper): number =>
  Number(a.isOffender ?? false) - Number(b.isOffender ?? false) ||
  (a.watts ?? Number.MAX_VALUE) - (b.watts ?? Number.MAX_VALUE) ||
  a.bootMs - b.bootMs ||
  a.wakes - b.wakes ||
  byText(a.machine, b.machine);

type Asleep = Candidate & { readonly sleeper: Sleeper };

/** Two machines count as equally wasteful if their used shares differ by less than this factor. */
const alike = 0.98;
/** Each attempt to drop a machine from the plan packs all machines again. This limits how many machines are repacked in one plan. */
const maxRepacked = 1000;

const byWaste = (a: Packed, b: Packed) => a.idleDevices - b.idleDevices || b.used - a.used || b.pods - a.pods;
const wastesMore = (a: Packed, b: Packed) => (a.idleDevices - b.idleDevices || b.used * alike - a.used) > 0;
const least = <One>(all: readonly One[], by: (a: One, b: One) => number) => all.reduce((best, one) => (by(one, best) < 0 ? one : best));

/** Uses a total order, so that the result depends neither on the order of the machines nor on a machine that stays empty. */
const bestComing = (offers: readonly Offer<Candidate>[]) =>
  least(offers, (a, b) => byWaste(a.packed, b.packed) || byText(a.one.kind.key, b.one.kind.key));

function bestSleeper(all: readonly Offer<Asleep>[]): Offer<Asleep> {
  const reliable = all.filter(({ one }) => !one.sleeper.isOffender);
  const offers = reliable.length > 0 ? reliable : all;
  const best = least(offers, (a, b) => byWaste(a.packed, b.packed));
  const close = offers.filter(({ packed }) => !wastesMore(packed, best.packed));
  return least(close, (a, b) => b.packed.pods - a.packed.pods || byCost(a.one.sleeper, b.one.sleeper));
}

/**
 * Places pods on the machines in service, then on those in `coming`, then on the sleeping machines that waste least and cost least. If the
 * chosen machines are passed as `coming` to the next plan, that plan wakes nothing more.
 */
export function place(placing: Placing): Placement {
  const on = new Map<string, string>();
  const vetoed = new Map<string, string>();
  if (placing.pods.length === 0) return { on, atOnce: new Set(), wakes: [], vetoed };
  const { groups, neighbours, order, serving, coming, sleepers } = prepare(placing);
  steerFounders(groups, [...serving, ...coming, ...sleepers], neighbours);
  const left = groups.map(({ pods }) => pods.length);
  const onServing = serving.map((one) => {
    const packed = pack(one.kind, left, undefined, neighbours.seatOn(one.template));
    subtract(left, packed);
    return { one, packed };
  });
  const served = fill({ order, neighbours, machines: [], best: bestComing }, { left, open: onServing });
  const afterServing = neighbours.mark();

  const asked = new Set<string>();
  const admits = ({ machine }: Candidate) => {
    const veto = asked.has(machine) ? undefined : placing.admit?.(machine);
    asked.add(machine);
    if (veto !== undefined) vetoed.set(machine, veto);
    return !vetoed.has(machine);
  };
  const asComing = (woken: readonly Asleep[]) => {
    const machines = [...coming, ...woken];
    neighbours.undo(afterServing);
    for (const { template } of machines) neighbours.join(template);
    return { woken, ...fill({ order, neighbours, machines, best: bestComing }, served) };
  };
  /** Adds sleeping machines until the next plan, which sees them as `coming`, would add none. Then removes those that are not needed. */
  const complete = (begun: readonly Asleep[], accepts?: typeof admits) => {
    let plan = asComing(begun);
    for (;;) {
      const woken = new Set(plan.woken);
      const others = sleepers.filter((one) => !woken.has(one));
      const { chosen } = fill({ order, neighbours, machines: others, best: bestSleeper, accepts }, plan);
      if (chosen.length === 0) break;
      plan = asComing([...woken, ...chosen.map(({ one }) => one)]);
    }
    let repacked = 0;
    for (const one of plan.woken) {
      if (repacked >= maxRepacked || !othersHaveRoom(one, plan.chosen, groups)) continue;
      repacked += plan.chosen.length;
      const without = asComing(plan.woken.filter((other) => other !== one));
      if (without.left.every((count, at) => count === 0 || (count <= (plan.left[at] ?? 0) && !fitsOn(one.kind, at)))) plan = without;
    }
    const busy = new Set(plan.chosen.map(({ one }) => one));
    return { open: plan.open, woken: plan.woken.filter((one) => busy.has(one)) };
  };
  // The first plan ignores the power caps, so that a machine which turns out not to be needed does not count against them.
  const wished = complete([]);
  const refused = wished.woken.findIndex((one) => !admits(one));
  const { open, woken } = refused < 0 ? wished : complete(wished.woken.slice(0, refused), admits);

  const waiting = groups.map(({ pods }) => pods.toReversed());
  const wakes = new Map<Candidate, Placement["wakes"][number]>();
  const asleep = new Map<Candidate, Sleeper>(woken.map((one) => [one, one.sleeper]));
  const assign = ({ machine }: Candidate, takes: Packed["takes"]) => {
    const pods = takes.flatMap(({ group, count }) => waiting[group.at]?.splice(-count) ?? []);
    for (const { name } of pods) on.set(name, machine);
    return pods;
  };
  for (const { one, packed } of served.open) assign(one, packed.takes);
  const atOnce = new Set(on.keys());
  for (const [at, { one, packed }] of open.entries()) {
    const pods = assign(one, packed.takes.slice(served.open[at]?.packed.takes.length));
    const sleeper = asleep.get(one);
    if (!sleeper) continue;
    const workloads = [...new Set(pods.map(({ workload }) => workload))].sort();
    wakes.set(one, { machine: one.machine, workloads, pods: pods.length, why: whyThis(sleeper, one.kind, packed) });
  }
  return { on, atOnce, wakes: woken.flatMap((one) => wakes.get(one) ?? []), vetoed };
}

function prepare(placing: Placing) {
  const neighbours = createNeighbours(placing);
  const { groups, kindOf } = classify(placing.pods, placing.selects, neighbours.tiesOf);
  const candidate = ({ machine, template, free, pods }: Host): Candidate => ({ machine, template, kind: kindOf(template, free, pods) });
  const serving = placing.serving.map(candidate).sort((a, b) => a.kind.devices - b.kind.devices || byText(a.machine, b.machine));
  const coming = placing.coming.map(candidate);
  const sleepers = placing.sleepers.toSorted(byCost).map(
    (sleeper): Asleep => ({
      machine: sleeper.machine,
      template: sleeper.template,
      kind: kindOf(sleeper.template, sleeper.template.room),
      sleeper,
    }),
  );
  const order = groups.toSorted(constrainedFirst([...coming, ...sleepers].map(({ kind }) => kind)));
  const rank = groups.map(() => 0);
  for (const [position, { at }] of order.entries()) rank[at] = position;
  for (const { fits } of new Set([...serving, ...coming, ...sleepers].map(({ kind }) => kind)))
    fits.sort((a, b) => (rank[a.group.at] ?? 0) - (rank[b.group.at] ?? 0));
  return { groups, neighbours, order, serving, coming, sleepers };
}

const fitsOn = (kind: Kind, at: number) => kind.fits.some(({ group }) => group.at === at);

/**
 * Whether other chosen machines have room for this machine's pods. Only the last ones are tried: they have the most room, and earlier
 * machines were filled while these pods were still unplaced.
 */
function othersHaveRoom(machine: Candidate, chosen: readonly Offer<Candidate>[], groups: readonly Group[]): boolean {
  const at = chosen.findIndex(({ one }) => one === machine);
  if (at < 0) return false;
  const left = groups.map(() => 0);
  for (const { group, count } of chosen[at]?.packed.takes ?? []) left[group.at] = count;
  const last = chosen.slice(Math.max(at + 1, chosen.length - Math.ceil((4 * maxRepacked) / chosen.length)));
  for (const { one, packed } of last) subtract(left, pack(one.kind, left, packed));
  return left.every((count) => count === 0);
}

const percent = ({ used }: Packed) => `${Math.min(100, Number((used * 100).toPrecision(2)))} %`;

function whyThis(sleeper: Sleeper, { devices }: Kind, packed: Packed): string {
  const busy = devices > 0 ? `${devices - packed.idleDevices} of its ${devices} devices and ` : "";
  const draws = sleeper.watts === undefined ? "" : `draws ${sleeper.watts} W and `;
  return `the pods use ${busy}${percent(packed)} of its cores and memory; it ${draws}boots in ${humanDuration(sleeper.bootMs)}`;
}

/** For each sleeping machine, except the one that was chosen for the pod, says why the pod is not placed there. */
export function whyNotOthers(pod: Pod, placing: Placing, placement: Placement): ({ readonly machine: string } & Reason)[] {
  const target = placement.on.get(pod.name);
  const pods = target === undefined ? [] : placing.pods.filter(({ name }) => placement.on.get(name) === target);
  const { groups, sleepers } = prepare({ ...placing, pods, serving: [], coming: [] });
  const counts = groups.map((group) => group.pods.length);
  const chosen = sleepers.find(({ machine }) => machine === target);
  const woken = new Set(placement.wakes.map(({ machine }) => machine));
  const offer = (one: Asleep) => ({ one, packed: pack(one.kind, counts) });
  const but = (one: Asleep): string | Reason => {
    if (woken.has(one.machine)) return "it is being woken for other pods";
    if (chosen) return whyWorse(offer(one), offer(chosen));
    return target === undefined ? "the pod is not part of the plan" : `${target} has room and does not need to be woken`;
  };
  return sleepers
    .filter((one) => one !== chosen)
    .map((one) => {
      const { machine, template } = one.sleeper;
      const misfit = whyNot(pod.shape, template, template.room, placing.selects);
      if (misfit) return { machine, why: `does not fit: ${misfit}` };
      const found = placement.vetoed.get(machine) ?? but(one);
      const reason = typeof found === "string" ? { why: found } : found;
      return { machine, ...reason, why: `fits, but ${reason.why}` };
    });
}

/** Why a machine was not chosen. The figures are separate, so that machines with the same reason can be grouped. */
export interface Reason {
  readonly why: string;
  readonly figures?: string;
}

function whyWorse(
  { one: { sleeper: other }, packed }: Offer<Asleep>,
  { one: { sleeper: chosen }, packed: best }: Offer<Asleep>,
): string | Reason {
  const than = (what: string, ours: string | number, theirs: string | number) => ({
    why: `it ${what} than ${chosen.machine}`,
    figures: `${ours} vs. ${theirs}`,
  });
  if (other.isOffender && !chosen.isOffender) return "it has had repeated unplanned outages";
  if (packed.pods < best.pods) return than("takes fewer of the pods", packed.pods, best.pods);
  if (packed.idleDevices > best.idleDevices) return than("leaves more devices idle", packed.idleDevices, best.idleDevices);
  if (wastesMore(packed, best)) return than("wastes more cores and memory", `${percent(packed)} used`, percent(best));
  if (wastesMore(best, packed) || byCost(other, chosen) < 0) return `${chosen.machine} is a better fit for all pending pods together`;
  if (other.watts !== chosen.watts)
    return other.watts === undefined ? "its power draw is unknown" : than("draws more power", `${other.watts} W`, `${chosen.watts} W`);
  if (other.bootMs !== chosen.bootMs) return than("boots slower", humanDuration(other.bootMs), humanDuration(chosen.bootMs));
  if (other.wakes !== chosen.wakes) return than("was woken more often", other.wakes, chosen.wakes);
  return `${chosen.machine} is an equally good fit and comes first by name`;
}

/** A kubelet runs some hundreds of pods. Without these limits, anybody who can create pods could make the check take very long. */
export const maxMoving = 1000;
/** A pod whose demands are longer than this as JSON fits nowhere. */
export const longestShape = 10_000;

/**
 * Whether the pods of the Node `own` fit on the other Nodes that accept pods. `fits: true` can be wrong, because `Cluster.load` leaves out
 * volumes and DRA devices. `fits: false` can be wrong, because a better packing might exist.
 */
export function spareCapacity({ nodes }: Load, own: string): { fits: boolean; why: string } {
  const moving = nodes.get(own)?.pods ?? [];
  if (moving.length > maxMoving) {
    return { fits: false, why: `${moving.length} pods would have to move, and Lightsout checks capacity for at most ${maxMoving}` };
  }
  const serving = [...nodes].flatMap(([name, node]) => (name !== own && node.ready && !node.cordoned ? { machine: name, ...node } : []));
  const pods = moving.filter(({ shape }) => JSON.stringify(shape).length <= longestShape);
  const { on } = place({ pods, serving, coming: [], sleepers: [], nodes, selects: () => false });
  const left = moving.map(({ name }) => name).filter((name) => !on.has(name));
  if (left.length > 0) return { fits: false, why: `no other node has room for ${listed(left)}` };
  return { fits: true, why: `${moving.length} pods fit on ${serving.length} other nodes` };
}
