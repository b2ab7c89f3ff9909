import type { Way } from "./schema/machine.ts";

/** Which machines to list. */
export interface MachineFilter {
  readonly names?: readonly string[] | undefined;
  readonly pool?: string | undefined;
  readonly rack?: string | undefined;
  /** Asks the BMCs now, instead of showing what they last answered. */
  readonly live?: boolean | undefined;
  /** The maximum number of machines to list, starting after the machine `after`. */
  readonly limit?: number | undefined;
  readonly after?: string | undefined;
}

/** Display text for the values of `can` and `proves`, which are part of the API. */
const abilityTexts: Readonly<Record<string, string>> = {
  "switch on": "power on",
  "switch on (after a drill)": "power on (after a drill)",
  "cut power": "force off",
  "netboot once": "boot from the network",
  on: "power-on",
  "on (by signs of life)": "power-on (by signs of life)",
  off: "power-off",
  "off (after a drill)": "power-off (after a drill)",
};

const abilitiesText = (values: readonly string[]): string => values.map((value) => abilityTexts[value] ?? value).join(", ");

/** What a BMC or outlet can do and confirm, in one line. */
export const wayText = ({ can, limits, proves }: Way): string =>
  [
    can.length > 0 ? `can ${abilitiesText(can)}` : "has no known power actions",
    proves.length > 0 ? `confirms ${abilitiesText(proves)}` : "cannot confirm the machine's power state",
    ...limits,
  ].join("; ");
