import type { Transport } from "#adapters/power/http.ts";
import type { Power } from "#adapters/power/port.ts";
import { Secret } from "#adapters/values.ts";
import type { MachineConfig } from "#config/schema/schema.ts";
import { createPowers, type OpenPowers } from "#config/wire/powers.ts";
import type { Clock, Permit } from "#events";
import type { FakeVm } from "./guest.ts";
import { type Layout, vmBmc } from "./layout.ts";

export const tokenSecret = "a-password";

/** Opens the real driver for all VMs. */
export function openDriver(layout: Layout, vms: readonly FakeVm[], transport: Transport, clock: Clock): OpenPowers {
  const login = { password: new Secret(tokenSecret), tls: { verify: "first-use", legacy: false } };
  const machines = vms.map(({ host }) => ({ ...host.box.facts, bmc: { ...vmBmc(layout, host.name), ...login } }));
  const pins = { get: () => undefined, set: () => undefined };
  return createPowers({ machines: machines as unknown as MachineConfig[], clock, pins, transport });
}

/** Notes the permit of each act, because a request to Proxmox does not name its run. */
export function notingPermits(power: Power, permits: Map<string, Permit>): Power {
  const noted = (permit: Permit): Permit => {
    permits.set(power.machine, permit);
    return permit;
  };
  return {
    ...power,
    on: (permit) => power.on(noted(permit)),
    off: (permit, how) => power.off(noted(permit), how),
    reset: (permit) => power.reset(noted(permit)),
    bootOnce: (permit, target, uri) => power.bootOnce(noted(permit), target, uri),
  };
}
