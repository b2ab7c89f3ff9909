import { defineEvent, defineFunction, messageOf, rebuildRequested, z } from "lightsout";

// Only operators may send this event, because a disposable machine is wiped without approval.
const requested = defineEvent("pxe-rebuild", {
  origin: "operator",
  schema: z.strictObject({ machine: z.string() }),
  key: (data) => data.machine,
});

export default defineFunction(
  { id: "pxe-rebuild", apiVersion: 2, on: requested, skipIfRunning: true },
  async ({ event, step }) => {
    const { machine } = event.data;
    try {
      await step.invoke("rebuild", rebuildRequested, { machine });
    } catch (error) {
      await step.notify("report the failure", `${machine} was not rebuilt. ${messageOf(error)}`);
      throw error;
    }
    await step.notify("report", `${machine} was rebuilt and is back in service`);
  },
);
