import { allMachines } from "#adapters/inventory/port.ts";
import { counted, DeviceError, explain, filterAsync, ifAnswered, listed, plural, RefusedError, UnsupportedError } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { controlPlanesOf } from "../../shared/probes/etcd-picture.ts";
import { hasMajority } from "../../shared/rules/etcd.ts";
import { sleepNow } from "../../shared/steps/sleeper.ts";
import { stagesOf } from "../rules/stages.ts";

/** The plan for starting the site after a blackout, as it is shown to an operator. */
export type ColdPlan = {
  /** Machines that are off, or whose BMC does not answer yet. */
  readonly stages: readonly { readonly name: string; readonly machines: readonly string[]; readonly etcd: boolean }[];
  /**
   * Sleeping machines that are off. They start last, so that the other machines get the available power first. Absent if there are none.
   */
  readonly asleep?: readonly string[];
  /** The machines of the stages that were shut down to save battery. Absent if there are none. */
  readonly shutDown?: readonly string[];
  readonly on: readonly string[];
  /** The machines that are left alone, and why. */
  readonly left: { readonly [machine: string]: string };
  /** The machines in `left` that are off and wait for their UPS. Absent if there are none. */
  readonly onBattery?: readonly string[];
  /** The machines in `left` that must be powered on manually. Absent if there are none. */
  readonly manual?: readonly string[];
  /** The machines in `left` that are off and have trust `observe`. Absent if there are none. */
  readonly observed?: readonly string[];
  /** The machines to start that are claimed by a parked run. Absent if there are none. */
  readonly paused?: readonly string[];
  /** The number of etcd voters, and those in `left` that are down. Absent if none of them is. */
  readonly voters?: { readonly count: number; readonly missing: readonly string[] };
};

/** Finds the machines that are off and may be powered on, in the order in which they are started. */
export async function planColdStart(ports: Ports, signal: AbortSignal): Promise<ColdPlan> {
  const machines = allMachines(ports.inventory);
  const found = new Map(await Promise.all(machines.map(async ({ name }) => [name, await stateOf(name, ports, signal)] as const)));
  const isOff = (name: string) => found.get(name)?.is === "off";
  const asleep = new Set(await filterAsync([...found.keys()].filter(isOff), async (name) => (await sleepNow(name, ports)) !== null));
  const off = (name: string) => isOff(name) && !asleep.has(name);
  const stages = stagesOf(machines, ports.policy.coldStart.pools).map((stage) => ({ ...stage, machines: stage.machines.filter(off) }));
  const onBattery = [...found].flatMap(([name, { is }]) => (is === "on-battery" ? [name] : []));
  const shutDown = await filterAsync([...found.keys()].filter(off), (name) => ports.restrictions.isMeantToBeOff(name));
  const manual = [...found].flatMap(([name, { isManual }]) => (isManual ? [name] : []));
  const observed = [...found].flatMap(([name, { isObserved }]) => (isObserved ? [name] : []));
  const isPaused = async (name: string): Promise<boolean> => (await ports.restrictions.parkedRunOn(name)) !== undefined;
  const paused = await filterAsync([...found.keys()].filter(isOff), isPaused);
  const voters = await filterAsync(controlPlanesOf(ports), async (name) => !(await ports.restrictions.removals.isRemoved(name)));
  const skippedVoters = voters.filter((name) => !isOff(name) && found.get(name)?.is !== "on");
  const down = await filterAsync(skippedVoters, (name) => isDown(name, ports, signal));
  // The inventory may list other control planes than etcd does, so an API that serves overrules the count.
  const missing = down.length > 0 && (await ifAnswered(() => ports.cluster.nodes(signal))) ? [] : down;
  return {
    stages,
    ...(missing.length > 0 && { voters: { count: voters.length, missing } }),
    ...(manual.length > 0 && { manual }),
    ...(observed.length > 0 && { observed }),
    ...(paused.length > 0 && { paused }),
    ...(shutDown.length > 0 && { shutDown }),
    ...(onBattery.length > 0 && { onBattery }),
    ...(asleep.size > 0 && { asleep: [...asleep] }),
    on: [...found].flatMap(([name, { is }]) => (is === "on" ? [name] : [])),
    left: Object.fromEntries([...found].flatMap(([name, { is, why }]) => (is === "left" || is === "on-battery" ? [[name, why]] : []))),
  };
}

type PowerAtStart = {
  readonly is: "off" | "on" | "left" | "on-battery";
  readonly why: string;
  readonly isManual?: true;
  readonly isObserved?: true;
};

/** Why a cold start must leave the machine alone. */
export const whyLeftAlone = (machine: string, { restrictions }: Ports) => restrictions.whyLeftAlone(machine, { isColdStart: true });

/** Whether a cold start may power the machine on now. */
export async function stateOf(machine: string, ports: Ports, signal: AbortSignal): Promise<PowerAtStart> {
  const against = await whyLeftAlone(machine, ports);
  if (against !== undefined) return { is: "left", why: against };
  const power = await powerOf(machine, ports, signal);
  if (power.is !== "off") return power;
  if (await ports.restrictions.isObserved(machine))
    return { is: "left", why: `its trust is observe: lightsout trust ${machine} ask`, isObserved: true };
  const battery = await ports.shed.whyNoColdStart(machine, ports.supplies);
  return battery === undefined ? power : { is: "on-battery", why: battery };
}

/** The power state of the machine, regardless of holds and other restrictions. */
export async function powerOf(machine: string, ports: Ports, signal: AbortSignal): Promise<PowerAtStart> {
  try {
    const { raw, state } = await ports.power.of(machine).state(signal);
    return { is: state === "on" ? "on" : "off", why: `power ${raw}` };
  } catch (error) {
    if (error instanceof UnsupportedError) return { is: "left", why: "no BMC: power it on manually", isManual: true };
    // After a blackout the BMCs have to start too, so a machine with an unresponsive BMC counts as off.
    if (error instanceof DeviceError) return { is: "off", why: explain(error) };
    throw error;
  }
}

/** Whether nothing shows that the machine runs. */
export async function isDown(machine: string, ports: Ports, signal: AbortSignal): Promise<boolean> {
  if ((await powerOf(machine, ports, signal)).is === "on") return false;
  return !(await ports.os.signsOfLife(machine, signal)).some(({ answered }) => answered);
}

/** Lists machines that the plan leaves alone, each with the reason. */
export const withReasons = (machines: readonly string[], { left }: ColdPlan): string =>
  listed(machines.map((machine) => `${machine} (${left[machine]})`));

/** Refuses a plan that leaves etcd without a majority. Control planes that an operator is asked to power on count as running. */
export function requireMajority(plan: ColdPlan): void {
  const { manual = [], voters } = plan;
  if (!voters) return;
  const skipped = voters.missing.filter((machine) => !manual.includes(machine));
  const running = voters.count - skipped.length;
  if (hasMajority(running, voters.count)) return;
  const count = `${running} of ${counted(voters.count, "etcd voter")} would run, which is not a majority`;
  throw new RefusedError(`${count}. Skipped: ${withReasons(skipped, plan)}`, {
    hint: "Remove what blocks the skipped control planes, or power them on manually. Then repeat the cold start",
  });
}

/** The approval request for a plan; `undefined` if no machine is to be powered on, by Lightsout or by hand. */
export function questionOf(
  { asleep = [], manual = [], observed = [], paused = [], stages }: ColdPlan,
  { policy }: Ports,
): string | undefined {
  const { length } = stages.flatMap(({ machines }) => machines);
  if (length + asleep.length === 0) {
    if (manual.length === 0) return undefined;
    return `Lightsout cannot power on ${listed(manual)}. Power on manually what is off. Then check that the site is running?`;
  }
  const sleepers = counted(asleep.length, "sleeping machine");
  const order = length > 1 ? `, ${policy.coldStart.stagger} apart, in this order` : "";
  const sentences = [
    length === 0 ? `Wake and check ${sleepers}, even after a power loss?` : `Power on ${counted(length, "machine")}${order}?`,
  ];
  if (length > 0 && asleep.length > 0)
    sentences.push(`Then ${sleepers} ${plural(asleep.length, "is", "are")} woken and checked, even after a power loss.`);
  if (manual.length > 0) sentences.push(`Lightsout cannot power on ${listed(manual)}. Power on manually what is off.`);
  if (observed.length > 0)
    sentences.push(`Skipped at trust observe: ${listed(observed)}. To include a machine, decline, set its trust to ask, and try again.`);
  if (paused.length > 0) sentences.push(`${listed(paused)} may stay off until you resume a paused run: see lightsout attention.`);
  return sentences.join(" ");
}
