import { wayText } from "#adapters/operator/machines.ts";
import type { PlannedRun } from "#adapters/operator/port.ts";
import {
  approvalDecided,
  attestationEnded,
  freezeReleased,
  freezeRequested,
  holdReleased,
  holdRequested,
  inventoryAccepted,
  nodeRetired,
  offAttested,
  peakCorrected,
  runCancelRequested,
  runResumeRequested,
  trustChanged,
} from "#events";
import { type Exit, exitCodes } from "./failure.ts";
import { verdictText } from "./journal.ts";
import type { Shell } from "./shell.ts";
import { paint } from "./text.ts";
import { watch } from "./watch.ts";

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
  approvalDecided,
  attestationEnded,
  freezeReleased,
  freezeRequested,
  holdReleased,
  holdRequested,
  inventoryAccepted,
  nodeRetired,
  offAttested,
  runCancelRequested,
  runResumeRequested,
  peakCorrected,
  trustChanged,
].map(({ type }) => type);

export const actsAtOnce = (type: string | undefined): boolean => type !== undefined && immediate.includes(type);

/**
 * Prints what follows from an event. With `wait`, follows its runs until they have finished or wait for a person.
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
    ...(runs.length > 0 ? [] : [atOnce ? "It took effect at once" : "No function listens to it: nothing follows"]),
    ...runs.map((run) => `Run ${run}; follow it with: lightsout show ${run} --follow`),
    ...waits.map((wait) => paint("yellow", `It waits: ${wait}`)),
    ...(options.asks === undefined || runs.length === 0 ? [] : [`${options.asks} (lightsout questions)`]),
  ];
  if (!options.wait) {
    shell.show(accepted, () => lines);
    return "ok";
  }
  shell.say(...lines);
  const ends = await Promise.all(runs.map((run) => watch(shell, run, { untilPerson: true })));
  const worst = ends.map(({ exit }) => exit).sort((a, b) => exitCodes[b].code - exitCodes[a].code)[0] ?? (atOnce ? "ok" : "failed");
  shell.show({ ...accepted, ended: ends }, () => []);
  return worst;
}

/** Prints what would be done, step by step, and where it would stop. Returns `ok` if everything would complete. */
export function showPlan(
  shell: Shell,
  answer: { readonly plan: readonly (PlannedRun & { readonly machine?: string })[] },
  type?: string,
): Exit {
  const atOnce = actsAtOnce(type);
  shell.show(answer, () =>
    answer.plan.length === 0
      ? [atOnce ? "It would take effect at once; no function listens to it" : "No function listens to this: nothing would follow"]
      : answer.plan.flatMap(({ function: name, machine, steps, stops, ways = [] }) => [
          paint("bold", `${machine === undefined ? "" : `${machine}: `}${name} would:`),
          ...steps.flatMap(({ step, what, verdicts = [] }, index) => [
            `  ${index + 1}. ${step}: ${what}`,
            ...verdicts.map((verdict) => `       ${verdictText(verdict)}`),
          ]),
          ...ways.map((way) => `  By ${way.name}: ${wayText(way)}`),
          stops === undefined ? paint("green", "  It would complete.") : paint("yellow", `  It would stop: ${stops}`),
        ]),
  );
  const goes = answer.plan.length === 0 ? atOnce : answer.plan.every(({ stops }) => stops === undefined);
  return goes ? "ok" : "failed";
}
