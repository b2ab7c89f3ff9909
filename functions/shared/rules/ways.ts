import type { Machine } from "#adapters/inventory/port.ts";
import type { Way } from "#adapters/operator/port.ts";
import type { Capability } from "#adapters/power/port.ts";

/** Whether the machine's `bmc` can switch it on, but neither cut nor read its power. */
export const wakesOnly = ({ bmc }: Pick<Machine, "bmc">): boolean => bmc?.can !== undefined && !bmc.can.includes("off");

/** Whether Lightsout can wake the machine, and nothing can cut its power. */
export const cannotBeCut = (machine: Pick<Machine, "bmc" | "mains">): boolean => wakesOnly(machine) && !machine.mains;

/** Whether one of the machine's outlets is known to have no meter. */
const lacksMeter = ({ mains = [] }: Pick<Machine, "mains">): boolean => mains.some(({ isUnmetered }) => isUnmetered);

/** Whether the machine's `bmc` can request a shutdown only if the operating system runs the vendor's agent. */
export const needsAgent = ({ bmc }: Pick<Machine, "bmc">): boolean => bmc?.can?.includes("needs-agent") === true;

/** What is known about a machine's power methods, beyond its configuration. */
export interface WayFacts {
  /** The capabilities that the machine's `bmc` has reported; `undefined` if it has not been read. */
  readonly can: Iterable<string> | undefined;
  /** Whether a drill has shown that the configured outlets feed the machine; absent if its drills cannot be read. */
  readonly outletsProven?: boolean;
  /** Whether the machine started during that drill when its outlets were turned back on. */
  readonly startsWithMains?: boolean;
}

/** What each of a machine's power methods can do and prove, and its limits. Empty if the machine can only be powered on and off by hand. */
export function waysOf({ bmc, mains }: Pick<Machine, "bmc" | "mains">, facts: WayFacts): Way[] {
  const ofBmc = bmc ? [bmcWay(bmc, facts.can)] : [];
  return mains ? [...ofBmc, mainsWay(mains, facts)] : ofBmc;
}

const acts: readonly (readonly [Capability, string])[] = [
  ["on", "switch on"],
  ["graceful-off", "shut down"],
  ["off", "cut power"],
  ["boot-once", "netboot once"],
];

const those = (...texts: readonly (string | false | undefined)[]): string[] => texts.filter((text) => typeof text === "string");

function bmcWay({ can: atMost = [], kind }: NonNullable<Machine["bmc"]>, told: WayFacts["can"]): Way {
  const has = told instanceof Set ? told : new Set(told ?? atMost);
  const can = acts.filter(([capability]) => has.has(capability)).map(([, text]) => text);
  const cuts = has.has("off");
  const provesOff = has.has("prove-off");
  const identifies = has.has("identity");
  // Devices of the same kind differ in what they support, so assume that a device proves nothing until it has been read.
  if (told === undefined && (cuts || has.size === 0))
    return { key: "bmc", name: kind, can, proves: [], limits: ["it has not been read yet"] };
  return {
    key: "bmc",
    name: kind,
    can,
    proves: those(cuts ? "on" : "on (by signs of life)", provesOff && "off", identifies && "identity"),
    limits: those(
      (!cuts || (has.has("needs-agent") && !has.has("graceful-off"))) && "only Talos can shut the machine down",
      !provesOff && `${cuts ? "its reading" : "a lack of response"} cannot confirm that the machine is off, so volumes are not released`,
      !identifies && "only the configuration and a drill tie it to the machine",
    ),
  };
}

function mainsWay(mains: NonNullable<Machine["mains"]>, { outletsProven, startsWithMains }: WayFacts): Way {
  const way = { key: "mains", name: mains.map(({ name }) => name).join(" and ") } as const;
  const noMeter = lacksMeter({ mains }) && "no meter confirms that the machine has lost power, so volumes are not released";
  if (outletsProven === undefined)
    return {
      ...way,
      can: ["cut power", "switch on (after a drill)"],
      proves: those(!noMeter && "off (after a drill)"),
      limits: those(noMeter),
    };
  return {
    ...way,
    can: those(outletsProven && startsWithMains && "switch on", "cut power"),
    proves: those(outletsProven && !noMeter && "off"),
    limits: those(
      !outletsProven && "no drill has verified that it feeds the machine, so turning it off needs approval",
      outletsProven && !startsWithMains && "the machine does not start when power is restored",
      noMeter,
    ),
  };
}

/** Whether the machine's BMC or outlets can confirm that it is off, as a fence requires. */
export const canProveOff = (machine: Machine): boolean =>
  (machine.bmc !== undefined && machine.bmc.can?.includes("prove-off") !== false) || (machine.mains !== undefined && !lacksMeter(machine));

/** Whether the machine is a VM whose host Lightsout can read. */
export const isVm = ({ bmc }: Pick<Machine, "bmc">): boolean => bmc?.kind === "proxmox";
