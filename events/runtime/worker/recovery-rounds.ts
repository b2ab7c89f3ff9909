import { controlPlaneLost } from "../../catalogue/cluster.ts";
import { nodeLost } from "../../catalogue/node.ts";
import { builtinTypeOf, isBuiltinThat } from "../../catalogue/shadowing.ts";
import type { ActIntent } from "../../runs/function.ts";
import { type Entry, journalSubject, readJournal, runIdOf } from "../../runs/journal.ts";
import { hasActed, hasCut, lastDisruption, waitsFor } from "../../runs/journal-queries.ts";
import { isEndedByPerson, outcomeOfEnd } from "../../runs/outcome.ts";
import { maxClockSkewMs, type RunSummary, type Runs } from "../../runs/runs.ts";
import { changeIncident, type Incident, incidentEventId, isRecovery, withoutManualFence } from "../../state/incidents.ts";
import { isLeftHalfInstalled } from "../../state/ledger.ts";
import type { Stop } from "../../store/store.ts";
import { backoffMs } from "../../util/backoff.ts";
import { minuteMs } from "../../util/duration.ts";
import { forEachConcurrently } from "../../util/loops.ts";
import { shareReadings } from "../../util/memoize.ts";
import type { RunName, RuntimeContext } from "../context.ts";
import { type Controller, type ControllerContext, type Round, runController } from "../controller/controller.ts";
import { askGuards, laterRefusals, previews } from "../run/ask-guards.ts";
import { sweepOrders } from "../run/orders.ts";

const sourceOf = (runtime: Pick<RuntimeContext, "site">) => `lightsout/${runtime.site}/incidents`;

/** Emits the event for an incident's current round. The same round never starts two runs. */
export async function emitRound(runtime: Pick<RuntimeContext, "bus" | "site">, incident: Incident): Promise<void> {
  const { machine, id, round, reason, manualFence } = incident;
  const confirmed = manualFence?.stage === "confirmed";
  await runtime.bus.publish(
    nodeLost,
    { machine, incident: id, round, reason, openedAt: new Date(incident.openedAt).toISOString(), ...(confirmed && { confirmed }) },
    { id: incidentEventId(incident), source: sourceOf(runtime) },
  );
}

/** Whether a run has started for the incident's current round. */
async function begun(runtime: Pick<RuntimeContext, "site" | "specs" | "store">, incident: Incident): Promise<boolean> {
  const source = sourceOf(runtime);
  for (const spec of runtime.specs.filter((item) => item.on === nodeLost)) {
    const run = runIdOf(runtime.site, spec.id, source, incidentEventId(incident));
    if (await runtime.store.log.last("journal", journalSubject(spec.id, run))) return true;
  }
  return false;
}

const acts = (runtime: Pick<RuntimeContext, "specs">, run: RunSummary) =>
  runtime.specs.some((spec) => spec.id === run.function && spec.acts.length > 0);

/**
 * Whether another program's hint started this run, and the run waits for its machine. Such a run cannot take the machine over, but the
 * recovery of a loss that Lightsout saw itself can. So it must not block that recovery.
 */
const isHintThatWaits = (runtime: Pick<RuntimeContext, "site">, { behind, event, guard, status }: RunSummary): boolean =>
  status === "waiting" &&
  behind !== undefined &&
  guard === undefined &&
  builtinTypeOf(event) === nodeLost.type &&
  event.source !== sourceOf(runtime);

/** An incident, and whether its machine was seen healthy since it was opened. */
export interface Loss {
  readonly incident: Incident;
  readonly returned: boolean;
}

/**
 * Reports newly detected losses. If a machine came back after its incident was opened, and was lost again before its return could be
 * recorded, the next round starts. No round starts while another recovery of the machine is in progress. Returns the machines whose current
 * round has been reported.
 */
export async function reportLosses(runtime: RuntimeContext, runs: Runs, losses: readonly Loss[]): Promise<ReadonlySet<string>> {
  const again = new Map<string, boolean>();
  for (const { incident, returned } of losses) {
    again.set(incident.machine, returned && (await begun(runtime, incident)));
  }
  const entries = await Promise.all(losses.map(({ incident }) => runtime.ledger.of(incident.machine)));
  const halfInstalled = new Set(entries.filter(isLeftHalfInstalled).map(({ machine }) => machine));
  // Read last, because a run that acts is in the index before it starts.
  const recovers = (run: RunSummary) => isRecovery(builtinTypeOf(run.event)) && acts(runtime, run) && !isHintThatWaits(runtime, run);
  const open = await Promise.all(losses.map(({ incident }) => runs.open(incident.machine)));
  const underWay = new Set(open.flatMap((about) => about.filter(recovers).map(({ key }) => key)));
  const reported = new Set<string>();
  for (const { incident } of losses) {
    const { machine, round } = incident;
    const wantsNext = again.get(machine) === true;
    if (underWay.has(machine)) {
      if (!wantsNext) reported.add(machine);
      continue;
    }
    const next = wantsNext ? await runtime.incidents.nextRound(machine, round) : incident;
    // A power cycle cannot help a machine without a system. If the mark ends and the loss does not, `nextRounds` emits this round.
    if (next && !halfInstalled.has(machine)) await emitRound(runtime, next);
    reported.add(machine);
  }
  return reported;
}

/** How often open incidents are checked even without an event, because many obstacles end without one. */
const checkMs = 5 * minuteMs;

/** How long after a round's end the next one may start without an event: 5 minutes, doubled with each round, at most a day. */
const pauseAfter = (round: number) => backoffMs(checkMs, round - 1, 24 * 60 * minuteMs);

/** Events from people after which all open incidents are checked again. */
const releases = new Set(["hold-released", "freeze-released", "trust-changed"]);

/**
 * While an incident is open and no run works on it, starts a new round when the obstacle to recovery ends: a hold, a freeze, too little
 * trust, or another function's run on the machine. Some obstacles end without an event: an annotation is removed, a hold expires, the
 * cluster is visible again, or a service of the machine stops responding. So rounds are also retried without an event, less and less often,
 * as long as nothing was done to the machine.
 */
export function roundsController(runtime: RuntimeContext, runs: Runs): Controller {
  // When quorum is back, `control-plane-lost` leaves its machine to the next round.
  const recovery = runtime.specs.filter(({ on }) => isBuiltinThat(isRecovery, on) && on !== controlPlaneLost).map((spec) => spec.id);
  const watch = async ({ track }: ControllerContext): Promise<Stop> => {
    const check = (which: Selection = {}): Promise<unknown> => track("event", () => nextRounds(runtime, runs, which));
    // A command for many machines sends an event for each.
    const checkAll = shareReadings(check);
    const from = await runtime.bus.position();
    return await runtime.bus.follow(from, ({ event }) => {
      if (event.lsowner === "site") return;
      if (releases.has(event.type)) void checkAll();
      const data = event.data as { function?: string; machine?: string; reachable?: boolean };
      // A machine without a BMC can be recovered while a person attests that it is off.
      if (event.type === "off-attested" && data.machine !== undefined) void check({ machine: data.machine });
      if (event.type === "cluster-seen" && data.reachable) void check({ withoutEvent: true });
      if (event.type !== "run-finished" || data.machine === undefined || recovery.includes(data.function ?? "")) return;
      void check({ machine: data.machine });
    });
  };
  const reconcile = async ({ each, fail }: Round): Promise<void> => {
    await sweepOrders(runtime).catch(fail);
    await each(await seenOpen(runtime), atOnce, (machine) => nextRounds(runtime, runs, { machine, withoutEvent: true }));
  };
  return {
    name: "incidents",
    task: "retry the recovery of unresponsive machines",
    runsOn: "all",
    isCritical: true,
    everyMs: checkMs,
    firstAfterMs: checkMs,
    watch,
    reconcile,
  };
}

/** Retries the recovery of open incidents until it is stopped. */
export async function startRounds(runtime: RuntimeContext, runs: Runs): Promise<Stop> {
  const running = runController(runtime, roundsController(runtime, runs));
  await running.started;
  return running;
}

interface Selection {
  /** Only this machine's incident. */
  readonly machine?: string;
  /** Set if no event reports that an obstacle has ended. Then an incident gets a new round only if `isWorthRetrying` says so. */
  readonly withoutEvent?: boolean;
}

/** How many incidents are checked at the same time. */
const atOnce = 16;

/** The fleet picture only says where to look. What it does not show yet is a new loss, and its watcher starts the first round. */
const seenOpen = async ({ picture }: Pick<RuntimeContext, "picture">): Promise<string[]> =>
  [...(await picture.records<Incident>("incidents")).values()].flatMap(({ value }) => (value.state === "open" ? value.machine : []));

/**
 * Starts a new round for every open incident that no run works on. Each round starts only once, however many workers call this at the same
 * time. If the current round has no run yet, its event is emitted again instead, because the worker that should have emitted it may have
 * died. Skips machines that are meant to be off, quarantined or half installed, and machines whose recovery a person has ended.
 */
export async function nextRounds(runtime: RuntimeContext, runs: Runs, which: Selection = {}): Promise<void> {
  const machines = which.machine === undefined ? await seenOpen(runtime) : [which.machine];
  const begin = async (machine: string) => {
    const incident = await runtime.incidents.of(machine);
    if (incident?.state !== "open" || incident.ended) return;
    const entry = await runtime.ledger.of(machine);
    if (entry.want === "off" || entry.oldEtcd || entry.quarantine || isLeftHalfInstalled(entry)) return;
    const hasRun = await begun(runtime, incident);
    // Read last, because a run that acts is in the index before it starts.
    const about = (await runs.since(incident.openedAt - maxClockSkewMs, machine)).filter((run) => isRecovery(builtinTypeOf(run.event)));
    if (about.some((run) => run.status !== "finished" && !isHintThatWaits(runtime, run))) return;
    if (await isBeingReinstalled(runtime, runs, incident)) return;
    if (which.withoutEvent && !(await isWorthRetrying(runtime, incident, hasRun, about))) return;
    const next = hasRun ? await runtime.incidents.nextRound(machine, incident.round) : incident;
    if (next) await emitRound(runtime, next);
  };
  await forEachConcurrently(machines, atOnce, begin);
}

/** Starts one round for an operator's confirmation that the machine is off, even if a recovery is open or the machine is quarantined. */
export async function startConfirmedRound(runtime: RuntimeContext, runs: Runs, machine: string): Promise<void> {
  const [incident, given] = await Promise.all([runtime.incidents.of(machine), runtime.settings.attestation(machine, runtime.clock.now())]);
  if (incident?.state !== "open" || !given) return;
  const hasRun = await begun(runtime, incident);
  const since = Date.parse(given.since);
  const isAnswer = (run: RunSummary): boolean => run.event.id === incidentEventId(incident) && Date.parse(run.startedAt) >= since;
  if ((await runs.since(since, machine)).some(isAnswer)) return;
  const next = hasRun ? await runtime.incidents.nextRound(machine, incident.round) : incident;
  if (next) await emitRound(runtime, next);
}

/** Whether a person has ordered a reinstallation since the machine was lost. That run may be waiting for an approval. */
async function isBeingReinstalled(
  { claims, specs }: Pick<RuntimeContext, "claims" | "specs">,
  runs: Runs,
  { machine, openedAt }: Incident,
): Promise<boolean> {
  const holder = await claims.holder(machine);
  const installs = specs.some(({ acts, id }) => id === holder?.function && acts.includes("configure"));
  const run = holder && installs ? await runs.unfinished(holder.run) : undefined;
  return run !== undefined && Date.parse(run.startedAt) >= openedAt;
}

/**
 * Whether another round may succeed although no event reports a change. That is so if the last run failed without disrupting the machine
 * and no guard would hold the next run back, if it yielded to a command that is stuck, or if it recovered the machine and that was lost
 * again. After a run that only observed, a person has to act first.
 */
async function isWorthRetrying(
  runtime: RuntimeContext,
  incident: Incident,
  hasRun: boolean,
  about: readonly RunSummary[],
): Promise<boolean> {
  if (!hasRun && incident.round > 1) return true;
  const since = about.filter((run) => acts(runtime, run) && Date.parse(run.updatedAt) >= incident.openedAt);
  const last = since.toSorted((a, b) => Date.parse(a.startedAt) - Date.parse(b.startedAt)).at(-1);
  if (!last) return !hasRun;
  const { entries } = await readJournal(runtime.store, last.subject);
  const end = entries.at(-1);
  if (end?.is !== "finished" || runtime.clock.now() - end.at < pauseAfter(incident.round)) return false;
  if (end.status === "ok") return !hasRun && Date.parse(last.startedAt) < incident.openedAt;
  if (end.status === "superseded") return !hasCut(entries) && (await isHeldInVain(runtime, incident));
  if (!["failed", "refused", "denied"].includes(end.status) || lastDisruption(entries)) return false;
  return !(await isHeldBack(runtime, incident));
}

/** Whether the run that has taken the machine over has parked without reaching it, as a power command does if the BMC is dead. */
async function isHeldInVain({ claims, store }: Pick<RuntimeContext, "claims" | "store">, { machine }: Incident): Promise<boolean> {
  const holder = await claims.holder(machine);
  if (!holder) return false;
  const { entries } = await readJournal(store, journalSubject(holder.function, holder.run));
  return waitsFor(entries)?.is === "parked" && !hasActed(entries);
}

/** Whether a guard would hold back the next round too. A guard that asks for a quarantine does not count: the run informs a person. */
async function isHeldBack(runtime: Pick<RuntimeContext, "guards" | "site" | "specs">, { machine }: Incident): Promise<boolean> {
  const spec = runtime.specs.find(({ acts: [verb], on }) => on === nodeLost && verb !== undefined);
  const [verb] = spec?.acts ?? [];
  if (!spec || !verb) return false;
  const intent: ActIntent = {
    ...{ run: "next", function: spec, step: "next", machine, verb, first: true, planned: true },
    event: {
      ...{ specversion: "1.0", id: "next", source: sourceOf(runtime), type: nodeLost.type, subject: machine },
      ...{ datacontenttype: "application/json", lsversion: nodeLost.version, data: { machine } },
    },
    approved: new Map(),
    observed: { is: "not-done", seen: "not looked at" },
  };
  const never = await laterRefusals(runtime.guards, intent);
  const verdicts = never.length > 0 ? never : await askGuards(previews(runtime.guards), intent);
  return verdicts.some(({ quarantine, says }) => (says === "wait" || says === "refuse") && !quarantine);
}

/** Updates the incident when its recovery has ended: why it failed, or that a person ended it and no other may start. Idempotent. */
export async function endRound(
  runtime: Pick<RuntimeContext, "incidents" | "store">,
  { key: machine, run }: RunName,
  entries: readonly Entry[],
): Promise<void> {
  const end = entries.at(-1);
  const isUnfinished = end?.is === "finished" && ["failed", "refused", "superseded"].includes(end.status);
  await changeIncident(runtime.store, machine, (open) => {
    const { run: owner = open.fenceRequest, stage } = open.manualFence ?? {};
    // The pods are still stuck, so the request to the operator outlasts the run.
    const isKept = isUnfinished && (stage === "unplug" || stage === "confirmed");
    return owner === run && !isKept ? withoutManualFence(open) : open;
  });
  if (end?.is !== "finished" || end.status === "ok" || end.status === "superseded") return;
  const { at, position = Number.POSITIVE_INFINITY, reason = end.status, status } = end;
  if (isEndedByPerson(outcomeOfEnd(end))) await runtime.incidents.end(machine, `${status}: ${reason}`, { at, position });
  else await runtime.incidents.note(machine, { run, status, why: `its recovery ended with status ${status}: ${reason}` }, position);
}

/** Closes the machine's incident, because its Node proves that the machine is back. */
export const endLoss = (runtime: Pick<RuntimeContext, "clock" | "incidents">, machine: string): Promise<void> =>
  runtime.incidents.close(machine, runtime.clock.now());
