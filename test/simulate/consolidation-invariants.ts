import { surplusTaint } from "#adapters/scheduling/port.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Site } from "./invariants.ts";
import type { SeenRun } from "./observed.ts";
import type { Capacity } from "./pool.ts";

export const noJobIsEvicted = "scaling evicts no Job";
export const noMoveIsRepeated = "no move is repeated for a pod that it did not help";
export const onlyWhereAllowed = "scaling taints a Node or makes room only where that is allowed";
export const noTaintIsLeft = "no surplus taint is left where it is not allowed";

/** A write that was decided just before a hold or a freeze may still arrive. */
const inFlightMs = 15_000;

/** Watches the evictions and taints in the fake cluster. `recorded` has a check for each invariant, which returns its first violation. */
export function watchConsolidation({ consolidate, drain }: Capacity, { observed, world }: Site) {
  const { cluster, scheduling } = world.ports;
  const real = { drain: cluster.drain, evict: cluster.evict, setSurplus: scheduling.setSurplus };
  const found = new Map<string, string>();
  const wrong = (invariant: string, what: string) => found.set(invariant, found.get(invariant) ?? what);
  const workloadOf = (pod: string) => /job-\d+/.exec(pod)?.[0] ?? "";
  const isJob = (pod: string) => observed.pool.workloads.get(workloadOf(pod))?.unmovable;
  /** The open run that has cordoned the machine. */
  const runOn = (machine: string) => {
    const run = observed.runs.get(world.machine(machine).node.cordonedBy?.split("/")[1] ?? "");
    return run?.ended === undefined ? run : undefined;
  };
  const whyForbidden = ({ facts, name }: FakeMachine, isEnabled: boolean | undefined): string | undefined => {
    if (facts.pool !== "gpu" || !isEnabled) return "its pool has not asked for that";
    const since = { "a freeze": observed.frozen, "the STOP file": observed.stopped, "a hold": observed.holds.get(name) };
    const [reason] = Object.entries(since).find(([, at]) => at !== undefined && observed.now() - at > inFlightMs) ?? [];
    return reason && `${reason} applies`;
  };

  /** For each pod that is still pending: the run that evicted pods for it, and the other pods that waited then. */
  const moves = new Map<string, { readonly run: SeenRun; readonly waiting: readonly string[] }>();
  const look = () => {
    for (const [pod, { waiting }] of moves) if (waiting.some((one) => !world.workloads.pending().includes(one))) moves.delete(pod);
  };
  cluster.evict = async (machine, pod, signal) => {
    const run = runOn(machine);
    if (run?.movesFor === undefined) return real.evict(machine, pod, signal);
    look();
    const move = moves.get(run.movesFor) ?? { run, waiting: world.workloads.pending() };
    const why = await real.evict(machine, pod, signal);
    const forbidden = whyForbidden(world.machine(machine), consolidate || drain);
    if (forbidden) wrong(onlyWhereAllowed, `${pod.name} is evicted from ${machine}, although ${forbidden}`);
    if (isJob(pod.name)) wrong(noJobIsEvicted, `${pod.name} is evicted from ${machine} to make room`);
    const isRetry = observed.runs
      .values()
      .some(({ asked, retries }) => asked > move.run.asked && retries?.endsWith(workloadOf(run.movesFor)));
    if (move.run !== run && !isRetry) wrong(noMoveIsRepeated, `${pod.name} is evicted in a second move for ${run.movesFor}`);
    moves.set(run.movesFor, { ...move, run });
    return why;
  };
  cluster.drain = (machine, request, signal) => {
    const run = runOn(machine);
    const isByScaler = run?.function === "sleep" && run.planned !== undefined && !request.onlyOfMachine;
    const job = isByScaler && world.machine(machine).pods.find(({ name }) => isJob(name));
    if (job) wrong(noJobIsEvicted, `${machine} is drained for a sleep while it runs ${job.name}`);
    return real.drain(machine, request, signal);
  };
  scheduling.setSurplus = async (machine, isSurplus, signal) => {
    await real.setSurplus(machine, isSurplus, signal);
    const forbidden = isSurplus && whyForbidden(world.machine(machine), consolidate);
    if (forbidden) wrong(onlyWhereAllowed, `${machine} is tainted, although ${forbidden}`);
  };

  return {
    look,
    recorded: Object.fromEntries([noJobIsEvicted, noMoveIsRepeated, onlyWhereAllowed].map((name) => [name, () => found.get(name)])),
    leftTaint(): string | undefined {
      // A cordoned Node takes no pods anyway, as during a sleep that a hold has interrupted.
      for (const box of world.machines().filter(({ node }) => node.exists && !node.unschedulable && surplusTaint in node.taints)) {
        const why = observed.trust.get(box.name) === "observe" ? "its trust is observe" : whyForbidden(box, consolidate);
        if (why) return `${box.name} has the surplus taint, although ${why}`;
      }
      return undefined;
    },
  };
}
