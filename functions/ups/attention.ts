import { listed, type NewEntry } from "#events";
import { outageText, readingText, type UpsSeen } from "../rules/battery.ts";
import type { Stuck } from "./orders.ts";

const unreadMs = 120_000;
const flickerMs = 30_000;

/** What people must know about a UPS. A flicker and a single missed reading are left out. */
export function entriesOfUps(seen: UpsSeen, now: number): NewEntry[] {
  const { at = 0, name, on, outage, reading } = seen;
  const about = { machines: [], commands: ["lightsout doctor"], why: seen.why ?? (reading ? readingText(reading) : "") };
  if (on === "unknown" && (outage || now - at >= unreadMs)) {
    const what = `${outage ? outageText(seen) : `The state of UPS ${name} is unknown`}: no stage begins, and no machine comes back`;
    return [{ ...about, id: `ups/${name}`, severity: outage ? "urgent" : "normal", what }];
  }
  if (!outage || (!outage.reachedStage && outage.batteryMs < flickerMs)) return [];
  const what = reading?.status.includes("FSD") ? `UPS ${name} reports a forced shutdown, until upsd is restarted` : outageText(seen);
  return [{ ...about, id: `ups/${name}`, severity: on === "battery" ? "urgent" : "normal", what }];
}

/** One entry for all machines that are not shut down, or not brought back. */
export function entriesOfStuck(way: "off" | "back", stuck: readonly Stuck[]): NewEntry[] {
  const [first] = stuck;
  if (!first) return [];
  const machines = stuck.map(({ machine }) => machine);
  const what =
    way === "off" ? "The battery is running down, and these machines are not off" : "Mains is back, but these machines have not come back";
  return [
    {
      id: `battery-${way}`,
      severity: "urgent",
      what: `${what}: ${listed(machines)}`,
      why: `${first.machine}: ${first.why}`,
      machines,
      commands: [`lightsout why ${first.machine}`],
    },
  ];
}
