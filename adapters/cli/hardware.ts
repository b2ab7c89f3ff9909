import type { HardwareRow, MachineRow } from "#adapters/operator/port.ts";
import type { PartFault, PartHealth } from "#events";
import { partKinds } from "#plain";
import { paint } from "./text.ts";

/** The health in a few words. What is healthy is named, unless everything is. */
export function healthText(hardware: HardwareRow | undefined): string | undefined {
  if (!hardware) return undefined;
  const { health, parts } = hardware;
  if (health === "ok") return "ok";
  const kinds = (wanted: PartHealth) => partKinds.filter((kind) => parts[kind] === wanted).join(", ");
  if (health === "unknown") return kinds("ok") === "" ? "unknown" : `unknown (ok: ${kinds("ok")})`;
  return `${health}: ${kinds(health) || "system"}`;
}

const faultText = ({ health, kind, name, raw, serial }: PartFault): string =>
  `${health} ${kind}${name ? ` ${name}` : ""} (${[raw, serial && `serial ${serial}`].filter(Boolean).join("; ")})`;

/** Lists the faulty parts of each machine, and when they were read. */
export function hardwareLines(machines: readonly MachineRow[]): string[] {
  const lines = machines.flatMap(({ hardware, name }) => {
    if (hardware?.health !== "failed" && hardware?.health !== "degraded") return [];
    const what =
      hardware.faults.map(faultText).join(", ") ||
      `${hardware.health} according to its BMC, which does not identify the part: lightsout log ${name}`;
    return `  ${name}: ${what}; read ${hardware.readAt}`;
  });
  return lines.length === 0 ? [] : ["", paint("bold", "Faulty hardware:"), ...lines];
}
