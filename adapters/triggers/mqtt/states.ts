import { type AttentionEntry, cut, harmless } from "#events";
import type { CapacityView, Health, MachineRow } from "../../operator/port.ts";
import { type Words, wordFor } from "../../operator/status.ts";

// What is unknown is `undefined`, so it is absent from the JSON.

/** What is published about a machine. */
export const stateOfMachine = (row: MachineRow, about: { watts: number | undefined; problem: boolean; lastPress: string }) => ({
  state: wordFor(row.status, words),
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

const isReady = ({ status: { node } }: MachineRow): boolean | undefined => (node === "unknown" ? undefined : node === "ready");

const words: Words<string> = {
  quarantined: "quarantined",
  lost: "lost",
  waking: "waking",
  leaving: "leaving",
  asleep: "asleep",
  "asleep-but-on": "asleep",
  off: "off",
  "found-off": "off",
  "not-ready": "not ready",
  ready: "ready",
  on: "no Node",
  "no-node": "no Node",
};

/** Home Assistant refuses a state of more than 255 characters. */
const short = (text: string) => harmless(cut(text, 255));
