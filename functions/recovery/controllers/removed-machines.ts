import { type Controller, type Incident, type RuntimeContext, shareOf } from "#events";
import type { Ports } from "../../shared/define/define.ts";

/**
 * Ends the incidents of machines that are no longer in the inventory, because nothing could recover them. It waits until all Lightsout
 * instances know the same machines: an instance that still knows the machine would open a new incident, for which the machine could be
 * power-cycled again.
 */
export function removedMachinesController(
  { clock, incidents, log, picture, store, worker }: Pick<RuntimeContext, "clock" | "incidents" | "log" | "picture" | "store" | "worker">,
  { inventory }: Pick<Ports, "inventory">,
): Controller {
  const reconcile = async (): Promise<void> => {
    for (const { value } of (await picture.records<Incident>("incidents")).values()) {
      if (value.state === "closed" || inventory.has(value.machine)) continue;
      if (!(await shareOf(worker(), store)).isAgreed) return;
      await incidents.close(value.machine, clock.now());
      log.note("info", `${value.machine} is no longer in the inventory, so its incident was closed`);
    }
  };
  return {
    name: "removed-machines",
    task: "close the incidents of removed machines",
    runsOn: "all",
    everyMs: 5 * 60_000,
    isJittered: true,
    reconcile,
  };
}
