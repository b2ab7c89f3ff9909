import {
  commandText,
  type Duration,
  type EventDefinition,
  explain,
  filterAsync,
  isDecidedByPerson,
  lightsout,
  listed,
  milliseconds,
  powerOnRequested,
  RefusedError,
  type Step,
  TerminalError,
  wakeRequested,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { agreement, wakeOf } from "../../shared/probes/cold-start.ts";
import { canAskEtcd } from "../../shared/probes/etcd-picture.ts";
import { bootTimeout } from "../../shared/probes/lost.ts";
import type { EtcdHealth } from "../../shared/rules/etcd.ts";
import { clusterAnswersStep } from "../../shared/rules/journals.ts";
import { hasNoProofOfBoot } from "../../shared/steps/alive.ts";
import { endsOf } from "../../shared/steps/dispatch.ts";
import { etcdNow } from "../../shared/steps/etcd.ts";
import type { Stage } from "../rules/stages.ts";
import { type ColdPlan, isDown, powerOf, questionOf, requireMajority, stateOf, whyLeftAlone, withReasons } from "./cold-start-plan.ts";

const childOf = (machine: string) => `switch ${machine} on`;

/**
 * Asks an operator to approve the plan, unless the plan starts no machine. Returns false if all its machines were started in the meantime.
 * Throws if there is nothing to start because machines are waiting for a UPS, or have trust `observe`, and if etcd would have no
 * majority.
 */
export async function approvePlan(plan: ColdPlan, step: Step, ports: Ports): Promise<boolean> {
  const { asleep = [], left, observed, onBattery: [waiting] = [], stages } = plan;
  const machines = stages.flatMap((stage) => stage.machines);
  const isEmpty = machines.length + asleep.length === 0;
  if (isEmpty && waiting !== undefined) {
    const start = lightsout("power on", waiting, "--confirm", waiting);
    throw new RefusedError(`No machine can be powered on yet: ${left[waiting]}`, {
      hint: `Wait for stable utility power. To start a machine anyway: ${commandText(start)}`,
    });
  }
  if (isEmpty && observed) {
    throw new RefusedError(`No machine can be powered on: trust is observe for ${listed(observed)}`, {
      hint: "Run `lightsout trust <machine> ask` for each machine, or `lightsout trust --pool <pool> ask`. Then repeat the cold start",
    });
  }
  const ask = questionOf(plan, ports);
  if (ask === undefined) return true;
  if (canAskEtcd(ports) || !ports.cluster.absent) requireMajority(plan);
  // Each check continues at the machine that was last found off, so that it does not read the whole fleet again.
  let checked = 0;
  const needless = async (signal: AbortSignal): Promise<boolean> => {
    for (const machine of machines.slice(checked)) {
      if ((await powerOf(machine, ports, signal)).is !== "on") return false;
      checked += 1;
    }
    return machines.length > 0;
  };
  const { by } = await step.approve(agreement.asked, { ask, plan, within: "24h", kinds: ["fleet"], needless, doneWhenOvertaken: true });
  return isDecidedByPerson({ who: by });
}

/** The machines that are needed and still down, although the cold start has not tried to start them, each with the reason. */
export async function findNotStarted(plan: ColdPlan, started: readonly string[], step: Step, ports: Ports): Promise<string[]> {
  const tried = new Set(started);
  const planned = plan.stages.flatMap(({ machines }) => machines);
  const skipped = [...Object.keys(plan.left), ...planned].filter((machine) => !tried.has(machine));
  if (skipped.length === 0) return [];
  const isMissing = async (machine: string, signal: AbortSignal): Promise<boolean> => {
    // Ignore machines that are meant to be off, except those that were shut down to save battery: they are still needed.
    if ((await ports.restrictions.isMeantToBeOff(machine)) && (await stateOf(machine, ports, signal)).is === "left") return false;
    return await isDown(machine, ports, signal);
  };
  const missing = await step.read("who was not started", (signal) => filterAsync(skipped, (machine) => isMissing(machine, signal)));
  return missing.map((machine) => `${machine} (${plan.left[machine] ?? "restricted after the approval"})`);
}

/**
 * Starts a `wake` run for each sleeping machine that was not restricted in the meantime, and returns those machines. The `wake` runs
 * stagger their power-ons themselves.
 */
export async function wakeSleepers(asleep: readonly string[], step: Step, ports: Ports): Promise<string[]> {
  if (asleep.length === 0) return [];
  const answers = (signal: AbortSignal) => ports.cluster.version(signal);
  // If the API never responds, each `wake` run fails before it powers anything on, and reports why.
  await step.until(clusterAnswersStep, answers, { every: "15s", within: "2h", planned: "planned" });
  const isFree = async (machine: string) => (await ports.restrictions.whyLeftAlone(machine)) === undefined;
  const free = await step.read("which sleepers may wake", () => filterAsync(asleep, isFree));
  for (const machine of free) await step.emit(wakeOf(machine), wakeRequested, { machine, reason: "cold start" });
  return free;
}

/**
 * Starts a power-on run for each machine of a stage, one after another. Skips machines that were restricted in the meantime, and returns
 * the others.
 */
export async function startStage({ machines }: Stage, plan: ColdPlan, step: Step, ports: Ports): Promise<string[]> {
  const started: string[] = [];
  const shutDown = new Set(plan.shutDown);
  const objection = async (machine: string): Promise<string | null> =>
    (await whyLeftAlone(machine, ports)) ?? (await ports.shed.whyNoColdStart(machine, ports.supplies)) ?? null;
  for (const machine of machines) {
    const against = await step.read(`what speaks against ${machine}`, () => objection(machine));
    if (against !== null) continue;
    // An operator's power-on request ends a battery shutdown, but a request from a run does not, so end the shutdown here.
    if (shutDown.has(machine)) await step.run(`end the battery shutdown of ${machine}`, () => ports.shed.end(machine));
    await step.emit(childOf(machine), powerOnRequested, { machine, reason: "cold start" });
    await step.sleep(`let ${machine} draw its inrush current`, ports.policy.coldStart.stagger);
    started.push(machine);
  }
  return started;
}

/**
 * Waits until every machine of a stage answers or its run has failed, but no longer than the slowest boot may take. Then the next stage
 * starts anyway: a worker's Talos, for example, answers only once a control plane does.
 */
export async function waitForStage(stage: Stage, machines: readonly string[], step: Step, ports: Ports): Promise<void> {
  if (machines.length === 0) return;
  const within = longest(machines.map((machine) => (stage.etcd ? bootTimeout(machine, ports) : ports.inventory.machine(machine).bootTime)));
  const look = async (signal: AbortSignal) =>
    Object.fromEntries(
      await Promise.all(machines.map(async (machine) => [machine, await progressOf(machine, step, ports, signal)] as const)),
    );
  const all = async (signal: AbortSignal) => {
    const seen = await look(signal);
    return Object.values(seen).every(({ settled }) => settled) ? seen : undefined;
  };
  if (await step.until(`${stage.name}: up`, all, { every: "15s", within, planned: {} })) return;
  await step.read(`${stage.name}: who is up`, look, { attempts: 1 });
}

/** Names the parked run that claims the machine. Only an operator can end such a run, so a cold start does not wait for it. */
async function whyParked(machine: string, { restrictions }: Ports): Promise<string | undefined> {
  const parked = await restrictions.parkedRunOn(machine);
  return parked && `its ${parked.function} run is paused until you check the outcome: ${commandText(lightsout("show", parked.run))}`;
}

type Progress = { readonly settled: boolean; readonly seen: string };

async function progressOf(machine: string, step: Step, ports: Ports, signal: AbortSignal): Promise<Progress> {
  const ended = await ports.childRuns.ended(step.self.run, childOf(machine), powerOnRequested);
  if (ended && ended.status !== "ok") return { settled: true, seen: `${ended.status}: ${ended.reason}` };
  const hasNoNode = ports.cluster.absent || ports.inventory.machine(machine).hypervisor;
  if (ended && hasNoNode && !hasNoProofOfBoot(machine, ports)) return { settled: true, seen: `${ended.reason}` };
  const parked = ended ? undefined : await whyParked(machine, ports);
  if (parked !== undefined) return { settled: true, seen: parked };
  const answering = (await ports.os.signsOfLife(machine, signal)).find(({ answered }) => answered);
  if (answering) return { settled: true, seen: `${answering.service} answers` };
  const power = ports.power.of(machine).state(signal);
  return { settled: false, seen: await power.then(({ raw }) => `power ${raw}, not responding`, explain) };
}

/**
 * Waits until all etcd voters are healthy, before any more machines are powered on. After the timeout, a majority is enough. Without a
 * majority, an operator is asked.
 */
export async function etcdServes(plan: ColdPlan, step: Step, ports: Ports): Promise<void> {
  const isAsked = canAskEtcd(ports);
  if (!isAsked && ports.cluster.absent) return;
  const within = longest(
    ports.inventory.machines().flatMap(({ name, role }) => (role === "control-plane" ? bootTimeout(name, ports) : [])),
  );
  const health = async (signal: AbortSignal) => ({ ...(await (isAsked ? etcdNow : etcdByApi)(ports, signal)) });
  const serves = (name: string, enough: readonly string[]) => {
    const probe = async (signal: AbortSignal) => {
      const now = await health(signal);
      return enough.includes(now.is) ? now : undefined;
    };
    return step.until(name, probe, { every: "15s", within, planned: { is: "whole", why: "planned" } });
  };
  if (await (isAsked ? serves("all etcd voters serve", ["whole"]) : serves("etcd serves the API", ["majority"]))) return;
  const { is, why } = await step.read("how etcd is", health);
  if (is !== "none") return;
  const remedy = plan.voters
    ? `Start ${withReasons(plan.voters.missing, plan)}, or repair the other control planes`
    : "Repair the control planes first";
  const ask = `etcd has no quorum: ${why}. No more machines will be powered on. ${remedy}. Check etcd again now?`;
  const needless = async (signal: AbortSignal): Promise<boolean> => (await health(signal)).is !== "none";
  await step.approve("look at etcd again", { ask, plan: { why }, within: "24h", needless, doneWhenOvertaken: true });
  if (await serves("a majority of etcd serves", ["whole", "majority"])) return;
  throw new TerminalError(`etcd still has no quorum: ${why}`, {
    hint: `${remedy}. Then repeat the cold start, which continues where it stopped`,
  });
}

/** The API lists Nodes only while etcd has a majority. It does not tell which members serve. */
const etcdByApi = ({ cluster }: Ports, signal: AbortSignal): Promise<EtcdHealth> =>
  cluster.nodes(signal).then(
    () => ({ is: "majority", why: "the cluster's API lists its Nodes" }),
    (error: unknown) => ({ is: "none", why: explain(error) }),
  );

/** Waits for all machines that were powered on or woken. Throws an error that names those that have not come back. */
export async function allBack(started: readonly string[], woken: readonly string[], step: Step, ports: Ports): Promise<void> {
  const children = [
    ...started.map((machine) => ({ machine, name: childOf(machine), event: powerOnRequested as EventDefinition })),
    ...woken.map((machine) => ({ machine, name: wakeOf(machine), event: wakeRequested as EventDefinition })),
  ];
  const findParked = async (): Promise<Record<string, string>> => {
    const reasons = await Promise.all(children.map(async ({ machine }) => [machine, await whyParked(machine, ports)]));
    return Object.fromEntries(reasons.filter(([, why]) => why !== undefined));
  };
  const parked = new Map(Object.entries(await step.read("check for paused runs", findParked)));
  const awaited = children.filter(({ machine }) => !parked.has(machine));
  const ends = await endsOf("everybody is back", awaited, "2h", step, ports);
  const missing = children.flatMap(({ machine, name }) => {
    if (parked.has(machine)) return [`${machine} (parked: ${parked.get(machine)})`];
    const { reason, status } = ends[name] ?? { reason: "its run has not ended", status: "not yet" };
    return status === "ok" ? [] : [`${machine} (${status}: ${reason})`];
  });
  if (missing.length === 0) return;
  throw new TerminalError(`${missing.length} of ${children.length} machines did not come back: ${missing.join("; ")}`, {
    hint: "Run `lightsout why <machine>` to see why each one is still down",
  });
}

const longest = (durations: readonly Duration[]): Duration => `${Math.max(60_000, ...durations.map(milliseconds)) / 1000}s`;
