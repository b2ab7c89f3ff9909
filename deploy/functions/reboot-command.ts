// Lets operators write "reboot worker-01 new kernel module" in chat.
import { defineCommand, defineFunction, z } from "lightsout";

const reboot = defineCommand("reboot", {
  role: "operator",
  description: "Drain and reboot a machine",
  args: { machine: z.string(), reason: z.string().optional() },
});

export default defineFunction(
  { id: "reboot-command", apiVersion: 2, on: reboot, skipIfRunning: true },
  async ({ event, step }) => {
    const { machine, reason } = event.data;
    await step.restart("reboot", machine, { how: "reboot", reason });
    return `${machine} is back in service`;
  },
);
