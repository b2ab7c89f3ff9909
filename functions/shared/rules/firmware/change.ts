import { hash } from "node:crypto";
import type { BiosSettings, FirmwareImage, UpdatePlan } from "#adapters/power/firmware/port.ts";
import { canonical, listed } from "#events";
import { differencesText, type FirmwareDifference } from "./declared.ts";

/** One image to flash. */
export type Update = FirmwareDifference & UpdatePlan & { readonly image: FirmwareImage };

/** What `lightsout firmware` would do to one machine. */
export type FirmwareChange = {
  readonly model: string;
  readonly updates: readonly Update[];
  /** All declared settings, because a new BIOS may reset those that are correct now. */
  readonly settings: BiosSettings;
  readonly changedSettings: readonly FirmwareDifference[];
  /** Versions that differ from the declaration, but have no declared image. */
  readonly withoutImage: readonly FirmwareDifference[];
  /** Set if the BIOS changes, and disks are sealed to the TPM or may be. */
  readonly tpm?: "sealed" | "unknown";
  /** Set if the BMC shows no BIOS settings, or no pending ones. */
  readonly unread?: "settings" | "pending";
};

/** The name of the action that flashes an image. The guard `firmware` records the flash under this name. */
export const flashName = ({ name, to }: Update): string => `${name} update to ${to}`;

export const isEmpty = ({ changedSettings, updates }: FirmwareChange): boolean => updates.length + changedSettings.length === 0;

export const changesBios = ({ changedSettings, updates }: FirmwareChange): boolean =>
  changedSettings.length > 0 || updates.some(({ image }) => image.component === "bios");

/**
 * Identifies a change. An approval is valid for one digest only. Image paths are left out, because they may differ between Lightsout
 * instances.
 */
export const digestOf = ({ updates, ...rest }: FirmwareChange): string =>
  hash("sha256", canonical({ ...rest, updates: updates.map(({ from, image, to }) => [from, to, image.sha256]) }), "base64url").slice(0, 22);

/** The key that groups machines for a canary: the same model, with the same images and settings to apply. */
export function profileOf({ changedSettings, model, updates }: FirmwareChange): string {
  const targets = [...updates.map(({ image }) => image.sha256), ...changedSettings.map(({ name, to }) => [name, to])];
  return `${model} ${hash("sha256", canonical(targets)).slice(0, 8)}`;
}

const flashMs = 10 * 60_000;

/** A rough guess for the plan: each image with a restart, the settings, and the drill. */
export function guessDuration({ changedSettings, updates }: FirmwareChange, bootMs: number): number {
  const boots = updates.length + Number(changedSettings.length > 0) + Number(updates.length > 0);
  return updates.length * flashMs + boots * bootMs;
}

/** The old or the new side of a change, short enough for a table. */
export function sideText({ changedSettings, updates }: FirmwareChange, side: "from" | "to"): string {
  const settings = changedSettings.length > 0 ? [side === "from" ? "old settings" : "new settings"] : [];
  return [...updates.map((update) => `${update.name} ${update[side]}`), ...settings].join(", ");
}

/** Firmware versions have no reliable order, so an apparent downgrade only causes a warning. */
const looksOlder = ({ from, to }: Update): boolean => to.localeCompare(from, "en", { numeric: true }) < 0;

const arrow = ({ from, name, to }: FirmwareDifference): string => `${name}: ${from} → ${to}`;

export const changeText = ({ changedSettings, updates }: FirmwareChange): string => [...updates, ...changedSettings].map(arrow).join(", ");

export const withoutImageText = ({ withoutImage }: FirmwareChange): string => `${differencesText(withoutImage)}, but no image is declared`;

/** The change, as the lines of a plan. */
export const changeLines = (change: FirmwareChange): string[] => [
  ...change.updates.map((update) => `${arrow(update)} (${change.model}, sha256 ${update.image.sha256.slice(0, 12)})`),
  ...change.changedSettings.map(arrow),
  ...(change.withoutImage.length > 0 ? [`Not changed: ${withoutImageText(change)}`] : []),
];

/** The warnings that the operator must read before approving these changes, which are keyed by machine. */
export function warningsOf(changes: ReadonlyMap<string, FirmwareChange>): string[] {
  const warn = (applies: (change: FirmwareChange) => boolean, text: (machines: string) => string): string[] => {
    const machines = [...changes].flatMap(([machine, change]) => (applies(change) ? machine : []));
    return machines.length > 0 ? [text(listed(machines.toSorted()))] : [];
  };
  return [
    "No real BMC has been flashed with Lightsout yet, only simulators. A failed flash can destroy a board.",
    ...warn(
      ({ tpm }) => tpm === "sealed",
      (machines) => `Disks of ${machines} are sealed to the TPM, and may stay locked afterwards.`,
    ),
    ...warn(
      ({ tpm }) => tpm === "unknown",
      (machines) => `The disk encryption of ${machines} could not be read: disks that are sealed to the TPM may stay locked afterwards.`,
    ),
    ...warn(
      ({ unread }) => unread !== undefined,
      (machines) => `The pending BIOS settings of ${machines} could not be read, so a restart may apply changes that you do not see.`,
    ),
    ...warn(
      (change) => change.unread === "settings" && changesBios(change),
      (machines) => `Lightsout cannot check whether the new BIOS resets settings of ${machines}.`,
    ),
    ...warn(
      ({ updates }) => updates.some(looksOlder),
      (machines) => `This looks like a downgrade of ${machines}.`,
    ),
    "Each machine is drained, and power-cycled for a new BIOS, for new settings, and for a drill after a flash.",
  ];
}
