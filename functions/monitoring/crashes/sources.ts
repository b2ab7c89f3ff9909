import type { CrashSource } from "#adapters/operator/port.ts";
import type { LogEntry } from "#adapters/power/port.ts";
import { type Clock, explain, ignoreDeviceFailure, UnsupportedError } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { OutageRecord } from "../../shared/rules/outage.ts";
import type { CrashFinding } from "./records.ts";
import { lastLines, plainLine } from "./rules/lines.ts";
import { findTellingLine, lowestRank, signatureOf, type TellingLine } from "./rules/telling-line.ts";

/** Together with the recorded console and kernel stream, these limits keep the text of an outage within 64 KiB. */
const kernelLogBytes = 20 * 1024;
const bmcLogBytes = 4 * 1024;
/** BMCs count whole seconds, and their clock is read with a delay. */
const clockErrorMs = 10_000;

/** An outage, and the data needed to tell its evidence apart from that of earlier outages. */
export interface Inquiry {
  readonly outage: OutageRecord;
  /** Lines from before this time cannot explain the outage. */
  readonly since: number;
  readonly earlierPanicIds: readonly (string | undefined)[];
  readonly signal: AbortSignal;
}

export interface CrashDevices extends Pick<Ports, "power" | "talos"> {
  /** The time on a BMC's clock, which is often wrong. */
  readonly bmcTime?: ((machine: string, signal: AbortSignal) => Promise<number | undefined>) | undefined;
}

/** Reads one source. If the device fails, the finding contains the error. If the machine lacks this source, there is no finding. */
export async function attempt(source: CrashSource, read: () => Promise<Omit<CrashFinding, "source">>): Promise<CrashFinding[]> {
  try {
    return [{ source, ...(await read()) }];
  } catch (error) {
    ignoreDeviceFailure(error);
    return error instanceof UnsupportedError ? [] : [{ source, lines: [], error: plainLine(explain(error)) }];
  }
}

/** Reads the kernel log of a machine that is up again: the log of its previous boot, or of the current boot if it has not restarted. */
export async function readKernelLog({ outage, signal, since }: Inquiry, { talos }: CrashDevices): Promise<Omit<CrashFinding, "source">> {
  const system = talos.of(outage.machine);
  const isSameBoot = outage.endBootId === outage.bootId;
  const log = await (isSameBoot ? Array.fromAsync(system.dmesg({}, signal)) : system.previousKernelLog(signal));
  const lines = (log ?? []).map(plainLine);
  const isElsewhere = (line: string): boolean => {
    const at = timeOf(line);
    return at < since || at > (outage.end ?? at);
  };
  const gapMs = outage.start - (lines.map(timeOf).findLast(Number.isFinite) ?? Number.NaN);
  return {
    lines: lastLines(lines, kernelLogBytes),
    telling: findTellingLine(lines.filter((line) => !isElsewhere(line))),
    ...(!isSameBoot && gapMs > 0 && { logEndsBeforeMs: Math.round(gapMs) }),
  };
}

const timeOf = (line: string): number => Date.parse(/^ *\w+: +\w+: \[([^\]]+)\]/.exec(line)?.[1] ?? "");

/** Reads the BMC's log at low priority, so that other requests to that BMC go first. */
export async function readBmcLog(inquiry: Inquiry, { bmcTime, power }: CrashDevices, clock: Clock): Promise<Omit<CrashFinding, "source">> {
  const { earlierPanicIds, outage, signal, since } = inquiry;
  const log = await power.of(outage.machine, "to-show").eventLog({ limit: 32 }, signal);
  const panic = log.findLast(({ panicId }) => panicId !== undefined);
  const faults = log.filter(
    ({ panicId, power, severity }) => severity === "critical" && !power && !(panicId && earlierPanicIds.includes(panicId)),
  );
  const time = faults.length > 0 ? await bmcTime?.(outage.machine, signal).catch(ignoreDeviceFailure) : undefined;
  const aheadMs = time === undefined ? 0 : time - clock.now();
  const isOfOutage = (entry: LogEntry): boolean => {
    if (entry.at === undefined) return entry === panic;
    const at = Date.parse(entry.at) - aheadMs;
    return at >= since && at <= (outage.end ?? clock.now()) + clockErrorMs;
  };
  const lines = log.map(({ at = "clock not set", message }) => plainLine(`${at} ${message}`));
  return { lines: lastLines(lines, bmcLogBytes), telling: tellingEntry(faults.filter(isOfOutage)), panicId: panic?.panicId };
}

function tellingEntry(faults: readonly LogEntry[]): TellingLine | undefined {
  const entry = faults.find(({ panicId }) => panicId !== undefined) ?? faults[0];
  if (!entry) return undefined;
  const line = plainLine(entry.message);
  const telling = findTellingLine([line]) ?? { line, signature: signatureOf(line), rank: lowestRank };
  return entry.at === undefined ? { ...telling, line: `${telling.line} (undated, so it may be older)`, rank: lowestRank } : telling;
}
