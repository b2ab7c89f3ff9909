import { listed, rolloutRequested } from "#events";
import { defineFunction } from "./define.ts";
import { untilItsTurn } from "./fragments/dispatch.ts";
import { planRollout, rollOut, rolloutResult } from "./fragments/rollout.ts";

/** Bring a pool, or every machine, to a version of Talos: canaries first, one machine at a time. It stops at the first failure. */
export default defineFunction(
  {
    id: "rollout",
    revision: 1,
    on: rolloutRequested,
    uses: ["inventory", "cluster", "talos", "configs", "storage", "restrictions", "childRuns", "history", "policy", "capacity"],
    timeout: "30d",
  },
  async ({ event, step, ports }) => {
    const plan = await step.read("who is to be upgraded", (signal) => planRollout(event.data, ports, signal), { timeout: "2m" });
    if (plan.order.length > (event.data.ask ? 0 : 1)) {
      const canaries = plan.order.filter(({ canary }) => canary).length;
      const wakes = plan.asleep ? ` ${plan.asleep.length} of them sleep, and are woken one at a time.` : "";
      const versions = listed([...new Set(plan.order.map(({ to }) => to))]);
      const where = event.data.pool === undefined ? "" : ` of the pool ${event.data.pool}`;
      const ask = `Upgrade ${plan.order.length} machines${where} to Talos ${versions} in this order, ${canaries} of them as canaries?${wakes}`;
      await step.approve("agree to the order", { ask, plan, within: "24h", kinds: ["fleet"] });
    }
    await untilItsTurn("rollout", step, ports);
    const upgraded = await rollOut(plan, step, ports, event.data.now);
    const result = rolloutResult(plan, upgraded);
    if (upgraded.length > 0) return step.endsAs(undefined, result);
    step.endsAs("needless");
    return result;
  },
);
