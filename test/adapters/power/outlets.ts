import { onTestFinished } from "vitest";
import type { NativeOutletKind } from "#adapters/power/mains/drivers.ts";
import { openOutlet, outletSecret, secretReference } from "#test/contracts/outlet.ts";
import type { Host } from "#test/lab/host.ts";
import { type OutletsOptions, startOutlets } from "#test/lab/outlets.ts";

/** Starts a device with a password, which is closed when the test ends. */
export async function start(
  kind: NativeOutletKind,
  options: OutletsOptions = {},
  hosts: readonly (Host | undefined)[] = [undefined, undefined],
) {
  const device = await startOutlets(kind, hosts, { password: outletSecret, ...options });
  onTestFinished(() => device.close());
  const open = (index = 0, more?: Parameters<typeof openOutlet>[1]) => openOutlet(device.keys(index, secretReference), more);
  return { ...device, open, orders: () => device.relays.map(({ orders }) => orders) };
}
