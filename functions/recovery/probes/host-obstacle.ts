import { finderOf } from "#adapters/inventory/port.ts";
import { type BaseContext, hypervisorRecord, whyHostIsBusy } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { flashOf, flashText } from "../../shared/rules/firmware/flash.ts";
import { holdText } from "../../shared/rules/holds.ts";

/**
 * Why nobody may be asked to unplug the host of a VM: a flash, a boot, its grace period or a hold. The host's quarantine, trust and desired
 * power are no obstacles, because such a host stays down, and only the fence frees its pods. Reads only the store.
 */
export async function whyHostIsLeftAlone(
  vm: string,
  { history, inventory, restrictions }: Pick<Ports, "history" | "inventory" | "restrictions">,
  { settings, store }: Pick<BaseContext, "settings" | "store">,
): Promise<string | undefined> {
  const name = (await history.lastHost(vm))?.machine;
  const host = name === undefined ? undefined : finderOf(inventory)(name);
  if (!host) return undefined;
  const [flash, life] = await Promise.all([restrictions.flashes.of(host.name), history.life(host.name)]);
  const busy = flashOf(flash) ? flashText(flash) : whyHostIsBusy(life, history.moment());
  if (busy !== undefined) return `the host ${host.name} must keep its power, because ${busy}`;
  const { silentSince = 0 } = (await hypervisorRecord.get(store, host.name)) ?? {};
  if (life?.mark.power === "on" && Math.abs(history.now() - silentSince) < life.graceMs)
    return `the host ${host.name} may be restarting, and its grace period has not ended`;
  const hold = await settings.holdOn(host, history.now());
  return hold && `the host ${host.name} is ${holdText(hold)}`;
}
