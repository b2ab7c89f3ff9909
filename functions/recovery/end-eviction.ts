import { earlyEviction } from "#adapters/cluster/port.ts";
import { evictedNodeReturned } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewEndEviction } from "../shared/previews/nodes.ts";

/** Remove the cordon of an early eviction from a machine that has returned by itself. Any other cordon stays. */
export default defineRunbook(
  {
    id: "end-eviction",
    on: evictedNodeReturned,
    timeout: "5m",
    traits: {
      operation: "an uncordon after an early eviction",
      startsRuns: false,
      phrases: ["is being uncordoned", "is back, and was uncordoned", "was not uncordoned"],
      preview: previewEndEviction,
    },
  },
  async ({ event, step, ports: { cluster, evictions } }) => {
    const { machine } = event.data;
    const whyNot = await step.run("uncordon", async (signal) => {
      const why = await evictions.whyCordonStays(machine, await cluster.node(machine, signal));
      if (why !== undefined) return why;
      return (await cluster.uncordon(machine, earlyEviction, signal)) === "ours" ? null : "its cordon has another owner now";
    });
    if (whyNot !== null) step.endsAs("needless", whyNot);
  },
);
