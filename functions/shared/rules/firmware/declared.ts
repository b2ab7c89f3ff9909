import type { DeclaredFirmware } from "#adapters/inventory/port.ts";
import type { BiosSettings, BiosValue, FirmwareComponent, RunningFirmware } from "#adapters/power/firmware/port.ts";

/** The components in the order in which they are updated. The BMC is first, because a new BIOS may need the new BMC firmware. */
export const components: readonly FirmwareComponent[] = ["bmc", "bios"];

/** What is shown for a value that the BMC does not report. */
export const notReported = "not reported";

const folded = (model: string | undefined): string | undefined => model?.trim().replace(/\s+/g, " ").toLowerCase();

/** Merges the entries for a model: later ones win, by component and by setting. `undefined` if none applies. */
export function declaredFor(entries: readonly DeclaredFirmware[], model: string | undefined): DeclaredFirmware | undefined {
  const matching = entries.filter((entry) => entry.model === undefined || folded(entry.model) === folded(model));
  if (matching.length === 0) return undefined;
  return Object.assign({}, ...matching, { settings: Object.assign({}, ...matching.map(({ settings }) => settings)) });
}

/** Declared settings are always strings. Converts each to the type of the machine's current value, where possible. */
export function typedSettings({ settings = {} }: DeclaredFirmware, attributes: BiosSettings): BiosSettings {
  const typed = (text: string, like: BiosValue | undefined): BiosValue => {
    if (typeof like === "number" && /^-?\d+$/.test(text)) return Number(text);
    return typeof like === "boolean" && /^(true|false)$/i.test(text) ? text.toLowerCase() === "true" : text;
  };
  return Object.fromEntries(Object.entries(settings).map(([name, text]) => [name, typed(text, attributes[name])]));
}

/** A version or a BIOS setting that is not as declared. */
export type FirmwareDifference = {
  /** `BIOS`, `BMC`, or the name of a setting. */
  readonly name: string;
  readonly from: string;
  readonly to: string;
  /** `lightsout firmware` cannot fix this difference: no image is declared, or the BMC does not report the value. */
  readonly isManual?: true;
};

export const versionDifferences = (declared: DeclaredFirmware, running: RunningFirmware): FirmwareDifference[] =>
  components.flatMap((component) => {
    const wanted = declared[component];
    const from = running[component];
    if (!wanted || wanted.version === from) return [];
    return {
      name: component.toUpperCase(),
      from: from ?? notReported,
      to: wanted.version,
      ...(!(wanted.image && from) && { isManual: true }),
    };
  });

export const settingDifferences = (settings: BiosSettings, attributes: BiosSettings): FirmwareDifference[] =>
  Object.entries(settings).flatMap(([name, to]) => {
    if (!Object.hasOwn(attributes, name)) return { name, from: notReported, to: String(to), isManual: true };
    return attributes[name] === to ? [] : { name, from: String(attributes[name]), to: String(to) };
  });

export const differencesText = (differences: readonly FirmwareDifference[]): string =>
  differences.map(({ from, name, to }) => `${name} is ${from} (declared: ${to})`).join(", ");
