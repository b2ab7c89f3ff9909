import { builtinTypeOf, type EventStore, milliseconds, outcomeOfRun, powerOnRequested, type Runs } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { readBoots } from "../../shared/fleet/boots.ts";
import { lastPowerOn } from "../../shared/fleet/last-power-on.ts";
import { bootTimeout } from "../../shared/probes/lost.ts";
import { isVm } from "../../shared/rules/ways.ts";

export interface HostStart {
  readonly host: string;
  readonly run: string;
  /** Until when the host and the VM may be booting, on the wall clock. */
  readonly until: number;
}

/** The run that has powered on a VM's hypervisor, if the VM has not served since. */
export async function pendingHostStart(vm: string, ports: Ports, runs: Runs, store: EventStore): Promise<HostStart | undefined> {
  const last = isVm(ports.inventory.machine(vm)) ? await ports.history.lastHost(vm) : undefined;
  if (last?.machine === undefined || !ports.inventory.has(last.machine)) return undefined;
  const host = last.machine;
  const bootedAt = (await readBoots(store, vm)).at(-1)?.at ?? 0;
  const start = await lastPowerOn(host, Math.max(bootedAt, Date.parse(last.since)), runs, store);
  if (!start) return undefined;
  // No boot is recorded if Lightsout itself has restarted meanwhile.
  const powerOns = (await runs.since(start.at, vm)).filter(({ event }) => builtinTypeOf(event) === powerOnRequested.type);
  if (powerOns.some((run) => outcomeOfRun(run)?.status === "ok")) return undefined;
  return { host, run: start.run, until: start.at + milliseconds(bootTimeout(host, ports)) + milliseconds(bootTimeout(vm, ports)) };
}
