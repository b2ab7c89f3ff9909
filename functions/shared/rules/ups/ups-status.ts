import type { UpsReading } from "#adapters/ups/port.ts";

// What the status words of NUT mean, also where they contradict each other. The remedies are from NUT's manuals and drivers.

/** Which source feeds the load. A self-test counts as utility power, and a forced shutdown as battery. */
export function supplyOf({ status }: UpsReading): "mains" | "battery" | "unknown" {
  if (status.includes("FSD")) return "battery";
  if (status.includes("OB") && status.includes("CAL")) return "mains";
  if (status.includes("OB")) return status.includes("OL") ? "unknown" : "battery";
  return status.includes("OL") && !status.includes("OFF") ? "mains" : "unknown";
}

/**
 * Whether the device itself announces a shutdown while it has utility power. If upsmon has set `FSD` instead, upsd puts it before all other
 * status words.
 */
export const announcesShutdown = ({ status }: UpsReading): boolean =>
  status.indexOf("FSD") > 0 && status.includes("OL") && !status.includes("OB");

/** Whether the UPS reports utility power and a discharge at the same time, outside of a self-test. */
export const dischargesOnMains = ({ status }: UpsReading): boolean =>
  status.includes("OL") && status.includes("DISCHRG") && !status.includes("CAL") && !status.includes("FSD");

/** Why a reading cannot be trusted, and how to fix that. */
export interface UpsDoubt {
  readonly why: string;
  readonly remedy: string;
}

/** The setting that makes NUT report battery power for a model that says `OL DISCHRG` in a power failure. */
export const dischargeRemedy = "set the flag onlinedischarge_onbattery in ups.conf (onlinedischarge before NUT 2.8.2)";

const updateDriver = "Update NUT, or choose another driver for this model in ups.conf";

/** Finds anything in a reading that would shut pools down on utility power, keep them running on battery, or keep them off for ever. */
export function doubtOf(reading: UpsReading): UpsDoubt | undefined {
  const { charge, status } = reading;
  const hasMains = status.includes("OL");
  if (announcesShutdown(reading)) {
    return {
      why: "it reports a forced shutdown while on utility power",
      remedy: "If it always does, use the driver nutdrv_qx with the flag ignoresab in ups.conf",
    };
  }
  if (status.includes("FSD")) {
    return {
      why: "a forced shutdown starts all stages",
      remedy: "Restart upsd when it is over. If FSD stays, use the driver nutdrv_qx with the flag ignoresab in ups.conf",
    };
  }
  if (status.includes("CAL")) return undefined;
  if (hasMains && status.includes("OB")) return { why: "it reports both utility power and battery power", remedy: updateDriver };
  if (status.includes("OFF") && !status.includes("OB")) {
    return {
      why: "it reports that its outlets are off",
      remedy: "Turn the outlets on. If they are on, update NUT, or choose another driver for this model in ups.conf",
    };
  }
  if (supplyOf(reading) === "unknown") return { why: "it reports neither utility power nor battery power", remedy: updateDriver };
  if (!hasMains) return undefined;
  if (status.includes("LB") && dischargesOnMains(reading))
    return {
      why: "it reports utility power while its battery is running out, so no stage starts",
      remedy: `If utility power has failed, ${dischargeRemedy}`,
    };
  if (charge === 0) {
    return {
      why: "it reports a charge of 0 % on utility power, so no machine would be powered back on",
      remedy: "If it always does, set override.battery.charge = 100 in ups.conf, and use after in the stages",
    };
  }
  if (!status.includes("LB")) return undefined;
  return {
    why: "it reports a low battery on utility power, so no machine would be powered back on",
    remedy: "If this persists when the battery is charged, set the flag ignorelb in ups.conf",
  };
}
