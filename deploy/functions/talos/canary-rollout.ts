import { defineEvent, defineFunction, rolloutRequested, upgradeRequested, z } from "lightsout";

const requested = defineEvent("canary-rollout", {
  origin: "operator",
  schema: z.strictObject({ machine: z.string(), version: z.string() }),
  key: () => "cluster",
});

export default defineFunction(
  { id: "canary-rollout", apiVersion: 2, on: requested, uses: ["cluster"], skipIfRunning: true },
  async ({ event, step, ports }) => {
    const { machine, version } = event.data;
    await step.invoke("canary", upgradeRequested, { machine, version, cold: true });
    await step.sleep("soak", "10m");
    // Add your own check here, such as a query to Prometheus.
    const isHealthy = await step.read("check the canary", async (signal) => {
      return (await ports.cluster.node(machine, signal))?.ready === "true";
    });
    if (!isHealthy) throw new Error(`${machine} is not Ready on Talos ${version}`);
    const { result } = await step.invoke("roll out", rolloutRequested, { version });
    await step.notify("report", `The rollout of Talos ${version} has finished: ${result}`);
  },
);
