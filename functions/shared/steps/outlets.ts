import type { Outlet } from "#adapters/power/mains/port.ts";
import { type Act, type ActOutcome, type Observation, RefusedError, type Step, TerminalError } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { requireSilent } from "../probes/cut.ts";
import { bmcAnswers, outletStates } from "../probes/mains.ts";
import { type OutletNames, outletListPrefix } from "../rules/journals.ts";
import { actUnder, type PremiseOption } from "./premise.ts";
import { type Adapt, onlyIf } from "./steps.ts";

// A resumed run executes its runbook again, perhaps with other outlets in the configuration. So a step records the outlets' names, and the
// actions follow that record. Otherwise an outlet that was added in the meantime could make the machine lose power a second time.

type Feeding = Pick<PublicPorts, "inventory" | "mains" | "power">;

function outletOf(machine: string, name: string, { mains }: Feeding): Outlet {
  const found = mains.outlets(machine).find((one) => one.name === name);
  if (!found) throw new RefusedError(`${name} is no longer an outlet of ${machine} in lightsout.yaml`);
  return found;
}

/** Switches one outlet. */
function switchOutlet(machine: string, name: string, to: "on" | "off", ports: Feeding): Act {
  const outlet = () => outletOf(machine, name, ports);
  const look =
    (ifUnknown: Observation["is"]): Act["observe"] =>
    async (signal) => {
      const { raw, seems, state } = await outlet().state(signal);
      return {
        is: (seems ?? state) === to ? "done" : state === "unknown" ? ifUnknown : "not-done",
        seen: `${name} is ${state === "unknown" ? raw : state}`,
      };
    };
  return {
    machine,
    verb: `mains-${to}`,
    // Some drivers report `unknown` for an outlet that has been off for a long time. Switching it on is harmless if it is already on.
    before: look(to === "on" ? "not-done" : "cannot-tell"),
    observe: look("cannot-tell"),
    perform: async (permit) => (await outlet()[to](permit)).answer,
    // A PDU may delay an outlet, to spread the inrush currents.
    latency: "20s",
    settle: "45s",
    undo: to === "off" ? `lightsout power on ${machine}` : `lightsout power off ${machine} --hard`,
  };
}

/**
 * Repeats the off command to an outlet that only seems off, because its reading is old. Somebody else turned the outlet off, so this leaves
 * no pending cleanup and does not count as forcing the machine off.
 */
const repeatOff = (machine: string, name: string, ports: Feeding): Act => ({
  ...switchOutlet(machine, name, "off", ports),
  async before(signal) {
    const { raw, seems } = await outletOf(machine, name, ports).state(signal);
    return { is: seems ? "not-done" : "done", seen: `${name} is ${raw}` };
  },
  within: "1m",
});

/** Switches on an outlet whose state cannot be read. That is harmless if it is already on. */
const switchOnUnread = (machine: string, name: string, ports: Feeding): Act => ({
  ...switchOutlet(machine, name, "on", ports),
  before: async () => ({ is: "not-done", seen: `${name} cannot be read` }),
  perform: async (permit) => (await outletOf(machine, name, ports).on(permit, { skipsReading: true })).answer,
  within: "1m",
});

/** Wraps the action that turns off an outlet of a machine that was shut down. The run ends if a service on the machine responds. */
function whileDown(machine: string, act: Act, ports: Pick<PublicPorts, "inventory" | "os">): Act {
  const before: Act["observe"] = async (signal) => ({ ...(await (act.before ?? act.observe)(signal)), isDown: true });
  return onlyIf((signal) => requireSilent(machine, ports, signal), { ...act, before });
}

/** Options for turning off the outlets of a machine. */
export interface HowToCut extends PremiseOption {
  /** The machine was shut down, so nothing is interrupted. If a service on it responds by then, the run ends and the outlets stay on. */
  readonly isDown?: boolean;
  /** Applied to each action until one outlet has been turned off. */
  readonly first?: Adapt;
  /** Applied to the action of every outlet. */
  readonly each?: Adapt;
  /** Replaces `actUnder` until one outlet has been turned off. Use it if the machine must still be drained at that moment. */
  readonly performFirst?: Step["act"];
}

const isCalledOff = (code: ActOutcome["code"]): code is "restarted" | "not-needed" => code === "restarted" || code === "not-needed";

/**
 * Turns the outlets off, each in its own action, and stops at the first that fails. The run's pending cleanup names the outlets that the
 * run turned off, so an outlet that somebody else had turned off is not turned on later. A failure has `isUnconfirmed` if the machine may
 * have lost power.
 */
export async function switchOutletsOff(
  machine: string,
  step: Step,
  ports: Feeding & Pick<PublicPorts, "os">,
  { each = (act) => act, first, isDown, performFirst, premise }: HowToCut,
): Promise<ActOutcome> {
  let outcome: ActOutcome = { result: "already", seen: "no mains" };
  const perform = (name: string, act: Act) => actUnder(premise, step, name, act);
  const switchOff = (name: string, act: Act) => {
    const cut = isDown ? whileDown(machine, act, ports) : act;
    return outcome.result === "already" ? (performFirst ?? perform)(name, first?.(cut) ?? cut) : perform(name, cut);
  };
  const names = await step.read<OutletNames>(`${outletListPrefix} off`, () => namesOf(machine, ports));
  const unsure = await step.read("which of them only seem off", async (signal) =>
    (await outletStates(machine, ports, signal)).flatMap(({ name, seems }) => (seems ? name : [])),
  );
  for (const name of names) {
    if (unsure.includes(name)) {
      const repeated = await switchOff(`make sure that ${name} is off`, repeatOff(machine, name, ports));
      if (isCalledOff(repeated.code)) return repeated;
    }
    const outlets = [...new Set([...(step.left("no-mains")?.outlets ?? []), name])];
    const leaves = { kind: "no-mains", machine, outlets, undo: `lightsout power on ${machine}` } as const;
    const act: Act = { ...switchOutlet(machine, name, "off", ports), leaves, within: "1m" };
    const { code, isUnconfirmed, result, seen } = await switchOff(`switch ${name} off`, each(act));
    if (isUnconfirmed) return { result, seen: `${name} was told to turn off, but did not confirm it (${seen})`, isUnconfirmed };
    if (result === "left-undone" && outcome.result === "done")
      return { result, seen: `${name} could not be turned off, but another outlet was (${seen})`, isUnconfirmed: true };
    if (result === "left-undone") return { result, seen: `${name} could not be turned off` };
    if (isCalledOff(code)) return { code, result, seen };
    if (result === "done") outcome = { result, seen: "no mains" };
  }
  return outcome;
}

/**
 * Turns on the outlets that this run or an earlier one has turned off, or all outlets if none is on. An outlet that fails does not keep the
 * others off: it is retried last, and then an operator is asked. An outlet that a run has turned off gets the on command even if its state
 * cannot be read. Returns whether any outlet had to be turned on.
 *
 * @param how `as` names the steps; with `back on`, only outlets that a run has turned off are turned on. `first` is applied to each action
 * until one outlet has been turned on
 */
export async function restoreMains(
  machine: string,
  step: Step,
  ports: Feeding,
  { as = "on", first = (act) => act, premise }: PremiseOption & { readonly as?: "on" | "back on"; readonly first?: Adapt } = {},
): Promise<boolean> {
  const names = await step.read<OutletNames>(`${outletListPrefix} ${as}`, (signal) => {
    const marked = step.left("no-mains")?.outlets ?? [];
    return marked.length > 0 || as === "back on" ? markedOutlets(machine, marked, ports, signal) : allIfNoMains(machine, ports, signal);
  });
  let isSwitched = false;
  const adapted = (act: Act): Act => (isSwitched ? act : first(act));
  const actOn = (name: string): Act => adapted(switchOutlet(machine, name, "on", ports));
  const failed: string[] = [];
  for (const name of names) {
    let { isUnconfirmed, result } = await actUnder(premise, step, `switch ${name} ${as}`, { ...actOn(name), within: "2m" });
    if (result === "left-undone" && !isUnconfirmed && (await isCutAndUnreadable(machine, name, step, ports, as)))
      ({ result } = await actUnder(
        premise,
        step,
        `switch ${name} ${as}, without a reading`,
        adapted(switchOnUnread(machine, name, ports)),
        {
          attempts: 1,
        },
      ));
    if (result === "left-undone") failed.push(name);
    isSwitched ||= result === "done";
  }
  for (const name of failed) {
    const { result } = await actUnder(premise, step, `switch ${name} ${as}, once more`, actOn(name));
    if (result === "left-undone")
      throw new TerminalError(`${name} could not be turned on`, { hint: "Run `lightsout doctor` to check the outlet" });
    isSwitched = true;
  }
  await step.run(`its outlets are ${as}`, () => undefined, { clears: "no-mains" });
  return isSwitched;
}

function isCutAndUnreadable(machine: string, name: string, step: Step, ports: Feeding, as: string): Promise<boolean> {
  return step.read(`see whether ${name} is unreadable before it is ${as}`, async (signal) => {
    if (!step.left("no-mains")?.outlets?.includes(name)) return false;
    return (await outletStates(machine, ports, signal)).some((one) => one.name === name && one.state === "unknown");
  });
}

/** The outlets that a run has turned off. If one has been renamed since, returns every outlet that is not on, as any of them may be it. */
async function markedOutlets(machine: string, marked: readonly string[], ports: Feeding, signal: AbortSignal): Promise<readonly string[]> {
  const names = namesOf(machine, ports);
  if (marked.every((name) => names.includes(name))) return names.filter((name) => marked.includes(name));
  return (await outletStates(machine, ports, signal)).flatMap(({ name, state }) => (state === "on" ? [] : name));
}

/** All outlets if none is on. Returns none if an outlet's state is unknown but the BMC responds, because the BMC can start the machine. */
async function allIfNoMains(machine: string, ports: Feeding, signal: AbortSignal): Promise<readonly string[]> {
  const states = (await outletStates(machine, ports, signal)).map(({ state }) => state);
  if (states.includes("on")) return [];
  const mayStart = states.includes("unknown") && ports.inventory.machine(machine).bmc && (await bmcAnswers(machine, ports, signal));
  return mayStart ? [] : namesOf(machine, ports);
}

const namesOf = (machine: string, { mains }: Feeding): string[] => mains.outlets(machine).map(({ name }) => name);
