import { bmcRestartRequested, RefusedError, TerminalError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { checkBmc, flashRefusal, restartBmc } from "../shared/steps/restart-bmc.ts";

/** Restart a machine's BMC once, over Redfish or IPMI, and wait until it answers again. The machine keeps running. */
export default defineRunbook(
  {
    id: "restart-bmc",
    revision: 3,
    ifInterrupted: {
      after: ["reset-controller"],
      finish: async () => ({ is: "done", reason: "the restart was requested, but not verified. Check the BMC: lightsout doctor" }),
    },
    on: bmcRestartRequested,
    acts: ["reset-controller"],
    question: (machine) => `May Lightsout restart the BMC of ${machine}?`,
    timeout: "45m",
    traits: {
      operation: "a BMC restart",
      worksOn: "machine",
      acceptsHypervisor: true,
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Restarting its BMC",
    },
  },
  async ({ event, step, ports }) => {
    const { confirm, machine } = event.data;
    const earlier = await step.read("check for a recent restart", async () => (await ports.restrictions.recentBmcRestart(machine)) ?? null);
    if (earlier !== null && confirm !== machine) {
      throw new RefusedError(`Run ${earlier} already requested a BMC restart for ${machine} within the last hour`, {
        hint: `To restart it again: lightsout restart-bmc ${machine} --confirm ${machine}`,
      });
    }

    const { bmc, mains } = ports.inventory.machine(machine);
    const hint = `If the BMC hangs, ${mains ? `turn its outlets off and on: lightsout revive ${machine}` : "shut the machine down and unplug it for 30 seconds"}`;
    const before = await checkBmc(machine, step, ports);
    if (typeof before === "string") {
      const fallback = bmc?.kind === "redfish" ? "IPMI is tried only if bmc.ipmiPort is set. " : "";
      throw new RefusedError(`The BMC of ${machine} cannot be restarted: ${before}`, bmc ? { hint: `${fallback}${hint}` } : {});
    }
    if (before.isFlashing) throw flashRefusal(machine, before);

    const { isOk, text } = await restartBmc(machine, before, step, ports);
    if (isOk) return text;
    throw new TerminalError(`${machine}: ${text}`, { hint });
  },
);
