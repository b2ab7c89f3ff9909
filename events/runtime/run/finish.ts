import { controlPlaneLost } from "../../catalogue/cluster.ts";
import { stableId } from "../../catalogue/define-event.ts";
import { rebuildRequested } from "../../catalogue/machine.ts";
import { machineQuarantined, runFinished } from "../../catalogue/run.ts";
import { isBuiltinThat } from "../../catalogue/shadowing.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import { type Entry, sourceOfRun } from "../../runs/journal.ts";
import { hasActed, inheritedRuns, lastStart, openObligations, outcomeOf, unresolvedIntent } from "../../runs/journal-queries.ts";
import { checksWhole } from "../../runs/repair-kinds.ts";
import { isRecovery } from "../../state/incidents.ts";
import { endCut } from "../../state/ledger.ts";
import { encodeToken } from "../../store/store.ts";
import type { Json } from "../../util/json.ts";
import { cut } from "../../util/text/sanitize.ts";
import { machineOf, type RunName, type RuntimeContext } from "../context.ts";
import { consequenceOf } from "../provenance.ts";
import { endRound } from "../worker/recovery-rounds.ts";
import { cleanupIn, emitsIn } from "./children.ts";
import { cancelChildren } from "./endings.ts";
import { noteLeftOff } from "./left-off.ts";
import { needsQuarantine, quarantineCause } from "./marks.ts";
import { notePower, settleOrder } from "./orders.ts";
import { unregisterRun } from "./overlap.ts";
import { noteAnswered } from "./repeats.ts";

/** The size of an event is limited. The journal has the whole result. */
const maxResultLength = 1000;

/**
 * Does everything that follows a `finished` entry. Idempotent: any worker that finds a finished run may do all of it again. The order
 * matters: what the run left on its machine is recorded before its claim is released.
 */
export async function epilogue(
  runtime: RuntimeContext,
  spec: FunctionSpec | undefined,
  name: RunName,
  entries: readonly Entry[],
): Promise<void> {
  const finished = entries.at(-1);
  if (finished?.is !== "finished") return;
  const { status } = finished;
  // Releases up to 0.5 stored any value that a handler returned, but `run-finished` accepts only text.
  const reason = typeof finished.reason === "string" ? finished.reason : undefined;
  const machine = spec ? machineOf(spec, name.key) : await heldBy(runtime, name);
  if (machine !== undefined) {
    await recordLeftovers(runtime, name, machine, entries);
    await settleOrder(runtime, name, machine, entries);
    for (const guard of runtime.guards) await guard.ended?.({ machine, run: name.run }, entries);
    if (spec && isBuiltinThat(isRecovery, spec.on)) await endRound(runtime, name, entries);
    await runtime.claims.release(machine, name.run);
  }
  await noteLeftOff(runtime, name, entries);
  if (spec?.skipIfRunning) await unregisterRun(runtime, spec, name);
  const cleanup = cleanupIn(entries);
  if (status === "cancelled" || cleanup) await cancelChildren(runtime, name, reason, emitsIn(cleanup ?? []));
  if (status === "failed") await deadLetter(runtime, name, entries, reason ?? "failed");
  await runtime.bus.publish(
    runFinished,
    {
      run: name.run,
      function: name.function,
      ...(machine === undefined ? {} : { machine }),
      status,
      ...(reason === undefined ? {} : { reason }),
      ...(finished.code && { code: finished.code }),
      ...(typeof finished.result === "string" && { result: cut(finished.result, maxResultLength) }),
      ...(finished.idle && { idle: finished.idle }),
    },
    { id: stableId("finished", name.run), source: sourceOfRun(runtime.site, name.run), ...consequenceOf(runtime, entries) },
  );
}

/** The machine that a run still holds, if the run's function no longer exists. */
const heldBy = async ({ claims }: Pick<RuntimeContext, "claims">, { key, run }: RunName) =>
  (await claims.holder(key))?.run === run ? key : undefined;

/**
 * Records in the ledger what a finished run left on its machine, for the next run there, and quarantines the machine if nobody understands
 * its state. Idempotent. Every worker that releases the claim or passes it to another run must call this first.
 */
export async function recordLeftovers(
  runtime: Pick<RuntimeContext, "bus" | "clock" | "ledger" | "site" | "specs" | "store">,
  name: RunName,
  machine: string,
  entries: readonly Entry[],
): Promise<void> {
  const finished = entries.at(-1);
  if (finished?.is !== "finished") return;
  await notePower(runtime, name, machine, entries);
  await noteAnswered(runtime, name, machine, entries);
  const { code, status } = finished;
  if (status === "ok" && lastStart(entries)) await endQuarantine("notBooted", runtime, name, machine);
  if (status === "ok" && entries[0]?.is === "started" && checksWhole(entries[0].event))
    await endQuarantine("failedCheck", runtime, name, machine);
  const { aim, keeps = [], on, own } = runtime.specs.find((spec) => spec.id === name.function) ?? {};
  // The result of a rebuild replaces an earlier quarantine, which was about the old system.
  const isRebuild = on === rebuildRequested && own !== "added" && hasActed(entries);
  if (status === "ok" && isRebuild) await endQuarantine("any", runtime, name, machine);
  // A recovery that ended as `needless` has seen its machine return, unless the recovery worked without the Kubernetes API.
  const hasSeenOn = code !== "needless" || (on !== undefined && on !== controlPlaneLost && isBuiltinThat(isRecovery, on));
  // The run may have found the machine on before any watcher did. Clear the record of an earlier power-off, so that it is not taken as the
  // cause of a later one.
  if (aim === "on" && ((status === "ok" && hasSeenOn) || code === "not-booted"))
    await runtime.ledger.change(machine, (now) => (now.cut?.run === name.run ? now : endCut(now, finished.position)));
  const obligations = openObligations(entries);
  const before = obligations.some(({ run }) => run !== undefined) ? inheritedRuns(entries) : [];
  const intent = unresolvedIntent(entries);
  // If the outcome is `cannot-tell`, this run has already waited the full settle time, so the next run need not wait again.
  const mayShow = intent && !outcomeOf(entries, intent);
  const inFlight = intent?.inFlightMs !== undefined && { inFlightMs: intent.inFlightMs };
  const quarantine = needsQuarantine(entries, status, keeps);
  if (obligations.length === 0 && !intent && !quarantine) return;
  const reason = `${name.function} ended with status ${status}: ${finished.reason ?? status}`;
  const since = new Date(finished.at).toISOString();
  const notBooted = code === "not-booted" && !obligations.some(({ kind }) => kind === "half-installed");
  const cause = quarantineCause(entries);
  const after = await runtime.ledger.change(machine, (now) => {
    if (now.turn !== name.run) return now;
    const { turn: _, ...rest } = now;
    return {
      ...rest,
      ...(obligations.length > 0 ? { left: { run: name.run, obligations, ...(before.length > 0 && { before }) } } : {}),
      ...(intent && mayShow ? { unsettled: { run: name.run, verb: intent.verb, settleMs: intent.settleMs, ...inFlight } } : {}),
      ...(quarantine
        ? {
            quarantine: (isRebuild ? undefined : now.quarantine) ?? {
              reason,
              run: name.run,
              since,
              ...(cause && { after: cause }),
              ...(notBooted && { notBooted }),
              ...(code === "check-failed" && { failedCheck: true }),
            },
          }
        : {}),
    };
  });
  if (after.quarantine?.run !== name.run) return;
  await runtime.bus.publish(
    machineQuarantined,
    { machine, reason, run: name.run, undo: obligations.map((open) => open.undo) },
    { id: stableId("quarantined", name.run), source: sourceOfRun(runtime.site, name.run), ...consequenceOf(runtime, entries) },
  );
}

/** Ends a quarantine that has this reason, because a run has seen the machine boot or pass its checks, or has rebuilt it. */
async function endQuarantine(
  reason: "notBooted" | "failedCheck" | "any",
  { ledger }: Pick<RuntimeContext, "ledger">,
  { run }: RunName,
  machine: string,
): Promise<void> {
  await ledger.change(machine, (now) => {
    const { quarantine, ...rest } = now;
    return quarantine && (reason === "any" || quarantine[reason]) && now.turn === run ? rest : now;
  });
}

/** Stores a failed run's event as a dead letter with the reason, so that people can inspect and replay it. */
async function deadLetter(runtime: Pick<RuntimeContext, "store">, name: RunName, entries: readonly Entry[], reason: string): Promise<void> {
  const started = entries[0];
  if (started?.is !== "started") return;
  const content = { reason, function: name.function, run: name.run, event: started.event };
  const subject = `${encodeToken(started.event.type)}.${encodeToken(name.key)}`;
  // The store forgets ids after a while, and the epilogue may be repeated later than that.
  const letters = await runtime.store.log.read("dead", subject);
  if (letters.some((record) => (record.data as { run?: string } | null)?.run === name.run)) return;
  await runtime.store.log.append("dead", subject, content as unknown as Json, { id: `dead/${name.run}` });
}
