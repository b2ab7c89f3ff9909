import { lightsout, listed, type Problem } from "#events";
import { outageText, readingText, type UpsSeen } from "../../shared/rules/ups/battery.ts";
import { announcesShutdown, dischargeRemedy, doubtOf } from "../../shared/rules/ups/ups-status.ts";
import type { Stuck } from "./orders.ts";

const unreadMs = 120_000;
const flickerMs = 30_000;

/** What else is known about the machines of a UPS. */
interface Fed {
  /** The machines that were shut down, and wait for a UPS that cannot be read. */
  readonly stranded: readonly string[];
  /** The machine in `stranded` that runs the NUT server. */
  readonly host?: string | undefined;
  /** The whole site has lost power, which is reported as a separate problem. */
  readonly isBlackout: boolean;
}

/** Reports machines that only an operator can start, because Lightsout waits for a NUT server that may depend on them. */
function strandedProblem({ isOutlasted, name }: UpsSeen, { host, stranded }: Fed): Problem {
  const sign = isOutlasted ? ". Its battery would be empty by now, and the BMCs still respond" : "";
  return {
    kind: "battery-back",
    subject: name,
    severity: "urgent",
    what: `Utility power is probably back, but these machines stay off until you start them: ${listed(stranded)}`,
    why: `UPS ${name} cannot be read${host === undefined ? "" : `, because its NUT server runs on ${host}`}${sign}`,
    machines: stranded,
    hands: "Check that utility power is back",
    commands: [...(host === undefined ? [] : [lightsout("power on", host, "--confirm", host)]), lightsout("cold-start")],
  };
}

/** The problems of a UPS. A brief power dip and a single missed reading are not reported. */
export function problemsOfUps(seen: UpsSeen, now: number, fed: Fed): Problem[] {
  const { at = 0, discharge, isOutlasted, name, on, outage, reading } = seen;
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
    if (fed.stranded.length > 0 && (isOutlasted || !isAtRisk)) return [strandedProblem(seen, fed)];
    const what = `${outage ? outageText(seen) : `The state of UPS ${name} is unknown`}: its machines will not be shut down or powered back on`;
    const isUrgent = isAtRisk && !(isOutlasted && fed.isBlackout);
    return [{ ...about, machines: fed.stranded, severity: isUrgent ? "urgent" : "normal", what }];
  }
  if (!outage || (!outage.reachedStage && outage.batteryMs < flickerMs)) return [];
  const until = reading && announcesShutdown(reading) ? "" : ", until upsd is restarted";
  const what = reading?.status.includes("FSD") ? `UPS ${name} reports a forced shutdown${until}` : outageText(seen);
  return [{ ...about, severity: on === "battery" ? "urgent" : "normal", what }];
}

/** One problem for all machines that could not be shut down, or powered back on. */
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
