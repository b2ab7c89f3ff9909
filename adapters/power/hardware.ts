import { cut, type Hardware, harmless, type PartHealth } from "#events";

/** The reading of a device that tells nothing. Drivers add what they know. */
export const unknownHardware: Hardware = {
  firmware: {},
  parts: { supply: "unknown", fan: "unknown", memory: "unknown", drive: "unknown" },
  system: "unknown",
  faults: [],
};

/** A BMC's text as it is stored: short, and on one line. */
export const label = (told: string): string => cut(harmless(told).trim(), 80);

/** The versions that a BMC has told. */
export const firmwareOf = (bios: string | undefined, bmc: string | undefined): Hardware["firmware"] => ({
  ...(bios && { bios: label(bios) }),
  ...(bmc && { bmc: label(bmc) }),
});

export const isFaulty = (health: PartHealth): health is "degraded" | "failed" => health === "degraded" || health === "failed";
