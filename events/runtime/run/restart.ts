import { z } from "zod";
import { runCancelRequested } from "../../catalogue/operator.ts";
import { machineRebootRequested, powerCycle } from "../../catalogue/power.ts";
import { stableId } from "../../define-event.ts";
import { type Duration, isDuration, milliseconds } from "../../duration.ts";
import { DeniedError, RefusedError, TerminalError } from "../../errors.ts";
import { type Entry, journalSubject, type RunStatus, readJournal, runIdOf, sourceOfRun } from "../../journal.ts";
import { hasActed, openObligations } from "../../journal-queries.ts";
import { elapsedSince } from "../../uptime.ts";
import { machineOf, type RunContext, type RuntimeContext } from "../context.ts";
import type { FunctionSpec } from "../function.ts";
import type { RestartOptions } from "../function-step.ts";
import { emittedBy } from "../provenance.ts";
import { claimMachine } from "./claim.ts";
import { parseArguments } from "./step-arguments.ts";
import type { StepMemory } from "./step-memory.ts";
import { pauseOf, retryStore } from "./waits.ts";

const restartArguments = z.strictObject({
  machine: z.string().min(1),
  how: z.enum(["power-cycle", "reboot"]).default("power-cycle"),
  reason: z.string().optional(),
  within: z.custom<Duration>((value) => typeof value === "string" && isDuration(value), "use a duration such as 30m").default("4h"),
});

type Restart = z.output<typeof restartArguments>;
type Child = { readonly run: string; readonly function: string };
type ChildEnd = { readonly status: RunStatus; readonly reason: string };

/** The end of any run wakes the wait, so this is only a fallback. */
const recheckMs = 15_000;

/** Validates the arguments of `step.restart`, and fills in the defaults. */
export const parseRestart = (machine: string, options: RestartOptions | undefined): Restart =>
  parseArguments("step.restart(name, machine, options)", restartArguments, { ...options, machine });

interface RestartRequest {
  readonly runbook: FunctionSpec;
  readonly data: unknown;
  /** Whether the restart counts as the request of the person who started the caller, if a person did. */
  readonly isOrder: boolean;
}

/** The runbook that carries out a restart, and its event's data. */
export function restartRequest({ specs }: Pick<RuntimeContext, "specs">, caller: FunctionSpec, restart: Restart): RestartRequest {
  const { how, machine, reason = `requested by the function ${caller.id}` } = restart;
  const event = how === "reboot" ? machineRebootRequested : powerCycle;
  const runbook = specs.find(({ acts, id, on }) => on === event && acts.length > 0 && id !== caller.id);
  if (!runbook) {
    throw new TerminalError(`${machine} cannot be restarted, because no other function handles ${event.type}`, {
      hint: "Rename your function that replaces the built-in one. In a test, declare apiVersion: 2 in the function",
    });
  }
  // An external event is a hint, whoever has sent it, and a viewer may not order a restart.
  const isOrder = caller.on.origin === "operator" && caller.on.command?.role !== "viewer";
  return { runbook, isOrder, data: { machine, reason, ...(how === "power-cycle" && { onlyIfOn: true }) } };
}

/** `step.restart`: starts a built-in runbook as a child run, and waits for its end. */
export async function restartStep(memory: StepMemory, name: string, restart: Restart): Promise<{ readonly run: string }> {
  const { context } = memory;
  const requestStep = `${name}: request`;
  await memory.enter(requestStep, async () => {
    if (!memory.done(requestStep, true)) await memory.record(requestStep, await request(context, name, restart));
  });
  const requested = memory.done(requestStep, true) as Entry & { readonly result: Child };
  const { run } = requested.result;
  const hint = `For details: lightsout show ${run}`;
  await memory.enter(name, async () => {
    if (memory.done(name)) return;
    const end = await withoutClaim(context, () => untilEnded(context, name, requested, restart));
    // Like any refused step, it has no result. The refusal is journaled if the handler catches it.
    if (end.status === "refused") throw new RefusedError(end.reason, { hint });
    await memory.record(name, end);
  });
  const { reason, status } = (memory.done(name) as Entry & { readonly result: ChildEnd }).result;
  if (status === "ok") return { run };
  const Failure = status === "failed" ? TerminalError : status === "denied" ? DeniedError : RefusedError;
  throw new Failure(`The restart of ${restart.machine} ended as ${status}: ${reason}`, { hint });
}

/** Unlike `step.emit`, this leaves the desired power alone, so the guards refuse a machine that is asleep or meant to be off. */
async function request(context: RunContext, step: string, restart: Restart): Promise<Child> {
  const { journal, name, runtime, spec } = context;
  // The child would wait for this run's reservations, and would not remove this run's cordon.
  if (hasActed(journal.entries) || openObligations(journal.entries).length > 0) {
    throw new TerminalError(
      `step "${step}" cannot restart ${restart.machine}, because this run has acted on ${name.key} or has cleanup pending there`,
      {
        hint: "Call step.restart before your own actions, or from a function without acts. It cordons and drains the machine itself",
      },
    );
  }
  const { data, isOrder, runbook } = restartRequest(runtime, spec, restart);
  const { actor, provenance } = emittedBy(context);
  const about = {
    id: stableId(name.run, step),
    source: sourceOfRun(runtime.site, name.run),
    actor,
    provenance: { ...provenance, ...(!isOrder && { lsauto: true as const }) },
  };
  await retryStore(context, () => runtime.bus.publish(runbook.on, data, about));
  return { run: runIdOf(runtime.site, runbook.id, about.source, about.id), function: runbook.id };
}

/** A run holds no claim while it waits for a child, which may need the same machine. */
async function withoutClaim<Result>(context: RunContext, wait: () => Promise<Result>): Promise<Result> {
  const { name, runtime, spec } = context;
  const claimed = machineOf(spec, name.key);
  if (claimed !== undefined) await retryStore(context, () => runtime.claims.release(claimed, name.run));
  const result = await wait();
  await claimMachine(context);
  return result;
}

async function untilEnded(context: RunContext, step: string, requested: Entry & { result: Child }, restart: Restart): Promise<ChildEnd> {
  const { control, journal, runtime } = context;
  const { clock, store } = runtime;
  const child = requested.result;
  const subject = journalSubject(child.function, child.run);
  const reason = `waiting for the restart of ${restart.machine} (run ${child.run})`;
  await journal.append({ is: "waiting", step, reason, paused: true });
  let isOverdue = false;
  for (;;) {
    const last = (await retryStore(context, () => store.log.last("journal", subject)))?.data as Entry | undefined;
    if (last?.is === "finished") return { status: last.status, reason: last.reason ?? last.status };
    if (!isOverdue && elapsedSince(requested, clock) >= milliseconds(restart.within)) {
      isOverdue = true;
      await retryStore(context, () => cancelUnlessBegun(context, child, restart.within));
    }
    const pauseMs = pauseOf(context, requested.at, recheckMs);
    context.show({ status: "waiting", reason, step, behind: child.run, nextWake: clock.now() + pauseMs });
    await control.wait(pauseMs);
    control.boundary();
  }
}

/** Nobody expects a restart a day after its alert. A restart that has begun continues, so that its machine returns to service. */
async function cancelUnlessBegun({ name, runtime }: RunContext, child: Child, within: Duration): Promise<void> {
  const { entries } = await readJournal(runtime.store, journalSubject(child.function, child.run));
  if (hasActed(entries)) return;
  const wait = entries.findLast((entry) => entry.is === "waiting" || entry.is === "asked");
  const cause = wait?.is === "asked" ? "nobody approved it" : (wait?.reason ?? "its run did not start");
  const data = { run: child.run, reason: `it could not start within ${within}: ${cause}` };
  await runtime.bus.publish(runCancelRequested, data, { id: stableId("overdue", child.run), source: sourceOfRun(runtime.site, name.run) });
}
