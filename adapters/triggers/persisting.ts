// An alert that keeps firing is one event, so it starts no second run that could report that the restart did not help.
import {
  createRuns,
  groupByPlace,
  isAutomaticRestart,
  lastStart,
  lightsout,
  minuteMs,
  originOf,
  type Problem,
  type RuntimeContext,
  readJournal,
  runIdOf,
  singleRecord,
} from "#events";
import type { Inventory } from "../inventory/port.ts";
import { type KeptAlerts, keptAlerts, type StoredAlerts } from "./kept-alerts.ts";

/** An alert that was repeated well after its restart. */
export interface Persisting {
  readonly machine: string;
  readonly alert: string;
  /** The run that restarted the machine, or found that it had restarted already. */
  readonly run: string;
}

const persistingRecord = singleRecord<StoredAlerts<Persisting>>("seen", "alerts.persisting");
export const persistingAlerts: KeptAlerts<Persisting> = keptAlerts(persistingRecord);

/** A rule that averages over several minutes keeps firing for that long after its cause has gone. */
const resolvesWithinMs = 10 * minuteMs;
/** The sender's clock may be ahead of ours. */
const senderSkewMs = 60 * minuteMs;

/**
 * Returns the run that handled an alert's restart, if the alert should have been resolved by now.
 *
 * @param runs the runs that the alert has started. The restart is one of them, or was requested for one of them
 * @param since when the alert started, by the sender's clock
 */
export async function findFutileRestart(
  runtime: Pick<RuntimeContext, "clock" | "site" | "specs" | "store">,
  machine: string,
  runs: readonly string[],
  since: number,
): Promise<string | undefined> {
  const { clock, site, specs, store } = runtime;
  for (const { function: name, outcome, run, subject, updatedAt } of await createRuns(store).since(since - senderSkewMs, machine)) {
    const spec = specs.find(({ id }) => id === name);
    // A restart that has failed or is still waiting has a problem of its own.
    if (!spec || outcome?.status !== "ok") continue;
    const { entries } = await readJournal(store, subject);
    const [started] = entries;
    if (started?.is !== "started" || !isAutomaticRestart(spec, started.event, specs)) continue;
    const origin = (await originOf({ journal: { entries }, runtime, spec })) ?? started;
    if (!runs.includes(runIdOf(site, origin.function, origin.event.source, origin.event.id))) continue;
    if (outcome.code === "needless" || lastStart(entries)) return clock.now() - Date.parse(updatedAt) < resolvesWithinMs ? undefined : run;
  }
  return undefined;
}

/** Reports the machines whose alerts have outlived their restarts. */
export async function findPersisting(runtime: Pick<RuntimeContext, "clock" | "picture">, inventory: Inventory): Promise<Problem[]> {
  const alerts = (await persistingAlerts.current(runtime)).filter(({ machine }) => inventory.has(machine));
  const byMachine = new Map(alerts.toSorted((a, b) => b.alert.localeCompare(a.alert)).map((one) => [one.machine, one]));
  const groups = groupByPlace("alert-persists", "rack", [...byMachine.values()], (name) => inventory.machine(name));
  return groups.map(({ first: { alert, machine, run }, who, ...group }) => ({
    ...group,
    severity: "normal",
    what: `${who} still reported by an alert, so the restart did not help`,
    why: `The alert ${alert} keeps firing for ${machine}. Lightsout does not restart a machine twice for one alert`,
    hands: `Check ${machine} for a fault that a restart cannot fix, or correct the alert's rule`,
    commands: [lightsout("why", machine), lightsout("show", run)],
  }));
}
