import type { DriverOptions, OpenDriver, PowerDriver } from "#adapters/power/driver.ts";
import { type AnyBmc, type BmcKind, drivers, portOf } from "#adapters/power/drivers.ts";
import { createOutlets, type OpenOutlet } from "#adapters/power/mains/outlets.ts";
import type { Mains } from "#adapters/power/mains/port.ts";
import type { BmcAbout, Power, Powers, Recording, RecordingOptions, SelfDescribing } from "#adapters/power/port.ts";
import { createDisplayPower } from "#adapters/power/reads.ts";
import { type ActVerb, type Clock, type FunctionSpec, UnsupportedError } from "#events";
import type { Supply } from "#functions/shared/fleet/supplies.ts";
import { isRunbook } from "#functions/shared/rules/traits.ts";
import { fedBy } from "#functions/shared/rules/ups/battery.ts";
import type { Config, MachineConfig } from "../schema/schema.ts";

const bmcVerbs: readonly ActVerb[] = ["power-on", "power-off", "force-off", "reset", "boot-once", "reset-controller", "flash", "set-bios"];

const mayUseBmc = (spec: FunctionSpec): boolean =>
  isRunbook(spec) ? spec.acts.some((verb) => bmcVerbs.includes(verb)) : spec.uses.includes("power");

/**
 * Reads a machine's power state as soon as an event about it arrives, while the event is still being stored. The login to the BMC takes
 * longer than the writes before an act, and an expired session is noticed here instead of during the act.
 */
export const earlyLogin =
  (powers: Powers) =>
  (spec: FunctionSpec, machine: string): void => {
    if (!mayUseBmc(spec)) return;
    // The run will notice and report any error.
    const readState = async () => powers.of(machine).state();
    readState().catch(() => undefined);
  };

/** Power control for the machines, and information about their BMCs. */
export interface OpenPowers extends Powers {
  about(machine: string, signal?: AbortSignal): Promise<BmcAbout>;
  record(machine: string, how: RecordingOptions): Promise<Recording>;
  /** `undefined` if the machine has no BMC with a console. */
  consoleOf(machine: string): Power["openConsole"];
  close(): Promise<void>;
}

/** Creates power control for every machine, with the driver for its kind of BMC. */
export function createPowers(options: { machines: readonly MachineConfig[] } & DriverOptions): OpenPowers {
  const opened = new Map<BmcKind, OpenDriver<AnyBmc>>();
  const open = (kind: BmcKind): OpenDriver<AnyBmc> => {
    const driver: PowerDriver = drivers[kind];
    const found = opened.get(kind) ?? driver.open(options);
    opened.set(kind, found);
    return found;
  };
  const powers = new Map<string, Power & SelfDescribing>();
  const shown = new Map<string, Power>();
  const consoles = new Map<string, Power["openConsole"]>();
  for (const machine of options.machines) {
    const { bmc } = machine;
    if (!bmc) continue;
    const { openConsole, ...power } = open(bmc.kind).create(machine, { ...bmc, port: portOf(bmc) });
    powers.set(machine.name, power);
    consoles.set(machine.name, openConsole);
  }

  const known = (machine: string): Power & SelfDescribing => {
    const power = powers.get(machine);
    if (power) return power;
    throw noPowerMethod(machine);
  };
  const toShow = (machine: string): Power => {
    const power = shown.get(machine) ?? createDisplayPower(known(machine));
    shown.set(machine, power);
    return power;
  };

  return {
    of: (machine, why) => (why === "to-show" ? toShow(machine) : known(machine)),
    about: (machine, signal) => known(machine).about(signal),
    async record(machine, how) {
      const { record } = known(machine);
      if (!record) throw new UnsupportedError(machine, "a recording", "only Redfish can be recorded");
      return record(how);
    },
    consoleOf: (machine) => consoles.get(machine),
    async close() {
      await Promise.allSettled([...powers.values()].map((power) => power.close()));
      await Promise.allSettled([...opened.values()].map((driver) => driver.close?.()));
    },
  };
}

/** The outlets of all machines, with the settings of their devices. */
export interface OpenMains extends Mains {
  outlets(machine: string): readonly OpenOutlet[];
}

/** Opens the outlets of every machine. Sends nothing, and keeps no connection. */
export function createMains(options: {
  machines: readonly Pick<MachineConfig, "name" | "mains">[];
  clock: Clock;
  timeoutMs?: number;
}): OpenMains {
  const open = createOutlets(options);
  const fed = new Map(
    options.machines.flatMap(({ mains, name }) => (mains ? [[name, mains.map((outlet) => open(name, outlet))] as const] : [])),
  );
  return { outlets: (machine) => fed.get(machine) ?? [] };
}

/** Every UPS of the configuration. Connects to none. */
export async function openSupplies({ machines, ups }: Pick<Config, "machines" | "ups">): Promise<readonly Supply[]> {
  if (!ups) return [];
  const { createNut } = await import("#adapters/ups/nut.ts");
  return Object.entries(ups).map(([name, { back, off, ...at }]) => ({
    ...{ name, off, back },
    device: createNut({ name, ...at }),
    feeds: fedBy(name, machines),
    host: machines.find((machine) => machine.name === at.server || machine.address === at.server)?.name,
  }));
}

export function noPowerMethod(machine: string): UnsupportedError {
  const advice = [
    "Power it on or off manually, or add its bmc or mains in lightsout.yaml",
    `To drain and reboot it through Talos: lightsout emit machine-reboot-requested machine=${machine}`,
    `To release its volumes while it is off: lightsout attest ${machine} off`,
  ];
  return new UnsupportedError(machine, "power", "it has no BMC in the inventory", { hint: advice.join(". ") });
}
