// Reports cordoned Nodes at 03:00 in the site's time zone. To run it now: lightsout emit nightly-report
import { defineFunction, defineSchedule } from "lightsout";

export default defineFunction(
  {
    id: "nightly-report",
    apiVersion: 2,
    on: defineSchedule("nightly-report", "0 3 * * *"),
    uses: ["cluster"],
    skipIfRunning: true,
  },
  async ({ step, ports }) => {
    const cordoned = await step.read("list cordoned Nodes", async (signal) => {
      const nodes = await ports.cluster.nodes(signal);
      return nodes.filter((node) => node.unschedulable).map((node) => node.name);
    });
    await step.notify("report", `Cordoned Nodes: ${cordoned.join(", ") || "none"}`);
  },
);
