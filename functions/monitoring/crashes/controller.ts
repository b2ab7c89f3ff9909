import { type Controller, dayMs, minuteMs, type Round, type RuntimeContext, resyncMs, shareOf, withTimeout } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { followOutages, outageKey, outageRecords, type RecentOutages } from "../../shared/records/outages.ts";
import type { OutageRecord } from "../../shared/rules/outage.ts";
import type { RecentOutput } from "./recent-output.ts";
import { type CrashFinding, crashesOf, removeExpiredCrashes, saveFindings } from "./records.ts";
import { findTellingLine } from "./rules/telling-line.ts";
import { attempt, type CrashDevices, readBmcLog, readKernelLog } from "./sources.ts";

/** How long before an outage a log line may have been written and still explain the outage. */
const lookBackMs = 15 * minuteMs;
/** How long after the end of an outage a source that failed is retried. */
const retryForMs = 5 * minuteMs;
/** If an outage is older than this, its machine is assumed not to be in the middle of being fenced. */
const stalledMs = 30 * minuteMs;
const atOnce = 8;

/** Neither the BMC nor Talos is queried while an outage is `new`, so that nothing delays fencing the machine. */
type Stage = "new" | "stalled" | "ended";

function stageOf({ end, start, waitingSince }: OutageRecord, now: number): Stage {
  if (end !== undefined) return "ended";
  return waitingSince !== undefined || now - start > stalledMs ? "stalled" : "new";
}

/** The output that other controllers of this instance record. */
export type RecordedOutput = Readonly<Record<"console" | "kernel-stream", RecentOutput>>;

/** Collects the evidence of unplanned outages, regardless of who or what ends them. */
export function crashesController(
  runtime: Pick<RuntimeContext, "clock" | "picture" | "store" | "worker">,
  ports: CrashDevices & Pick<Ports, "inventory">,
  recorded: RecordedOutput,
): Controller {
  const { clock, store } = runtime;
  const collected = new Map<string, { readonly stage: Stage; readonly retryAt: number }>();
  let outages: RecentOutages | undefined;
  let sweepAt = 0;

  const fromMemory = (machine: string, since: number): CrashFinding[] =>
    (["console", "kernel-stream"] as const).flatMap((source) => {
      const lines = recorded[source].since(machine, since);
      return lines.length > 0 ? { source, lines, telling: findTellingLine(lines) } : [];
    });

  /** Returns whether this stage is done. */
  async function collect(outage: OutageRecord, stage: Stage, signal: AbortSignal): Promise<boolean> {
    const { end, machine, number, start } = outage;
    const known = await crashesOf(store, machine);
    // If the machine has crashed again since, the logs describe the later crash and not this outage.
    if (known.some((crash) => crash.start > start || (crash.number === number && crash.isComplete))) return true;
    const previous = await outageRecords(store).get(outageKey({ machine, number: number - 1 }));
    const since = Math.max(start - lookBackMs, previous?.value.end ?? 0);
    const earlierPanicIds = known.filter((crash) => crash.number !== number).map(({ panicId }) => panicId);
    const inquiry = { outage, since, earlierPanicIds, signal: withTimeout(signal, minuteMs) };
    const isBack = stage === "ended" && !outage.isAbandoned;
    const readings = await Promise.all([
      fromMemory(machine, since),
      stage === "new" ? [] : attempt("bmc-log", () => readBmcLog(inquiry, ports, clock)),
      isBack && !ports.talos.absent ? attempt("kernel-log", () => readKernelLog(inquiry, ports)) : [],
    ]);
    signal.throwIfAborted();
    const findings = readings.flat();
    const isComplete = end !== undefined && (clock.now() - end > retryForMs || !findings.some(({ error }) => error));
    if (stage !== "new" || findings.length > 0) await saveFindings(store, outage, findings, isComplete);
    if (stage === "ended") for (const output of Object.values(recorded)) output.forget(machine);
    return stage !== "ended" || isComplete;
  }

  function isDue(outage: OutageRecord): boolean {
    const last = collected.get(outageKey(outage));
    return last?.stage !== stageOf(outage, clock.now()) || last.retryAt <= clock.mono();
  }

  async function reconcile(round: Round): Promise<number | undefined> {
    const recent = ((await outages?.read()) ?? []).filter(({ machine, planned }) => !planned && ports.inventory.has(machine));
    const keys = new Set(recent.map(outageKey));
    for (const key of collected.keys()) if (!keys.has(key)) collected.delete(key);
    const due = recent.filter(isDue);
    const share = due.length > 0 ? await shareOf(runtime.worker(), store) : undefined;
    const mine = due.filter(({ machine }) => share?.isMine(machine));
    await round.each(mine, atOnce, async (outage) => {
      const stage = stageOf(outage, clock.now());
      const isDone = await collect(outage, stage, round.signal);
      collected.set(outageKey(outage), { stage, retryAt: isDone ? Number.POSITIVE_INFINITY : clock.mono() + minuteMs });
    });
    if (clock.mono() >= sweepAt) {
      await removeExpiredCrashes(runtime);
      sweepAt = clock.mono() + dayMs;
    }
    return recent.length === 0 ? resyncMs : undefined;
  }

  return {
    name: "crashes",
    task: "collect crash evidence",
    runsOn: "share",
    everyMs: minuteMs,
    gatherMs: 1000,
    watch({ wake }): () => void {
      outages = followOutages(runtime, 60 * minuteMs, wake);
      return outages.stop;
    },
    reconcile,
  };
}
