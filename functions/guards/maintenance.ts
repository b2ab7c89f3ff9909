import type { NodeView } from "#adapters/cluster/port.ts";
import {
  type ActIntent,
  answerOrReason,
  type GuardSources,
  ignoreDeviceFailure,
  maxClockSkewMs,
  readJournal,
  rebootLabelled,
  timeoutOn,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { byOperator, isPlanned, isPreflight, preparesStop, recovers, sleeps, stopsOrRestarts, takesDown } from "../shared/rules/acts.ts";
import { type MaintenanceMark, maintenanceMarks } from "../shared/rules/maintenance.ts";
import { allow, ask, type BuiltinGuard, refuse, wait } from "../shared/rules/verdict.ts";

/** Most upgrades and reboots end within this time, so the guard waits this long before it asks for approval. */
const askAfterMinutes = 15;
/** How long Talos may drain and shut down before its Node stops being Ready. */
const shutdownMs = 15 * 60_000;
/** In `atGate`, the last check before a request is sent, every guard must answer within a second. */
const gateMs = 700;

function concerns(intent: ActIntent): boolean {
  const { hasCut, observed, verb } = intent;
  const isRequested = byOperator(intent) !== undefined || (sleeps(intent) && !isPlanned(intent));
  // A power-off that has begun is completed, for example at a second outlet.
  if (isRequested || observed.is === "done" || (verb === "mains-off" && (hasCut || observed.isDown))) return false;
  return stopsOrRestarts(verb) || verb === "service-restart" || preparesStop(intent);
}

/**
 * Blocks automatic restarts and repairs of a Node that someone else cordoned or marked for maintenance. The run waits for 15 minutes, then
 * asks for approval. Operators' requests, UPS shutdowns, requested scale-downs and cordons that Talos set during a Lightsout run are
 * exempt.
 */
export function maintenanceGuard(
  { cluster, inventory, power }: Pick<Ports, "cluster" | "inventory" | "power">,
  { runs, runtime: { clock, store } }: GuardSources,
  nodeOf: (machine: string) => Promise<NodeView | undefined>,
): BuiltinGuard {
  /**
   * Whether Lightsout caused Talos's cordon: this run took the machine down, or an earlier run did just before the Node stopped being
   * Ready.
   */
  const hasCausedCordon = async ({ machine, run }: ActIntent, { ready, readySince }: NodeView): Promise<boolean> => {
    const downAt = ready === "true" ? Number.NaN : Date.parse(readySince ?? "");
    const isNear = (at: number): boolean => at >= downAt - shutdownMs && at <= downAt + maxClockSkewMs;
    const others = Number.isNaN(downAt) ? [] : await runs.since(downAt - shutdownMs, machine);
    for (const summary of [await runs.get(run, machine), ...others]) {
      const entries = summary ? (await readJournal(store, summary.subject)).entries : [];
      // A run that brought the machine back has also seen Talos remove its cordon.
      if (summary?.run !== run && entries.some((entry) => entry.is === "cleared" && entry.kind === "cordon")) continue;
      if (entries.some((entry) => entry.is === "intent" && takesDown(entry) && (summary?.run === run || isNear(entry.at)))) return true;
    }
    return false;
  };

  const marksFor = async (intent: ActIntent, node: NodeView | undefined): Promise<MaintenanceMark[]> => {
    const marks = node ? maintenanceMarks(node, inventory.site) : [];
    if (!node || marks.length === 0) return marks;
    const isOurs = marks.some(({ kind }) => kind === "talos-cordon") && (await hasCausedCordon(intent, node));
    // NVSentinel cordons a Node before it asks for the reboot.
    const exempt = isOurs ? "talos-cordon" : intent.function.on === rebootLabelled && "cordon";
    return marks.filter(({ kind }) => kind !== exempt);
  };

  /**
   * Whether a recovery only cordons a machine that is off, so that its pods can move. The recovery asks for approval before the power-on.
   */
  const onlyFreesPods = async (intent: ActIntent): Promise<boolean> => {
    if (!recovers(intent) || intent.verb !== "cordon") return false;
    const status = await answerOrReason(() => power.of(intent.machine).state());
    return typeof status !== "string" && status.state === "off";
  };

  return {
    name: "maintenance",
    concerns,
    withdrawsQuestions: true,
    async check(intent) {
      if (!concerns(intent)) return allow("not an automatic restart or repair");
      const marks = await marksFor(intent, await nodeOf(intent.machine));
      if (marks.length === 0) return allow("its Node is not marked for maintenance");
      if (await onlyFreesPods(intent)) return allow("it is already off");
      const reason = `it may be in maintenance: ${marks.map(({ text }) => text).join(", and ")}`;
      if (sleeps(intent)) return refuse(reason);
      const run = isPreflight(intent) ? undefined : await runs.get(intent.run, intent.machine);
      if (run && Math.abs(clock.now() - Date.parse(run.startedAt)) < askAfterMinutes * 60_000)
        return wait(`${reason}. Lightsout asks for approval if this lasts for ${askAfterMinutes} minutes`);
      return { ...ask(`${reason}. A restart could interrupt that work`), about: marks.map(({ kind }) => kind) };
    },
    /** Checks for new maintenance marks, because other guards and a slow BMC can delay the action by many seconds. */
    async atGate(intent) {
      if (!concerns(intent) || intent.verb === "cordon" || intent.approved.has("maintenance"))
        return allow("new maintenance marks do not affect this action");
      const [mark] = await marksFor(intent, await cluster.node(intent.machine, timeoutOn(clock, gateMs)).catch(ignoreDeviceFailure));
      return mark ? wait(mark.text) : allow("its Node is not marked for maintenance");
    },
  };
}
