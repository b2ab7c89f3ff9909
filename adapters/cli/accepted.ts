import { wayText } from "#adapters/operator/machines.ts";
import type { PlannedRun } from "#adapters/operator/port.ts";
import type { BuiltinType } from "#events";
import { waitsFor } from "#plain";
import { type Exit, exitCodes } from "./failure.ts";
import { blocking, guardLines, nextLines, saysOf, verdictText } from "./journal.ts";
import type { Line } from "./layout.ts";
import { rolloutLines } from "./rollout.ts";
import type { Shell } from "./shell.ts";
import { paint } from "./text.ts";
import { withValue } from "./values.ts";
import { beginningOf, type Run, watch } from "./watch.ts";

/** The API's response to an accepted event. */
export interface Accepted {
  readonly id: string;
  readonly runs: readonly string[];
  readonly repeated: boolean;
  /** What the event's runs wait for now, with the command that ends the wait. */
  readonly waits?: readonly string[];
}

/** The types of events that take effect as soon as they are accepted, without a function that listens to them. */
const immediate: readonly string[] = [
  "approval-decided",
  "attestation-ended",
  "freeze-released",
  "freeze-requested",
  "hold-released",
  "hold-requested",
  "inventory-accepted",
  "node-retired",
  "off-attested",
  "run-cancel-requested",
  "run-resume-requested",
  "peak-corrected",
  "replacement-accepted",
  "trust-changed",
] satisfies BuiltinType[];

export const actsAtOnce = (type: string | undefined): boolean => type !== undefined && immediate.includes(type);

/**
 * Prints what follows from an event. With `wait`, follows its runs until they have finished or wait for a person. Without it, only a
 * run that is refused at once is a failure.
 *
 * @param options.type the event's type, which says whether it takes effect at once
 * @param options.asks what a person will be asked
 */
export async function showAccepted(
  shell: Shell,
  what: string,
  accepted: Accepted,
  options: { wait?: boolean | undefined; type?: string; asks?: string } = {},
): Promise<Exit> {
  const { repeated, runs, waits = [] } = accepted;
  const atOnce = actsAtOnce(options.type);
  const lines = [
    `${repeated ? "Already known" : "Accepted"}: ${what} (event ${accepted.id})`,
    ...(runs.length > 0
      ? []
      : [atOnce ? "It took effect at once" : "No function handles this event, so it only reaches runs that wait for it"]),
    ...runs.map((run) => `Run ${run}; follow it with: lightsout show ${run} --follow`),
    ...waits.map((wait) => paint("yellow", `Waiting: ${wait}`)),
  ];
  if (!options.wait) {
    if (!shell.json) shell.say(...lines);
    const begun = await Promise.all(runs.map((run) => beginningOf(shell, run)));
    const refusals = refusalsOf(begun);
    shell.show({ ...accepted, ...refusals }, () => runs.flatMap((run, at) => outlook(run, begun[at], options.asks)));
    return refusals.refused ? "failed" : "ok";
  }
  shell.say(...lines);
  const ends = await Promise.all(runs.map((run) => watch(shell, run, { untilPerson: true })));
  const worst = ends.map(({ exit }) => exit).sort((a, b) => exitCodes[b].code - exitCodes[a].code)[0] ?? (atOnce ? "ok" : "failed");
  shell.show({ ...accepted, ended: ends, ...refusalsOf(ends) }, () => []);
  return worst;
}

interface Refusal {
  readonly run: string;
  readonly code: string | undefined;
  readonly reason: string;
}

/** The field of `--json` that says which runs were refused, and why. It is absent if none was. */
export function refusalsOf(runs: readonly (Run | undefined)[]): { readonly refused?: readonly Refusal[] } {
  const refused = runs.flatMap((run): Refusal[] => {
    const end = run?.journal.findLast((entry) => entry.is === "finished");
    return run && end?.status === "refused" ? [{ run: run.summary.run, code: end.code, reason: end.reason ?? saysOf(run) }] : [];
  });
  return refused.length > 0 ? { refused } : {};
}

/** Says that a run which is not followed waits for a person, or will, or how it has ended already. */
function outlook(run: string, begun: Run | undefined, asks: string | undefined): string[] {
  const waiting = begun && waitsFor(begun.journal);
  if (waiting)
    return [
      paint("yellow", waiting.is === "asked" ? "The run is waiting for approval." : "The run needs your attention."),
      ...nextLines(begun.summary, waiting),
    ];
  if (begun?.summary.status === "finished") return [saysOf(begun)];
  return asks === undefined ? [] : [`${asks}. It then waits for: lightsout approve ${run}`];
}

type Plan = PlannedRun & { readonly machine?: string };

/**
 * Prints where a run would stop, and what it would do step by step. Returns `ok` if everything would complete.
 *
 * @param options.guards lists every step with its raw result, and every guard's verdict on each act
 */
export function showPlan(
  shell: Shell,
  answer: { readonly plan: readonly Plan[] },
  { guards = false, type }: { readonly type?: string; readonly guards?: boolean | undefined },
): Exit {
  const atOnce = actsAtOnce(type);
  shell.show(answer, () =>
    answer.plan.length === 0
      ? [atOnce ? "It would take effect at once, without starting a run" : "No function handles this event, so no run would start"]
      : answer.plan.flatMap((plan) => planLines(plan, guards)),
  );
  const goes = answer.plan.length === 0 ? atOnce : answer.plan.every(({ stops }) => stops === undefined);
  return goes ? "ok" : "failed";
}

function planLines(
  { fails, function: name, machine, needless, rollout, steps, stops, warnings = [], ways = [] }: Plan,
  all: boolean,
): Line[] {
  const about = machine === undefined ? "" : `${machine}: `;
  const head = `${about}${name}`;
  if (needless !== undefined && stops === undefined) {
    const reasons = rollout?.rows.flatMap(({ machine: name, note }) => (note === undefined ? [] : `  ${name}: ${note}`)) ?? [];
    return [paint("bold", `${head} would do nothing: ${needless}`), ...reasons];
  }
  if (rollout && stops === undefined && !all) return rolloutLines(rollout);
  const shown = all ? steps : steps.filter(({ bookkeeping }) => !bookkeeping);
  const verdicts = steps.flatMap((step) => step.verdicts ?? []);
  // A guard is asked before each act, and mostly gives the same reason.
  const distinct = Map.groupBy(blocking(verdicts), ({ guard, reason }) => `${guard} ${reason}`).values();
  const reasons = [...distinct.flatMap(([first]) => (first ? [verdictText(first)] : [])), ...(fails === undefined ? [] : [fails])];
  return [
    ...(stops === undefined ? [] : reasons.length === 0 ? [stops] : reasons).map(
      (why) => `${about}${paint("yellow", "It would stop:")} ${why}`,
    ),
    ...(shown.length === 0 && stops !== undefined ? [] : [paint("bold", `${head} would:`)]),
    ...shown.flatMap((step, index) => [
      ...stepLines(step, index, all),
      ...(all ? guardLines(step.verdicts ?? [], true) : []).map((line) => `       ${line}`),
    ]),
    ...warnings.map((warning) => `  ${paint("yellow", "Warning:")} ${warning}`),
    ...ways.map((way) => `  Power method ${way.name}: ${wayText(way)}`),
    ...(stops === undefined ? [paint("green", `  ${verdicts.length === 0 ? "" : "No guard blocks. "}It would complete.`)] : []),
  ];
}

/** Only data is shortened. The end of a sentence or a question may be the part that matters. */
function stepLines(planned: Plan["steps"][number], index: number, all: boolean | undefined): Line[] {
  const { assumed, found, rawResult, says, step, title = step, verdicts, what } = planned;
  const head = `${`${index + 1}.`.padStart(4)} ${title}`;
  if (assumed || (rawResult && !all && says === undefined)) return [head];
  const sentence = all && verdicts ? what : (says ?? (found === undefined ? what : undefined));
  return withValue(head, sentence ?? found, { all: all || sentence !== undefined, indent: 7 });
}
