import { defineFunction, defineMachineEvent } from "lightsout";

export default defineFunction(
  { id: "nic-stuck", apiVersion: 2, on: defineMachineEvent("nic-stuck"), skipIfRunning: true },
  async ({ event, step }) => {
    const { machine, reason } = event.data;
    await step.restart("restart", machine, { how: "power-cycle", reason });
    await step.notify("report", `${machine} was restarted and is back in service`);
  },
);
