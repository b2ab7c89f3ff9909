import { type AttentionEntry, cut, harmless } from "#events";
import type { CapacityRow, CapacityView, Health, MachineRow } from "../../operator/port.ts";

// What is unknown is `undefined`, so it is absent from the JSON.

/** What is published about a machine. `capacity` is absent unless its pool scales. */
export const stateOfMachine = (
  row: MachineRow,
  about: { capacity: CapacityRow | undefined; watts: number | undefined; problem: boolean; lastPress: string },
) => ({
  state: wordFor(row, about.capacity),
  power: row.powerState === "unknown" ? undefined : row.powerState === "on",
  ready: isReady(row),
  watts: about.watts,
  problem: about.problem,
  lastPress: short(about.lastPress),
});

/** What is published about the whole site. */
export function stateOfSite(rows: readonly MachineRow[], capacity: CapacityView, health: Health, needed: readonly AttentionEntry[]) {
  return {
    ready: rows.some((row) => isReady(row) === undefined) ? undefined : rows.filter(isReady).length,
    asleep: rows.filter(({ asleep }) => asleep).length,
    lost: rows.filter(({ incident }) => incident !== undefined).length,
    watts: capacity.watts.now,
    savedKWh: capacity.saved && Math.floor(capacity.saved.kWh * 10) / 10,
    frozen: health.frozen,
    attention: needed.length,
    mostUrgent: short(needed[0]?.what ?? "nothing"),
  };
}

export type MachineState = ReturnType<typeof stateOfMachine>;
export type SiteState = ReturnType<typeof stateOfSite>;

/** Plain `unknown` is the condition of a silent Node. With a reason after it, the cluster cannot be read. */
const isReady = ({ ready }: MachineRow) => (ready.startsWith("unknown ") ? undefined : ready === "true");

function wordFor(row: MachineRow, capacity: CapacityRow | undefined): string | undefined {
  if (row.quarantine !== undefined) return "quarantined";
  if (row.incident !== undefined) return "lost";
  if (capacity?.state === "waking" || capacity?.state === "leaving") return capacity.state;
  if (row.asleep) return "asleep";
  if (row.powerState === "off") return "off";
  if (isReady(row) === undefined) return undefined;
  if (row.ready === "no Node") return row.ready;
  return isReady(row) ? "ready" : "not ready";
}

/** Home Assistant refuses a state of more than 255 characters. */
const short = (text: string) => harmless(cut(text, 255));
