// Keeps one machine awake for every 10 queued jobs. The pool needs `scale:` in lightsout.yaml. Report the depth every minute:
//   nats request lightsout.<site>.in.queue-depth '{"pool":"gpu","depth":25}'
import { defineEvent, defineFunction, scaleUpRequested, z } from "lightsout";

const jobsPerMachine = 10;
const maxMachines = 8;

const queueDepth = defineEvent("queue-depth", {
  origin: "external",
  schema: z.strictObject({ pool: z.string(), depth: z.int().min(0) }),
  key: (data) => data.pool,
});

export default defineFunction(
  { id: "queue-depth", apiVersion: 2, on: queueDepth },
  async ({ event, step }) => {
    const { depth, pool } = event.data;
    const to = Math.min(Math.ceil(depth / jobsPerMachine), maxMachines);
    // A request replaces the earlier one with the same cause.
    await step.emit("scale", scaleUpRequested, { pool, to, for: "15m", cause: `queue-${pool}` });
  },
);
