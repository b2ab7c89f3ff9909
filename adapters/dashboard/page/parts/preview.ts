import { useEffect, useState } from "preact/hooks";
import type { Verdict } from "#events";
import type { PlannedRun } from "../../../operator/port.ts";
import { type Call, call, messageOf } from "../api.ts";
import { capital, count, joined } from "../words.ts";
import { html, type Mark, mark, type View } from "./marks.ts";

type Judged = { readonly says: string; readonly guard: string; readonly reason: string };

/** What would happen to an order now. */
export interface Preview {
  readonly is: Mark;
  readonly text: string;
  readonly steps?: PlannedRun["steps"];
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
    verdicts.filter(({ says }) => says === kind).map(({ reason }) => ({ is, text: `${words}: ${reason}` })),
  )[0];
}

/** What each guard says, and why. */
export function verdictList(verdicts: readonly Judged[]): View {
  const row = ({ guard, reason, says }: Judged) =>
    html`<li>
      ${mark(objections.find(([kind]) => kind === says)?.[1] ?? "check", says)}
      <span>${guard}</span><span class="faint">${reason}</span>
    </li>`;
  return html`<ul class="guards small">${verdicts.map(row)}</ul>`;
}

const verdictsOf = (steps: PlannedRun["steps"]): Verdict[] => steps.flatMap((step) => step.verdicts ?? []);

async function plan([method, address, body = {}]: Call): Promise<Preview> {
  const { plan: runs } = await call<{ plan: PlannedRun[] }>([method, `${address}?plan=true`, body]);
  const steps = runs.flatMap((run) => run.steps);
  const stops = runs.find((run) => run.stops)?.stops;
  const otherwise: Preview = stops ? { is: "refuse", text: `Would stop: ${stops}` } : { is: "check", text: "No guard objects." };
  return { ...(objectionIn(verdictsOf(steps)) ?? otherwise), steps };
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

/** What the guards say, with machines grouped by verdict. */
export function preview(targets: readonly string[], plans: ReadonlyMap<string, Preview>): View {
  if (plans.size < targets.length)
    return html`<p class="quiet">Asking the guards${targets.length > 1 && `: ${plans.size} of ${targets.length}`}…</p>`;
  const [first] = plans.values();
  if (targets.length === 1 && first) {
    const { is, steps = [], text } = first;
    const list = steps.map(
      ({ step, verdicts, what }) =>
        html`<li>${mark(verdicts ? "act" : "look")}<span>${capital(step)}</span><span class="faint">${what}</span></li>`,
    );
    const verdicts = steps.find((step) => step.verdicts)?.verdicts;
    return html`<p class="marked">${mark(is)}${text}</p>
      ${steps.length > 0 && html`<details><summary>${count(steps.length, "step")}</summary><ol class="guards small">${list}</ol></details>`}
      ${verdicts && html`<details><summary>What each guard says to its first act</summary>${verdictList(verdicts)}</details>`}`;
  }
  const groups = Map.groupBy(targets, (name) =>
    plans.get(name)?.text.replace(/[\w-]+(\.[\w-]+)*/g, (word) => (word === name ? "…" : word)),
  );
  return [...groups].map(([text, names]) => {
    const { is = "check", text: own } = plans.get(names[0] ?? "") ?? {};
    return html`<p class="marked">${mark(is)}<span><b>${joined(names)}</b><br />${names.length === 1 ? own : text}</span></p>`;
  });
}
