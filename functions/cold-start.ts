import { coldStartRequested } from "#events";
import { defineFunction } from "./define.ts";
import { allBack, etcdServes, planColdStart, switchOn, waitForStage } from "./fragments/blackout.ts";

/** After a blackout, bring everything back in order, one machine after another, without needing the cluster's API. */
export default defineFunction(
  {
    id: "cold-start",
    on: coldStartRequested,
    uses: ["inventory", "power", "os", "talos", "restrictions", "childRuns", "policy"],
    timeout: "24h",
  },
  async ({ step, ports }) => {
    const plan = await step.read("who is to come back", (signal) => planColdStart(ports, signal), { timeout: "2m" });
    const count = plan.stages.flatMap(({ machines }) => machines).length;
    const ask = `Switch ${count} machines on, ${ports.policy.coldStart.stagger} apart, in this order?`;
    await step.approve("agree to the order", { ask, plan, within: "24h", kinds: ["fleet"] });

    const started: string[] = [];
    for (const stage of plan.stages) {
      const machines = await switchOn(stage.machines, step, ports);
      started.push(...machines);
      await waitForStage(stage, machines, step, ports);
      if (stage.etcd) await etcdServes(step, ports);
    }
    await allBack(started, step, ports);
  },
);
