import { defineFunction, defineSchedule, powerOffRequested, powerOnRequested } from "lightsout";

export const machines = ["worker-01", "vm-01"];
const timezone = "UTC"; // or a name such as "Europe/Berlin"
const offHour = 22;
const onHour = 6;

export function isEvening(at: string): boolean {
  const hour = new Date(at).toLocaleString("en-GB", { timeZone: timezone, hour: "numeric" });
  return Number(hour) === offHour;
}

export default defineFunction(
  {
    id: "nightly-power",
    apiVersion: 2,
    on: defineSchedule("nightly-power", `0 ${offHour},${onHour} * * *`, {
      timezone,
      catchUp: "1d",
    }),
    uses: ["inventory"],
    limit: { perMachine: ["3/24h"], fleet: `${3 * machines.length}/24h` },
  },
  async ({ event, step, ports }) => {
    const isOff = event.data.at !== undefined && isEvening(event.data.at);
    for (const machine of machines) {
      const request = { machine, reason: "nightly schedule" };
      if (isOff) await step.emit(`off ${machine}`, powerOffRequested, { ...request, hard: false });
      else await step.emit(`on ${machine}`, powerOnRequested, request);
    }
    // A wrong name throws. This comes last, so that the other machines are still switched.
    await step.read("check the names", () => {
      for (const machine of machines) ports.inventory.machine(machine);
    });
    return `Requested power ${isOff ? "off" : "on"} for ${machines.join(", ")}`;
  },
);
