import {
  type Duration,
  explain,
  filterAsync,
  listed,
  milliseconds,
  RefusedError,
  type Step,
  TerminalError,
  upgradeRequested,
} from "#events";
import type { Ports } from "../define.ts";
import { isServing, nodeWithGpus } from "../gpus/offered.ts";
import { controlPlanesOf } from "../probes/etcd-picture.ts";
import { notStartedCold } from "../rules/journals.ts";
import { type Placed, wavesOf } from "../rules/waves.ts";
import { dispatch, quietPause, untilQuietHoursEnd } from "./dispatch.ts";
import { etcdNow } from "./etcd.ts";
import { scales, sleepNow, systemBeforeSleep } from "./sleeper.ts";
import { runningNow } from "./talos.ts";
import { requireFit, runsTarget, targetOf } from "./upgrade.ts";

type RolloutPorts = Pick<
  Ports,
  "inventory" | "cluster" | "talos" | "configs" | "storage" | "restrictions" | "childRuns" | "history" | "policy" | "capacity"
>;

/** What a rollout will do, as shown to a person. */
export type RolloutPlan = {
  readonly order: readonly (Pick<Placed, "machine" | "role" | "profile" | "canary" | "soaks"> & {
    readonly from: string;
    readonly to: string;
    /** Absent in the journals of earlier versions. */
    readonly schematic?: string;
  })[];
  /** The machines of `order` that sleep. Absent if none does. */
  readonly asleep?: readonly string[];
  /** The machines that already run the version. */
  readonly there: readonly string[];
  /** The versions that those run. Absent in the journals of earlier versions. */
  readonly theyRun?: readonly string[];
  /** The machines that are left alone, and why. */
  readonly left: { readonly [machine: string]: string };
};

type Planned = RolloutPlan["order"][number];

/** How long one machine may take, including the time in which people are asked. */
const perMachine: Duration = "26h";

/**
 * Finds the machines to upgrade, and their order. If one of them cannot be upgraded now, the rollout does not start: the error names the
 * machine, and a person repairs it or holds it.
 */
export async function planRollout(
  {
    machines: named,
    pool,
    version,
  }: { readonly machines?: readonly string[] | undefined; readonly pool?: string | undefined; readonly version?: string | undefined },
  ports: RolloutPorts,
  signal: AbortSignal,
): Promise<RolloutPlan> {
  const machines = (named?.map((name) => ports.inventory.machine(name)) ?? ports.inventory.machines()).filter(
    (machine) => pool === undefined || machine.pool === pool,
  );
  const found = await Promise.all(
    machines.map(async ({ name, role }) => ({ machine: name, role, ...(await stateOf(name, version, ports, signal)) })),
  );
  const unfit = found.flatMap(({ is, why }) => (is === "unfit" ? [why] : []));
  if (unfit.length > 0) {
    throw new RefusedError(`the rollout does not start: ${unfit.join("; ")}`, {
      hint: "Fix this, or leave the machine out with `lightsout hold`",
    });
  }
  const due = found.filter(({ is }) => is === "due");
  const order = wavesOf(due.map(({ machine, role }) => ({ machine, role, profile: ports.configs.declared(machine).profile })));
  const versions = new Map(
    due.map(({ from, machine, to }) => [machine, { from, to, schematic: ports.configs.declared(machine).schematic }]),
  );
  const asleep = due.flatMap(({ machine, sleeps }) => (sleeps ? machine : []));
  return {
    ...(asleep.length > 0 && { asleep }),
    order: order.map((one) => ({ ...one, ...(versions.get(one.machine) ?? { from: "", to: "" }) })),
    there: found.flatMap(({ is, machine }) => (is === "there" ? [machine] : [])),
    theyRun: [...new Set(found.flatMap(({ is, to }) => (is === "there" ? [to] : [])))],
    left: Object.fromEntries(found.flatMap(({ is, machine, why }) => (is === "left" ? [[machine, why]] : []))),
  };
}

interface State {
  readonly is: "due" | "there" | "left" | "unfit";
  readonly sleeps?: boolean;
  readonly why: string;
  readonly from: string;
  readonly to: string;
}

async function stateOf(machine: string, version: string | undefined, ports: RolloutPorts, signal: AbortSignal): Promise<State> {
  const state = (is: State["is"], why = "", from = "", to = ""): State => ({ is, why, from, to });
  if (!ports.configs.has(machine)) return state("left", "its Talos is not declared");
  const against = (await ports.restrictions.whyLeftAlone(machine)) ?? namedOnly(machine, ports);
  if (against !== undefined) return state("left", against);
  const target = targetOf(machine, version, ports);
  try {
    const sleep = await sleepNow(machine, ports);
    const now = sleep ? systemBeforeSleep(sleep) : await runningNow(machine, ports, signal);
    if (!now) return state("left", `it is asleep, and its Talos could not be asked before: lightsout upgrade ${machine}`);
    if (runsTarget(now, target)) return state("there", "", now.version, target.version);
    await requireFit(machine, now, { target, again: false, sleep }, ports, signal);
    return { ...state("due", "", now.version, target.version), sleeps: sleep !== null };
  } catch (error) {
    return state("unfit", explain(error));
  }
}

/** Why the machine is upgraded only if a person repeats its name to confirm. */
function namedOnly(machine: string, { inventory }: RolloutPorts): string | undefined {
  const { carriesLightsout, role } = inventory.machine(machine);
  const command = `lightsout upgrade ${machine} --confirm ${machine}`;
  if (carriesLightsout) return `it runs Lightsout: ${command}`;
  const alone = role === "control-plane" && controlPlanesOf({ inventory }).length === 1;
  return alone ? `it is the only control plane: ${command}` : undefined;
}

/**
 * Upgrades the machines one after another. Stops at the first failure, and reports which machines were upgraded and which were not started.
 */
export async function rollOut({ order }: RolloutPlan, step: Step, ports: RolloutPorts, now = false): Promise<Planned[]> {
  const done: Planned[] = [];
  const canaries: Planned[] = [];
  for (const [index, next] of order.entries()) {
    const stop = (why: string): never => {
      const rest = order.slice(index + 1).map(({ machine }) => machine);
      throw new TerminalError(`${why}. Upgraded: ${list(done.map(({ machine }) => machine))}. Not started: ${list(rest)}`, {
        hint: "Fix this, then start the rollout again: it continues from there",
      });
    };
    const { machine, schematic, to } = next;
    const like = (one: Planned) => one.profile === next.profile && one.role === next.role;
    const canary = !canaries.some(like);
    const soaks = order.slice(index + 1).some(like);
    if (!now) await untilQuietHoursEnd(`the upgrade of ${machine}`, step, ports);
    const against = await step.read(`what speaks against ${machine}`, async () => (await ports.restrictions.whyLeftAlone(machine)) ?? null);
    if (against !== null) continue;
    const obstacle = await waitUntilFit(next, done, step, ports);
    if (obstacle !== undefined) stop(`the upgrade of ${machine} was not started: ${obstacle}`);
    const child = { name: `upgrade ${machine}`, event: upgradeRequested, within: perMachine, pause: quietPause(step, ports) };
    const { reason, run, status } = await dispatch(
      { ...child, data: { machine, version: to, schematic, cold: canary, reason: "rollout", now } },
      step,
      ports,
    );
    if (status !== "ok") stop(`${machine}: ${status}: ${reason} (lightsout show ${run})`);
    done.push(next);
    // If somebody else has upgraded the canary, the next machine like it becomes the canary.
    if (!canary || reason === notStartedCold) continue;
    canaries.push(next);
    if (soaks && !(await soaked(next, step, ports))) stop(`${machine} did not stay healthy after its upgrade to ${to}`);
  }
  return done;
}

/** What a rollout has changed, what it has found done, and which machines it has left alone. */
export function rolloutResult({ left, order, there, theyRun = [] }: RolloutPlan, upgraded: readonly Planned[]): string {
  const changes = Map.groupBy(upgraded, ({ from, to }) => `from Talos ${from} to ${to}`);
  const done = new Set(upgraded);
  const alone = [...Object.keys(left), ...order.flatMap((one) => (done.has(one) ? [] : one.machine))];
  const all = upgraded.length + alone.length === 0 ? "All " : "";
  const already = there.length === 1 ? `${there[0]} already runs` : `${all}${there.length} already run`;
  const parts = [
    ...[...changes].map(([change, some]) => `${some.length === 1 ? some[0]?.machine : `${some.length} machines`} ${change}`),
    there.length > 0 && `${already} ${listed(theyRun) || "that version"}`,
    alone.length > 0 && `left alone: ${listed(alone)}`,
  ];
  return parts.filter(Boolean).join("; ") || "it has no machines";
}

const list = (names: readonly string[]): string => (names.length === 0 ? "none" : names.join(", "));

/**
 * Waits until storage, etcd and the machines upgraded before are healthy, before the next machine is taken down. Returns what is still
 * unhealthy after the timeout.
 */
async function waitUntilFit(next: Planned, done: readonly Planned[], step: Step, ports: RolloutPorts): Promise<string | undefined> {
  const fit = async (signal: AbortSignal) => ((await unfitness(next, done, ports, signal)) === undefined ? true : undefined);
  const well = await step.until(`all is well before ${next.machine}`, fit, { every: "15s", within: "1h", planned: true });
  if (well) return undefined;
  const why = (signal: AbortSignal) => unfitness(next, done, ports, signal).catch(explain);
  return (await step.read(`what stands before ${next.machine}`, async (signal) => (await why(signal)) ?? null)) ?? undefined;
}

async function unfitness(next: Planned, done: readonly Planned[], ports: RolloutPorts, signal: AbortSignal): Promise<string | undefined> {
  const { healthy, why } = await ports.storage.health(signal);
  if (!healthy) return `storage is not healthy: ${why}`;
  if (next.role === "control-plane") {
    const etcd = await etcdNow(ports, signal);
    if (etcd.is !== "whole") return etcd.why;
  }
  const nodes = await ports.cluster.nodes(signal);
  const serving = new Set(nodes.flatMap(({ machine, ready }) => (ready === "true" ? machine : [])));
  const away = done.filter(({ machine }) => !serving.has(machine));
  const notReady = await filterAsync(away, async ({ machine }) => {
    // A sleeper that is quarantined has failed to wake with the new version.
    return !(await sleepNow(machine, ports)) || (await ports.capacity.of(machine)).entry.quarantine !== undefined;
  });
  return notReady.length === 0 ? undefined : `already upgraded, but no longer Ready: ${list(notReady.map(({ machine }) => machine))}`;
}

/** Whether a canary is still healthy, in the same boot, at the end of the soak time. */
async function soaked({ machine, to }: Planned, step: Step, ports: RolloutPorts): Promise<boolean> {
  const healthy = async (signal: AbortSignal, boot?: string) => {
    const [now, node] = await Promise.all([runningNow(machine, ports, signal), nodeWithGpus(machine, ports, signal)]);
    const runs = now.version === to && now.stage === "running" && now.ready && !now.pending && (boot ?? now.bootId) === now.bootId;
    return runs && isServing(machine, node, ports) ? { boot: now.bootId } : undefined;
  };
  if (scales(machine, ports)) {
    // The two checks around the soak take up to two minutes each.
    const forMs = milliseconds(ports.policy.upgrade.soak) + 5 * 60_000;
    await step.run(`keep ${machine} awake`, () => ports.capacity.keepAwake(machine, forMs, `it is a canary for ${to}`));
  }
  const planned = { boot: "plan" };
  const look = { every: "5s", within: "2m", planned } as const;
  const before = await step.until(`${machine} is healthy`, (signal) => healthy(signal), look);
  if (!before) return false;
  await step.sleep(`see whether ${machine} stays healthy`, ports.policy.upgrade.soak);
  return (await step.until(`${machine} is healthy still`, (signal) => healthy(signal, before.boot), look)) !== undefined;
}
