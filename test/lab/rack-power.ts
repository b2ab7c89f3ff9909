import type { NativeOutletKind } from "#adapters/power/mains/drivers.ts";
import type { Clock } from "#events";
import type { Host } from "./host.ts";
import { createIpmiBmc, type IpmiBmc } from "./ipmi-bmc.ts";
import type { Parts } from "./parts.ts";
import { createRedfishBmc, type RedfishBmc } from "./redfish-bmc.ts";
import type { PersonalityName } from "./redfish-personalities.ts";

/** What switches a machine of the rack, and what feeds it. */
export interface Ways {
  readonly bmc: PersonalityName | "ipmi" | "amt" | "proxmox" | "pikvm" | "wol" | "none";
  /** One device for each of its power supplies. */
  readonly mains?: readonly NativeOutletKind[];
}

export interface WaysAround {
  readonly clock: Clock;
  readonly login: { readonly user: string; readonly password: string };
  readonly scale: number;
  readonly seed: number;
}

/** The simulators that switch and feed one machine. */
export interface RackPower {
  /** The BMC of a server. */
  readonly bmc?: RedfishBmc | IpmiBmc;
  /** `bmc` and `mains` for `lightsout.yaml`. Every secret is `${env:LAB_BMC_PASSWORD}`. */
  readonly keys: Readonly<Record<string, unknown>>;
}

const secret = `\${env:LAB_BMC_PASSWORD}`;

type Switch = Pick<RackPower, "bmc"> & { device: { readonly port: number; close(): Promise<void> }; keys: object };

/** Each kind has the faults that are usual for it. Simulators that only the closet needs are loaded on demand. */
async function startSwitch(kind: Exclude<Ways["bmc"], "none">, host: Host, { clock, login, scale, seed }: WaysAround): Promise<Switch> {
  const keys = { user: login.user, password: secret };
  switch (kind) {
    case "amt": {
      const { createAmtBmc } = await import("./amt-bmc.ts");
      const device = await createAmtBmc({ ...login, host, clock, settings: { linkDropMs: 4000, old: host.identity.model.endsWith("G6") } });
      // BMC clients run in real time, so the usual second between two requests would be many of the lab.
      return { device, keys: { kind, ...keys, spacing: `${Math.ceil(1000 / scale)}ms` } };
    }
    case "proxmox": {
      const { createProxmox } = await import("./proxmox.ts");
      const user = `${login.user}@pve!power`;
      const device = await createProxmox({ ...login, user, hosts: [host] });
      const [vm] = device.vms;
      // It has moved since it was created.
      if (vm) vm.node = "pve2";
      return { device, keys: { kind, ...keys, user, vmid: vm?.vmid } };
    }
    case "pikvm":
      return { device: await (await import("./pikvm.ts")).createPikvm({ ...login, host }), keys: { kind: "redfish", ...keys } };
    case "wol": {
      const device = await (await import("./wol.ts")).createWolCard({ host });
      Object.assign(device.faults, { lose: 2, forgetsWithoutMains: true });
      return { device, keys: { kind } };
    }
    case "ipmi": {
      // BMC clients run in real time, so sessions do too.
      const bmc = await createIpmiBmc({ ...login, host, clock, seed, sessionMs: 60_000 * scale, userPrivilege: 3 });
      return { bmc, device: bmc, keys: { kind, ...keys } };
    }
    default: {
      const bmc = await createRedfishBmc({ ...login, host, clock, seed, personality: kind });
      return { bmc, device: bmc, keys: { kind: "redfish", ...keys } };
    }
  }
}

/** Starts the simulators of one machine. A machine that has only outlets starts when mains return. */
export async function startRackPower({ bmc, mains = [] }: Ways, host: Host, around: WaysAround, parts: Parts): Promise<RackPower> {
  const { device, keys, ...server } = bmc === "none" ? ({} as Partial<Switch>) : await startSwitch(bmc, host, around);
  if (device) parts.add(device);
  const options = { password: around.login.password, v3: true, nonceUses: 20 };
  // Outlets start one at a time, so that none is still starting when another fails.
  const outlets = await Array.fromAsync(mains, async (kind) => {
    const { startOutlets } = await import("./outlets.ts");
    return parts.add(await startOutlets(kind, [host], options));
  });
  host.startsWithMains = bmc === "none" && mains.length > 0;
  return {
    ...server,
    keys: {
      ...(device && { bmc: { ...keys, address: "127.0.0.1", port: device.port } }),
      ...(outlets.length > 0 && { mains: outlets.map((outlet) => ({ ...outlet.keys(0, secret), id: outlet.id })) }),
    },
  };
}
