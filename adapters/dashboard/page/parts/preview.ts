import { h } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Verdict } from "#events";
import type { PlannedRun } from "../../../operator/port.ts";
import { type Call, call, messageOf } from "../api.ts";
import { capital, count, joined } from "../words.ts";
import { html, type Mark, mark, type View } from "./marks.ts";
import { Rollout } from "./rollout.ts";

type Judged = { readonly says: string; readonly guard: string; readonly reason: string };

/** What would happen to an order now. */
export interface Preview {
  readonly is: Mark;
  readonly text: string;
  /** That of the guard which `text` quotes. */
  readonly reason?: string;
  readonly warnings?: readonly string[];
  readonly steps?: PlannedRun["steps"];
  readonly rollout?: PlannedRun["rollout"];
}

/** The strongest first. */
const objections = [
  ["refuse", "refuse", "Would be refused"],
  ["observe", "refuse", "Would only be observed"],
  ["wait", "work", "Would wait"],
  ["ask", "ask", "Would ask"],
] as const;

/** The strongest objection among these verdicts. */
export function objectionIn(verdicts: readonly Judged[]): Preview | undefined {
  return objections.flatMap(([kind, is, words]) =>
    verdicts.filter(({ says }) => says === kind).map(({ reason }) => ({ is, reason, text: `${words}: ${reason}` })),
  )[0];
}

function guardRows(verdicts: readonly Judged[]): View {
  const row = ({ guard, reason, says }: Judged) =>
    html`<li>
      ${mark(objections.find(([kind]) => kind === says)?.[1] ?? "check", says)}
      <span>${guard}</span><span class="faint">${reason}</span>
    </li>`;
  return verdicts.length > 0 && html`<ul class="guards small">${verdicts.map(row)}</ul>`;
}

/** What the guards that block say. Those that allow are one line, which opens. */
export function verdictList(verdicts: readonly Judged[]): View {
  const { allow = [], block = [] } = Object.groupBy(verdicts, ({ says }) => (says === "allow" ? "allow" : "block"));
  const others = block.length > 0 ? "other " : "";
  const summary = count(allow.length, `${others}guard allows it`, `${others}guards allow it`);
  return [guardRows(block), allow.length > 0 && html`<details><summary>${summary}</summary>${guardRows(allow)}</details>`];
}

const verdictsOf = (steps: PlannedRun["steps"]): Verdict[] => steps.flatMap((step) => step.verdicts ?? []);

async function plan([method, address, body = {}]: Call): Promise<Preview> {
  const { plan: runs } = await call<{ plan: PlannedRun[] }>([method, `${address}?plan=true`, body]);
  const steps = runs.flatMap((run) => run.steps);
  const stops = runs.find((run) => run.stops)?.stops;
  const needless = runs.find((run) => run.needless)?.needless;
  if (needless) return { is: "look", text: `Nothing to do: ${needless}` };
  const warnings = runs.flatMap((run) => run.warnings ?? []);
  const otherwise: Preview = stops ? { is: "refuse", text: `Would stop: ${stops}` } : { is: "check", text: "No guard blocks." };
  return { ...(objectionIn(verdictsOf(steps)) ?? otherwise), steps, warnings, rollout: stops ? undefined : runs[0]?.rollout };
}

/** Plans an order for each target, a few at a time, and again when `version` changes. */
export function usePlans(targets: readonly string[], requestOf: (target: string) => Call, version: string): ReadonlyMap<string, Preview> {
  const [known, setKnown] = useState<{ version: string; plans: Map<string, Preview> }>();
  useEffect(() => {
    const plans = new Map<string, Preview>();
    const waiting = [...targets];
    let wanted = true;
    const work = async () => {
      for (let target = waiting.shift(); wanted && target !== undefined; target = waiting.shift()) {
        plans.set(target, await plan(requestOf(target)).catch((error): Preview => ({ is: "refuse", text: messageOf(error) })));
        if (wanted) setKnown({ version, plans });
      }
    };
    // A plan asks the BMC, so it waits until the person has stopped typing.
    setTimeout(() => Array.from({ length: 3 }, work), known ? 400 : 0);
    return () => {
      wanted = false;
    };
  }, [version]);
  return known?.version === version ? known.plans : new Map();
}

function stepList(label: string, steps: PlannedRun["steps"], more?: View, isOpen = false): View {
  const row = ({ assumed, found, rawResult, says, step, title = capital(step), verdicts, what }: PlannedRun["steps"][number]): View => {
    // What a step has read or assumed is JSON, and the verdicts say what follows from it.
    const detail = says ?? (found === undefined && !assumed && !rawResult && what);
    return html`<li>${mark(verdicts ? "act" : "look")}<span>${title}</span><span class="faint">${detail}</span></li>`;
  };
  return html`<details open=${isOpen}><summary>${label}</summary><ol class="guards small">${steps.map(row)}</ol>${more}</details>`;
}

/** The warnings of the plans come first, because they apply whatever the guards say. */
export function preview(targets: readonly string[], plans: ReadonlyMap<string, Preview>, showsSteps = false): View {
  const warnings = new Set([...plans.values()].flatMap((one) => one.warnings ?? []));
  return [[...warnings].map((text) => html`<p class="marked">${mark("ask")}${text}</p>`), guardSummary(targets, plans, showsSteps)];
}

/** What the guards say, with machines grouped by verdict. */
function guardSummary(targets: readonly string[], plans: ReadonlyMap<string, Preview>, showsSteps: boolean): View {
  if (plans.size < targets.length)
    return html`<p class="quiet">Checking the guards${targets.length > 1 && `: ${plans.size} of ${targets.length}`}…</p>`;
  const [first] = plans.values();
  if (targets.length === 1 && first) {
    const { is, rollout, steps = [], text } = first;
    if (rollout) return h(Rollout, rollout);
    const main = steps.filter(({ bookkeeping }) => !bookkeeping);
    const all = main.length < steps.length && stepList(`All ${steps.length}, with bookkeeping`, steps);
    const verdicts = steps.find((step) => step.verdicts)?.verdicts;
    return html`<p class="marked">${mark(is)}${text}</p>
      ${steps.length > 0 && stepList(count(main.length, "step"), main, all, showsSteps)}
      ${verdicts && verdictList(verdicts.filter(({ reason }) => reason !== first.reason))}`;
  }
  const groups = Map.groupBy(targets, (name) =>
    plans.get(name)?.text.replace(/[\w-]+(\.[\w-]+)*/g, (word) => (word === name ? "…" : word)),
  );
  return [...groups].map(([text, names]) => {
    const { is = "check", text: own } = plans.get(names[0] ?? "") ?? {};
    return html`<p class="marked">${mark(is)}<span><b>${joined(names)}</b><br />${names.length === 1 ? own : text}</span></p>`;
  });
}
