import { finderOf } from "#adapters/inventory/port.ts";
import { type Settings, whyHostIsBusy } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { flashOf, flashText } from "../../shared/rules/firmware/flash.ts";
import { holdText } from "../../shared/rules/holds.ts";

/**
 * Why nobody may be asked to unplug the host of a VM: a flash, a boot or a hold. The host's quarantine, trust and desired power are no
 * obstacles, because such a host stays down, and only the fence frees its pods. Reads only the store.
 */
export async function whyHostIsLeftAlone(
  vm: string,
  { history, inventory, restrictions }: Pick<Ports, "history" | "inventory" | "restrictions">,
  settings: Settings,
): Promise<string | undefined> {
  const name = (await history.lastHost(vm))?.machine;
  const host = name === undefined ? undefined : finderOf(inventory)(name);
  if (!host) return undefined;
  const flash = await restrictions.flashes.of(host.name);
  const busy = flashOf(flash) ? flashText(flash) : whyHostIsBusy(await history.life(host.name), history.moment());
  if (busy !== undefined) return `the host ${host.name} must keep its power, because ${busy}`;
  const hold = await settings.holdOn(host, history.now());
  return hold && `the host ${host.name} is ${holdText(hold)}`;
}
