import { DeviceError, explain } from "#events";
import type { Ports, PublicPorts } from "../define/define.ts";
import { type Planned, type RolloutPlan, subjects } from "../rules/upgrade/rollout-plan.ts";
import { workloadsAmong } from "../rules/upgrade/rollout-workloads.ts";

/** The part of a rollout's plan about the workloads on the machines that it drains. */
export async function readWorkloads(
  drained: readonly Pick<Planned, "machine">[],
  { cluster }: Pick<Ports, "cluster">,
  signal: AbortSignal,
): Promise<Pick<RolloutPlan, "workloads">> {
  if (drained.length === 0) return {};
  try {
    const pods = await cluster.podsByMachine(signal);
    const workloads = workloadsAmong(drained.flatMap(({ machine }) => pods.get(machine) ?? []));
    return Object.keys(workloads).length > 0 ? { workloads } : {};
  } catch (error) {
    // The rollout may be the correction that brings the API back.
    if (signal.aborted || !(error instanceof DeviceError)) throw error;
    return { workloads: { unread: explain(error) } };
  }
}

/**
 * The workloads with local volumes that a run may evict, because an operator has approved them in the open rollout that started the run.
 * They come from the rollout's journal, and never from the event.
 */
export async function approvedWorkloads(
  machine: string,
  run: string,
  { childRuns }: Partial<Pick<PublicPorts, "childRuns">>,
): Promise<readonly string[]> {
  const event = (await childRuns?.openRun?.(run))?.event;
  const rollout = Object.entries(subjects).find(([, subject]) => subject.event.type === event?.type);
  if (!event || !rollout) return [];
  const [id, { approvalStep, childStep, event: definition }] = rollout;
  // Only the journal has the whole event.
  const [first] = (await childRuns?.journalOf?.(run, definition)) ?? [];
  if (first?.is !== "started") return [];
  const plan = await childRuns?.agreed(first.event, { function: id, asked: approvalStep, emitted: childStep(machine) });
  return (plan as RolloutPlan | undefined)?.workloads?.localVolumes?.names ?? [];
}
