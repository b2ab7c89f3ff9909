import type { Machine } from "#adapters/inventory/port.ts";
import type { HardwareRow } from "#adapters/operator/port.ts";
import { type BucketCopy, hardwareRecord, type PartHealth, powerRecord, worstHealth } from "#events";

/** A reading is stale after two consecutive readings were missed. */
const staleMs = 3 * 3_600_000;

/** What is known about a machine's hardware; `undefined` until the machine's current BMC has been read. */
export function hardwareOf({ bmc, name }: Pick<Machine, "bmc" | "name">, seen: BucketCopy<"seen">, now: number): HardwareRow | undefined {
  const last = hardwareRecord.in(seen, name);
  if (!bmc || !last || last.from !== powerRecord.in(seen, name)?.bmc?.from) return undefined;
  const { at, faults, firmware } = last;
  const isStale = now - Date.parse(at) > staleMs;
  // A broken part does not fix itself, so a stale reading keeps its faults. Only `ok` becomes `unknown`.
  const aged = (health: PartHealth) => (isStale && health === "ok" ? "unknown" : health);
  const { drive, fan, memory, supply } = last.parts;
  const parts = { supply: aged(supply), fan: aged(fan), memory: aged(memory), drive: aged(drive) };
  const system = aged(last.system);
  const health = worstHealth([...Object.values(parts), ...(system === "unknown" ? [] : [system])]);
  return { health, parts, system, faults, firmware, readAt: at, ...(isStale && { stale: true }) };
}
