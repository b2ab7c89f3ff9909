import type { DeclaredFirmware } from "#adapters/inventory/port.ts";
import type { BiosSettings, BiosState, Firmware, RunningFirmware } from "#adapters/power/firmware/port.ts";
import { present, RefusedError, retryIfMissed, UnsupportedError } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import {
  declaredFor,
  type FirmwareDifference,
  notReported,
  settingDifferences,
  typedSettings,
  versionDifferences,
} from "../../shared/rules/firmware/declared.ts";

type ReadPorts = Pick<Ports, "inventory" | "power">;

/** The firmware port of a machine. Refuses a machine that has none. */
export function firmwareOf(machine: string, { inventory, power }: ReadPorts): Firmware {
  const { bmc } = inventory.machine(machine);
  const firmware = bmc && power.of(machine, "bmc-only").firmware;
  if (firmware) return firmware;
  throw new RefusedError(`${machine} has ${bmc ? `a BMC of the kind ${bmc.kind}` : "no BMC"}, and changing firmware needs Redfish`, {
    hint: "Use the vendor's tools for this machine",
  });
}

/** The same ports, which repeat a missed firmware reading. A plan takes many readings, so a lossy BMC would rarely complete one. */
export function withFirmwareRetries(ports: Ports, signal: AbortSignal): Ports {
  const isWanted = (): boolean => !signal.aborted;
  const retried = <Result>(read: () => Promise<Result>): Promise<Result> => retryIfMissed(read, ports.history, isWanted);
  const retrying = (firmware: Firmware): Firmware => ({
    ...firmware,
    running: (...args) => retried(() => firmware.running(...args)),
    tasks: (...args) => retried(() => firmware.tasks(...args)),
    bios: (...args) => retried(() => firmware.bios(...args)),
    planBios: (...args) => retried(() => firmware.planBios(...args)),
    planUpdate: (...args) => retried(() => firmware.planUpdate(...args)),
  });
  const of: Ports["power"]["of"] = (machine, why) => {
    const bmc = ports.power.of(machine, why);
    return bmc.firmware ? { ...bmc, firmware: retrying(bmc.firmware) } : bmc;
  };
  return { ...ports, power: { ...ports.power, of } };
}

/** A machine's running firmware, together with its declaration. */
export interface FirmwareReading {
  readonly running: RunningFirmware;
  /** `undefined` if nothing is declared for the machine's model. */
  readonly declared: DeclaredFirmware | undefined;
  /** The machine's model, if nothing is declared for it. */
  readonly unmatchedModel?: string;
  readonly settings: BiosSettings;
  readonly differences: readonly FirmwareDifference[];
}

/** Compares a machine that has a BMC with its declaration. */
export async function compareFirmware(machine: string, { inventory, power }: ReadPorts, signal: AbortSignal): Promise<FirmwareReading> {
  const bmc = power.of(machine, "bmc-only");
  const running: RunningFirmware = await (bmc.firmware?.running(signal) ??
    bmc.identity(signal).then(({ firmware, model }) => present({ model, bmc: firmware })));
  const declared = declaredFor(inventory.machine(machine).firmware ?? [], running.model);
  if (!declared) return { running, declared, unmatchedModel: running.model ?? notReported, settings: {}, differences: [] };
  const attributes = Object.keys(declared.settings ?? {}).length > 0 ? (await readBios(bmc.firmware, signal)).attributes : {};
  const settings = typedSettings(declared, attributes);
  const differences = [...versionDifferences(declared, running), ...settingDifferences(settings, attributes)];
  return { running, declared, settings, differences: bmc.firmware ? differences : differences.map((one) => ({ ...one, isManual: true })) };
}

/** The current and the pending BIOS settings. Both are empty if the BMC shows none. */
export async function readBios(firmware: Firmware | undefined, signal: AbortSignal): Promise<Omit<BiosState, "messages">> {
  const state = await firmware?.bios(signal).catch((error: unknown) => {
    if (error instanceof UnsupportedError) return undefined;
    throw error;
  });
  return state ?? { attributes: {}, pending: {} };
}
