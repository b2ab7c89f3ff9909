import type { Check } from "#adapters/checks/port.ts";
import type { Role, Trust } from "#adapters/inventory/mod.ts";
import type { DeclaredFirmware, GpuFaults } from "#adapters/inventory/port.ts";
import type { PowerDriver } from "#adapters/power/driver.ts";
import { type AnyBmc, drivers } from "#adapters/power/drivers.ts";
import type { AnyOutlet } from "#adapters/power/mains/drivers.ts";
import { type Duration, present, type RepairLevel } from "#events";
import { givenByBmc, signAt } from "./alive.ts";
import { completeBmc, driverAtMachine, needsNoAddress } from "./bmc.ts";
import { mergeChecks } from "./checks.ts";
import { listFirmware } from "./firmware.ts";
import { mergeGpuFaults } from "./gpu-faults.ts";
import { checkHypervisor, forHypervisor, proxmoxPort } from "./hypervisor.ts";
import type { MachineDefaults, Pool, WrittenMachine } from "./machine.ts";
import { completeMains } from "./mains.ts";
import type { ConfigFinding } from "./problem.ts";
import type { TalosConfig } from "./talos.ts";
import { type MachineTalos, mergeTalos } from "./talos-merge.ts";

/** A machine with the values of its pool and the defaults merged in. */
export interface MachineConfig {
  readonly name: string;
  readonly uuid?: string;
  readonly serial?: string;
  readonly macs: readonly string[];
  readonly role: Role;
  readonly hypervisor?: { readonly node: string };
  readonly pool: string;
  readonly rack?: string;
  readonly domains: readonly string[];
  /** Absent for a machine without out-of-band control (`kind: none`). */
  readonly bmc?: AnyBmc;
  /** The outlets that feed it. Absent if none is configured. */
  readonly mains?: readonly AnyOutlet[];
  readonly node: string;
  readonly address?: string;
  /** Its sign of life, as a URL. */
  readonly alive?: string;
  readonly gpus: number;
  readonly gpuFaults?: GpuFaults;
  readonly repair?: RepairLevel;
  readonly checks?: readonly Check[];
  readonly firmware?: readonly DeclaredFirmware[];
  readonly coldUpgrade?: true;
  readonly cutRestarting?: true;
  readonly evictAfter?: Duration;
  readonly recordConsole?: true;
  readonly bootTime: Duration;
  readonly offFor: Duration;
  readonly patience: Duration;
  /** Those of its times that are no defaults. Absent if all are. */
  readonly written?: { readonly patience?: Duration; readonly bootTime?: Duration };
  readonly trust: Trust;
  readonly disposable: boolean;
  readonly pet: boolean;
  /** Its declared peak draw, in watts. */
  readonly watts?: number;
  readonly carriesLightsout: boolean;
  readonly foundOff: "ask" | "power-on";
  /** What the machine is meant to run. Absent if nothing is configured for Talos. */
  readonly talos?: MachineTalos;
}

/** The settings that a machine inherits. */
export interface Inherited {
  readonly defaults: MachineDefaults;
  /** Absent if nothing is written about the machine's pool. */
  readonly pool: Pool | undefined;
  readonly trust: Trust;
  readonly patience: Duration | undefined;
  readonly evictAfter?: Duration | "never" | undefined;
  readonly talos?: TalosConfig | undefined;
}

/** The patience of a machine of which nothing has been learned. */
export const usualPatience: Duration = "5m";

/** Default time from power on to Ready. Memory and GPU checks make large machines slow. */
const usualBootTime = (gpus: number): Duration => (gpus > 0 ? "10m" : "5m");

/** Merges a machine with the values of its pool, then of `defaults`, then the built-in defaults. The most specific value wins. */
export function mergeMachine(written: WrittenMachine, above: Inherited, report: (finding: ConfigFinding) => void): MachineConfig {
  const role = written.role ?? above.pool?.role ?? above.defaults.role ?? "worker";
  if (role !== "hypervisor") return mergeValues(written, role, above, report);
  const defaults = { ...forHypervisor(above.defaults), alive: proxmoxPort };
  const inherited = { defaults, pool: above.pool && forHypervisor(above.pool), trust: above.trust, patience: above.patience };
  const merged = mergeValues(written, "worker", inherited, report);
  checkHypervisor(written, merged, report);
  return { ...merged, node: merged.name, hypervisor: { node: merged.node } };
}

function mergeValues(written: WrittenMachine, role: Role, above: Inherited, report: (finding: ConfigFinding) => void): MachineConfig {
  const { defaults, pool: shared } = above;
  const pool = written.pool ?? defaults.pool ?? "default";
  const gpus = written.gpus ?? shared?.gpus ?? defaults.gpus ?? 0;
  const inherited: Readonly<Record<string, unknown>> = { ...present(defaults.bmc ?? {}), ...present(shared?.bmc ?? {}) };
  const given = { ...inherited, ...present(written.bmc ?? {}) };
  const atMachine = driverAtMachine(given.kind) && present({ address: written.address });
  // A machine without a `bmc` key still has a BMC if its pool or `defaults` give the address, or a kind that needs none.
  const hasBmc = written.bmc !== undefined || inherited.address !== undefined || needsNoAddress(inherited.kind) || atMachine !== undefined;
  const bmc = hasBmc ? completeBmc({ ...atMachine, ...given }, written, report) : undefined;
  const talos = mergeTalos(
    { site: above.talos, shared: [defaults.talos, shared?.talos], own: written.talos },
    { role, hardware: [pool, bmc?.kind ?? "no BMC", `${gpus} GPUs`].join(", ") },
    report,
  );
  const { uuid, serial, rack, address } = written;
  const repair = written.repair ?? shared?.repair ?? defaults.repair ?? "report";
  const sign = written.alive ?? shared?.alive ?? defaults.alive;
  const alive = sign && signAt(sign, address);
  if (sign && !alive)
    report({ path: ["address"], message: `alive: ${sign} needs the machine's address`, fix: "Set the machine's address" });
  const deceptive = alive && bmc && givenByBmc(alive, bmc);
  if (deceptive)
    report({
      path: ["alive"],
      message: `alive: ${sign} ${deceptive}`,
      fix: "Use a port that the operating system listens on, such as tcp:22",
    });
  const times = present({
    patience: written.patience ?? shared?.patience ?? above.patience,
    bootTime: written.bootTime ?? shared?.bootTime ?? defaults.bootTime,
  });
  const evictAfter = written.evictAfter ?? shared?.evictAfter ?? above.evictAfter ?? "never";
  return {
    name: written.name,
    ...present({ uuid, serial, rack, address, bmc, talos, watts: written.watts ?? shared?.watts ?? defaults.watts }),
    ...present({ alive, mains: completeMains(written.mains, [shared?.mains, defaults.mains], report) }),
    macs: written.macs,
    role,
    pool,
    domains: written.domains ?? shared?.domains ?? defaults.domains ?? [],
    node: written.node ?? written.name,
    gpus,
    ...present({ gpuFaults: mergeGpuFaults(defaults.gpuFaults, shared?.gpuFaults, written.gpuFaults) }),
    ...present({ checks: mergeChecks(defaults.checks, shared?.checks, written.checks) }),
    ...present({ firmware: listFirmware(defaults.firmware, shared?.firmware, written.firmware) }),
    ...((written.coldUpgrade ?? shared?.coldUpgrade ?? defaults.coldUpgrade) && { coldUpgrade: true }),
    ...((written.cutRestarting ?? shared?.cutRestarting ?? defaults.cutRestarting) && { cutRestarting: true }),
    ...((written.recordConsole ?? shared?.recordConsole ?? defaults.recordConsole) && { recordConsole: true }),
    ...(evictAfter !== "never" && { evictAfter }),
    ...(repair !== "report" && { repair }),
    bootTime: times.bootTime ?? usualBootTime(gpus),
    offFor: written.offFor ?? shared?.offFor ?? defaults.offFor ?? (bmc && (drivers[bmc.kind] as PowerDriver).offFor) ?? "10s",
    patience: times.patience ?? usualPatience,
    ...(Object.keys(times).length > 0 && { written: times }),
    trust: written.trust ?? shared?.trust ?? above.trust,
    disposable: written.disposable ?? shared?.disposable ?? false,
    pet: written.pet ?? shared?.pet ?? defaults.pet ?? false,
    carriesLightsout: written.carriesLightsout ?? false,
    foundOff: written.foundOff ?? shared?.foundOff ?? defaults.foundOff ?? "ask",
  };
}
