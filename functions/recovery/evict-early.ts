import { nodeSilent } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { confirmSilence, cordonSilent, evictPods, findStatelessPods, reportEviction } from "./steps/evict.ts";

/**
 * Cordon a machine that has been silent for its `evictAfter`, and evict its stateless pods. The power is not touched, and the recovery
 * runs independently.
 */
export default defineRunbook(
  {
    id: "evict-early",
    revision: 2,
    on: nodeSilent,
    timeout: "15m",
    // This runbook declares no actions, so it claims no machine: it never waits for a recovery, and no recovery waits for it.
    traits: {
      operation: "an early eviction",
      startsRuns: false,
      phrases: ["is losing its stateless pods", "had its stateless pods evicted", "kept its pods"],
    },
  },
  async ({ event, step, ports }) => {
    const silence = event.data;
    const whyNot = await confirmSilence(silence, step, ports);
    if (whyNot !== null) return step.endsAs("needless", whyNot);

    const { stateless, kept, workloads = [] } = await findStatelessPods(silence, step, ports);
    if (stateless.length === 0) return step.endsAs("needless", kept);

    const whyStopped = await cordonSilent(silence, workloads, step, ports);
    if (whyStopped !== null) return step.endsAs("needless", whyStopped);

    const eviction = await evictPods(silence, stateless, step, ports);
    await reportEviction(silence, eviction, kept, step, ports);
  },
);
