import { validEvent } from "../../bus/bus.ts";
import { extendChain, type Provenance } from "../../bus/chain.ts";
import type { EventDefinition, Incoming, StoredCloudEvent } from "../../catalogue/define-event.ts";
import { definitionOf, ownerOf } from "../../catalogue/shadowing.ts";
import type { Act, ActIntent, FunctionSpec, HandlerContext, Observation } from "../../runs/function.ts";
import type { Obligation, OutcomeCode, Verdict } from "../../runs/journal.ts";
import { switchesOn } from "../../runs/permit.ts";
import { powerOffMethods, type StepTitle, stepTitle } from "../../runs/step-titles.ts";
import { humanDuration, milliseconds } from "../../util/duration.ts";
import { explain, RefusedError } from "../../util/errors.ts";
import { present } from "../../util/json.ts";
import { onClock } from "../../util/time-limits.ts";
import type { RuntimeContext } from "../context.ts";
import type { FunctionStep } from "../function-step.ts";
import { eventFor } from "../provenance.ts";
import { whomToAsk } from "./approve.ts";
import { askGuards, previews } from "./ask-guards.ts";
import { depthOf, requestSteps, targetOf } from "./child-requests.ts";
import { secretsOf } from "./masking.ts";
import { explainPortError, watchedPorts } from "./unlisted-ports.ts";

export interface PlannedStep extends Partial<StepTitle> {
  readonly step: string;
  readonly what: string;
  /** The value that the step has read. `what` contains the same value as JSON. */
  readonly found?: unknown;
  /** A description of the step's result, or of what the step would do. */
  readonly says?: string;
  /** The step was not executed: its result is made up. */
  readonly assumed?: true;
  readonly verdicts?: readonly Verdict[];
}

export interface Plan {
  readonly function: string;
  readonly steps: readonly PlannedStep[];
  /** Where the run would stop now, and why. Absent if it would complete. */
  readonly stops?: string;
  /** The part of `stops` that comes from an error and not from a guard's verdict. */
  readonly fails?: string;
  /** Why the run would have nothing to do. */
  readonly needless?: string;
}

/**
 * Returns what each function would do for an event now, with every guard's verdict. Only reads are executed; nothing is written, reserved,
 * stored or sent. Waits are treated as over, and everything after the first act is assumed to succeed.
 */
export async function planEvent(runtime: RuntimeContext, incoming: Incoming): Promise<Plan[]> {
  const definition = definitionOf(runtime.bus.known, incoming);
  const specs = runtime.specs.filter((spec) => spec.on === definition);
  return Promise.all(specs.map(async (spec) => secretsOf(runtime, spec).mask(await planFunction(runtime, spec, incoming))));
}

type Request = Pick<Incoming, "actor" | "data" | "isProgram" | "source">;

/** @param provenance names the functions that would request this run */
async function planFunction(runtime: RuntimeContext, spec: FunctionSpec, incoming: Request, provenance?: Provenance): Promise<Plan> {
  const { data, key } = await validEvent(spec.on, incoming.data);
  const event = eventFor(spec, {
    specversion: "1.0",
    id: "plan",
    source: incoming.source,
    type: spec.on.type,
    subject: key,
    datacontenttype: "application/json",
    lsversion: spec.on.version,
    ...ownerOf(runtime.bus.known, spec.on),
    ...(incoming.actor === undefined ? {} : { lsactor: incoming.actor }),
    ...(incoming.isProgram && { lsauto: true }),
    ...provenance,
    data,
  });
  const { hasNothingToDo, held, step, steps } = createPlanner(runtime, spec, event, onClock(runtime.clock));
  const caller = { runtime, spec };
  let end: Pick<Plan, "fails" | "needless"> = {};
  try {
    const result: unknown = await spec.handler({ event, step, ports: watchedPorts(caller) } as unknown as HandlerContext);
    if (hasNothingToDo() && typeof result === "string") end = { needless: result };
  } catch (error) {
    const fails = explain(explainPortError(caller, error) ?? error);
    end = { fails };
    held.push(fails);
  }
  return { function: spec.id, steps, ...(held.length > 0 ? { stops: held.join("; ") } : {}), ...end };
}

export const observeForPlan = (act: Act, signal: AbortSignal): Promise<Observation> =>
  (act.before ?? act.observe)(signal).catch((error) => ({ is: "cannot-tell", seen: explain(error) }));

interface Planner {
  readonly step: FunctionStep;
  /** The steps that the handler has passed so far. */
  readonly steps: readonly PlannedStep[];
  /** Why the run would stop. */
  readonly held: string[];
  hasNothingToDo(): boolean;
}

/** Creates steps that only read, and that note what the run would do. */
export function createPlanner(runtime: RuntimeContext, spec: FunctionSpec, event: StoredCloudEvent, signal: AbortSignal): Planner {
  const steps: PlannedStep[] = [];
  const held: string[] = [];
  let acted = false;
  let isNeedless = false;
  let isAfterApproval = false;
  /** The machines that the plan would have powered on by now. In fact they are still off, and do not respond. */
  const stillOff = new Set<string>();

  const left = new Map<Obligation["kind"], Obligation>();

  /** `says` replaces the raw result of a titled step. A step that `matters` is shown even if it is bookkeeping. */
  const add = (planned: PlannedStep, { matters, says }: { matters?: boolean | undefined; says?: string | undefined } = {}): void => {
    const { bookkeeping, ...title }: Partial<StepTitle> = spec.titles?.(planned.step) ?? {};
    steps.push({ ...planned, ...title, ...(bookkeeping && !matters && { bookkeeping }), ...(title.rawResult && says && { says }) });
  };

  const plannedAct = async (name: string, act: Act) => {
    const observed = await observeForPlan(act, signal);
    const intent: ActIntent = {
      run: "plan",
      function: spec,
      event,
      step: name,
      machine: act.machine,
      verb: act.verb,
      first: !acted,
      approved: new Map<string, number>(),
      observed,
      planned: true,
    };
    const verdicts = await askGuards(previews(runtime.guards), intent);
    const what = `${act.verb} ${act.machine} (now: ${stillOff.has(act.machine) ? "off" : observed.seen})`;
    add({ step: name, what, verdicts }, { matters: true, says: powerOffMethods[act.verb] });
    if (switchesOn(act.verb) && observed.is === "not-done") stillOff.add(act.machine);
    for (const { guard, says, reason } of verdicts)
      if (says !== "allow") held.push(`${stepTitle(spec, name)}: ${guard} says ${says}: ${reason}`);
    if (act.leaves) left.set(act.leaves.kind, act.leaves);
    acted = true;
    return { result: "done" as const, seen: "planned" };
  };

  const step: FunctionStep = {
    self: { run: "plan", inherited: [], marks: [], position: Number.POSITIVE_INFINITY, isPlan: true },
    left: (kind) => left.get(kind),
    endsAs(code: OutcomeCode | undefined) {
      isNeedless = code === "needless";
    },
    async read(name, work, { assumed, brief, planned, says } = {}) {
      if (assumed || planned !== undefined) {
        add({
          step: name,
          what: assumed ? "assumes that it passes" : `assumes ${JSON.stringify(planned)}`,
          ...(!assumed && { assumed: true }),
        });
        return planned as never;
      }
      const result = await work(signal);
      const found = brief ? Boolean(result) : result;
      if (result === undefined) add({ step: name, what: "checked" });
      else
        add(
          { step: name, what: `reads ${JSON.stringify(found)}`, found, ...(says && { says: await says(result) }) },
          { matters: says !== undefined },
        );
      return result;
    },
    async run(name, work, { clears, leaves, planned, reads } = {}) {
      if (reads) return step.read(name, () => work(signal, async () => undefined));
      const what = leaves ? `sets ${leaves.kind}` : clears ? `removes ${clears}` : "would be done";
      add({ step: name, what }, { matters: leaves !== undefined || (clears && left.has(clears)) });
      if (clears) left.delete(clears);
      return planned as never;
    },
    act: plannedAct,
    async until(name, probe, { planned, within }) {
      const later = acted || planned !== undefined;
      const met = later ? undefined : await probe(signal);
      const what = later ? `waits up to ${within}` : met ? `met now: ${JSON.stringify(met)}` : `not met now; would wait up to ${within}`;
      add(
        { step: name, what, ...(met && { found: met }) },
        { matters: !later && !met, says: met ? undefined : `up to ${humanDuration(milliseconds(within))}` },
      );
      return (planned ?? (acted ? true : (met ?? undefined))) as never;
    },
    async sleep(name, duration) {
      add({ step: name, what: `waits ${duration}` }, { says: humanDuration(milliseconds(duration)) });
    },
    async waitFor(name, wanted, { within }) {
      add({ step: name, what: `waits up to ${within} for ${wanted.type}` });
      return undefined;
    },
    async approve(name, approval) {
      const asked = whomToAsk(runtime, event, approval);
      const what = asked && `asks ${asked.from}: ${approval.ask}`;
      if (what) add({ step: name, what }, { matters: true, says: what });
      isAfterApproval = true;
      return { by: "plan" };
    },
    ...requestSteps(spec, async (name, request) => {
      const isUnattended = !request.isOrder || event.lsauto;
      const sent = {
        source: event.source,
        ...present({ actor: event.lsactor }),
        ...(isUnattended && { isProgram: true }),
        data: request.data,
      };
      const chain = { lschain: extendChain(event, spec.id, "plan"), ...depthOf(request, event) };
      const child = await planFunction(runtime, targetOf(request, runtime.specs, spec), sent, chain);
      for (const one of child.steps)
        steps.push({ ...one, step: `${name}: ${one.step}`, ...(one.title && { title: `${stepTitle(spec, name)}: ${one.title}` }) });
      if (child.fails !== undefined) throw new RefusedError(child.fails);
      if (child.stops !== undefined) held.push(`${stepTitle(spec, name)}: ${child.stops}`);
      acted = true;
      return { run: "plan", ...(child.needless !== undefined && { code: "needless" as const }), result: child.needless ?? "planned" };
    }),
    async notify(name, text) {
      add({ step: name, what: `sends the message ${JSON.stringify(text)}` });
    },
    async emit(name, emitted, data) {
      if (isAfterApproval && spec.hasBackstop)
        await requireTrust(runtime, event, { step: name, emitted: emitted as EventDefinition, data });
      isAfterApproval = false;
      add({ step: name, what: `emits ${emitted.type}` });
    },
  };

  return { step, steps, held, hasNothingToDo: () => isNeedless && !acted };
}

/** Refuses the plan of a run for many machines if the trust of its first machine allows no action. */
async function requireTrust(
  { guards, specs }: RuntimeContext,
  event: StoredCloudEvent,
  { data, emitted, step }: { readonly step: string; readonly emitted: EventDefinition; readonly data: unknown },
): Promise<void> {
  const child = specs.find(({ on, own }) => on === emitted && own !== "added");
  const verb = child?.acts[0];
  if (!child || !verb) return;
  const { key: machine } = await validEvent(emitted, data);
  const observed: Observation = { is: "not-done", seen: "planned" };
  const intent = { run: "plan", function: child, event, step, machine, verb, first: true, approved: new Map(), observed, planned: true };
  const trust = guards.filter(({ name }) => name === "trust");
  const [verdict] = await askGuards(trust, intent);
  if (verdict?.says === "observe") throw new RefusedError(`${machine}: ${verdict.reason}`);
}
