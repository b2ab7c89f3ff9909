import { type CloudEvent, explain } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { RolloutPlan } from "../../shared/rules/upgrade/rollout-plan.ts";
import type { Rollout } from "./rollout.ts";
import { createLookAtNodes, roomFor } from "./rollout-room.ts";

type Start = Pick<Rollout, "subject" | "dataFor"> & { readonly event: CloudEvent<unknown> };

/** Adds to a plan what would delay or stop the rollout if it started now. */
export async function withObstacle<Plan extends RolloutPlan>(plan: Plan, start: Start, ports: Ports, signal: AbortSignal): Promise<Plan> {
  const obstacle = await obstacleOf(plan, start, ports, signal);
  return obstacle === undefined ? plan : { ...plan, obstacle };
}

/** Checks the cluster for the first worker and the first control plane, and then plans the run of the first machine. */
async function obstacleOf(
  plan: RolloutPlan,
  { dataFor, event, subject }: Start,
  ports: Ports,
  signal: AbortSignal,
): Promise<string | undefined> {
  const [first] = plan.order;
  // Broken machines are corrected first, which may remove the obstacle.
  if (!first || first.corrects) return undefined;
  const standing = { subject, plan, lookAtNodes: createLookAtNodes(plan, ports), done: new Map(), underWay: new Map() };
  for (const some of Map.groupBy(plan.order, ({ role }) => role).values()) {
    const why = await roomFor(some.slice(0, 1), standing, ports, signal).then((room) => room.why, explain);
    if (why !== undefined) return `${some[0]?.machine} cannot start yet: ${why}`;
  }
  const why = await ports.childRuns.obstacle(event, subject.event, dataFor(first, true));
  return why === undefined ? undefined : `${first.machine} cannot start yet: ${why}`;
}
