import { lightsout, listed, type Problem } from "#events";
import type { Stuck } from "./orders.ts";
import { outageText, readingText, type UpsSeen } from "./rules/battery.ts";
import { announcesShutdown, dischargeRemedy, doubtOf } from "./rules/ups-status.ts";

const unreadMs = 120_000;
const flickerMs = 30_000;

/** What people must know about a UPS. A flicker and a single missed reading are left out. */
export function problemsOfUps(seen: UpsSeen, now: number): Problem[] {
  const { at = 0, discharge, name, on, outage, reading } = seen;
  const evidence = reading ? readingText(reading) : (seen.why ?? "");
  const doubt = reading && doubtOf(reading);
  const about = {
    kind: "ups",
    subject: name,
    machines: [],
    commands: [lightsout("doctor")],
    why: doubt ? `${evidence}: ${doubt.why}. ${doubt.remedy}` : evidence,
  } as const;
  if (discharge?.isDraining) {
    const what = `The battery of UPS ${name} is running down although it reports utility power: no shutdown stage will start`;
    return [{ ...about, severity: "urgent", what, why: `${evidence}. If utility power has failed, ${dischargeRemedy}` }];
  }
  const isAtRisk = outage !== undefined || reading?.status.includes("LB");
  if (on === "unknown" && (isAtRisk || now - at >= unreadMs)) {
    const what = `${outage ? outageText(seen) : `The state of UPS ${name} is unknown`}: its machines will not be shut down or powered back on`;
    return [{ ...about, severity: isAtRisk ? "urgent" : "normal", what }];
  }
  if (!outage || (!outage.reachedStage && outage.batteryMs < flickerMs)) return [];
  const until = reading && announcesShutdown(reading) ? "" : ", until upsd is restarted";
  const what = reading?.status.includes("FSD") ? `UPS ${name} reports a forced shutdown${until}` : outageText(seen);
  return [{ ...about, severity: on === "battery" ? "urgent" : "normal", what }];
}

/** One entry for all machines that are not shut down, or not brought back. */
export function problemsOfStuck(way: "off" | "back", stuck: readonly Stuck[]): Problem[] {
  const [first] = stuck;
  if (!first) return [];
  const machines = stuck.map(({ machine }) => machine);
  const what =
    way === "off"
      ? "The battery is running down, and these machines are not off"
      : "Utility power is back, but these machines are still down";
  return [
    {
      kind: `battery-${way}`,
      severity: "urgent",
      what: `${what}: ${listed(machines)}`,
      why: `${first.machine}: ${first.why}`,
      machines,
      hands: way === "off" ? "Shut them down, or restore utility power" : "Check their consoles, and power them on",
      commands: [lightsout("why", first.machine)],
    },
  ];
}
