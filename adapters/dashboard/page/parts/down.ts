import type { Board, DownCard, RunLine } from "../../../operator/port.ts";
import { now, tiles } from "../live.ts";
import { toMachine, toRun } from "../route.ts";
import { age, capital, count, figure, joined, progress, span } from "../words.ts";
import { actionButton, nextCommands } from "./advice.ts";
import { html, type View } from "./marks.ts";
import { troubleshooting } from "./problem-help.ts";

/** The cards of the first machines that are down, and a link to the others. */
export function downCards(board: Board, askingRun: string | undefined): View {
  if (board.down.length === 0) return undefined;
  const others = board.machines.filter(({ down }) => down).length - board.down.length;
  return html`<div class="down-cards">
    ${board.down.map((card, index) => downCard(card, board, askingRun, board.down[index - 1]))}
    ${others > 0 && html`<a class="to" href="#/machines">${count(others, "more machine is", "more machines are")} down</a>`}
  </div>`;
}

/**
 * A machine that is down: its stuck pods, what Lightsout is doing, and what you can do.
 *
 * @param askingRun the run whose approval request follows the card, and has the buttons
 * @param above the card above this one, whose manual step is not repeated
 */
export function downCard(card: DownCard, { attention, runs }: Board, askingRun: string | undefined, above?: DownCard): View {
  const { machine, pods, since } = card;
  const runId = tiles.value.get(machine)?.run;
  const run = runs.find(({ id }) => id === runId);
  const problem = attention.find(({ id }) => id === card.problem);
  const manual = manualStepOf(card);
  const isRepeated = above !== undefined && manualStepOf(above) === manual;
  const isAsked = run?.status === "asking" && run.id === askingRun;
  // The problem of a manual fence names the stuck pods, which have their own row.
  const cause = card.manualFence ? problem?.why : joined([problem?.what, problem?.why && capital(problem.why)], ". ");
  return html`<section class="down" key=${machine} aria-label="${machine} is down">
    <div class="spread">
      <h2><a href=${toMachine(machine)} data-row>${machine}</a></h2>
      ${since && html`<span class="small">Down for ${age(since)}</span>`}
    </div>
    ${cause && html`<p class="quiet">${cause}</p>`}
    <dl>
      ${row("Stuck pods", podList(pods))}
      ${row("Lightsout", activityText(card, run))}
      ${!isAsked && row("Next step", run && nextStepText(card, run))}
    </dl>
    ${manual && !isAsked && html`<p class="manual"><b>Manual step:</b> ${isRepeated ? "The same as above" : manual}.</p>`}
    ${!isAsked && html`<div class="btns">${buttons(card, run)}</div>`}
    ${problem && troubleshooting(problem)}
  </section>`;
}

const manualStepOf = ({ advice }: DownCard): string | undefined => advice.find(({ is }) => is === "manual")?.text;

const row = (label: string, value: View): View => value && html`<dt>${label}</dt><dd>${value}</dd>`;

function podList(pods: DownCard["pods"]): View {
  if (!pods) return "Unknown";
  if (pods.total === 0) return "None";
  const others = pods.total - pods.names.length;
  return html`<ul class="pods">
    ${pods.names.map((name) => html`<li title=${name}><b>${name}</b></li>`)}${others > 0 && html`<li>and ${figure(others)} more</li>`}
  </ul>`;
}

const manualFenceTexts = {
  check: { activity: "Waiting for the machine to return", next: "When it responds again" },
  unplug: { activity: "Waiting for your confirmation", next: "As soon as you confirm" },
  confirmed: { activity: "Freeing its pods and volumes", next: undefined },
  "plug-in": { activity: "Waiting for the machine to return", next: "When it responds again" },
};

function activityText({ graceEndsAt, manualFence }: DownCard, run: RunLine | undefined): string {
  if (!run) return "No recovery is running";
  if (run.status === "asking") return "Waiting for approval";
  if (run.isBlocked) return progress(run).replace(": for ", " for ");
  if (manualFence) return manualFenceTexts[manualFence].activity;
  return graceEndsAt ? "Waiting in case it is only restarting" : progress(run);
}

function nextStepText({ graceEndsAt, machine, manualFence, poweredOnAt }: DownCard, { isBlocked, nextWake, status }: RunLine): View {
  const bootMs = tiles.value.get(machine)?.bootMs;
  const readyAt = poweredOnAt && bootMs && poweredOnAt + bootMs;
  const timeUntil = (at = 0): View => at > now.value && html`<b>${span(at - now.value)}</b>`;
  const [grace, boot, wait] = [graceEndsAt, readyAt, nextWake].map((at) => timeUntil(at));
  if (status === "asking" || status === "parked") return "As soon as you answer";
  if (isBlocked) return wait ? html`Checks again within ${wait}` : "Checking again";
  const afterManualStep = manualFence && manualFenceTexts[manualFence].next;
  if (afterManualStep) return afterManualStep;
  if (grace) return html`Grace period ends in ${grace}`;
  if (boot) return html`Should be Ready in ${boot}`;
  return status === "waiting" && wait ? html`In ${wait} at the latest` : "When this step ends";
}

/** These commands answer a run, which you do on the run's page. */
const answerLabels: Readonly<Record<string, string>> = { approve: "Review the request", resume: "Report what happened" };

function buttons({ advice }: DownCard, run: RunLine | undefined): View {
  const [command] = nextCommands(advice);
  const { target = "", verb = "" } = command?.action ?? {};
  if (answerLabels[verb]) return html`<a class="btn btn-ink btn-big" href=${toRun(target)}>${answerLabels[verb]}</a>`;
  return [
    command && (actionButton(command, "btn-ink btn-big") || html`<code>${command.text}</code>`),
    run && html`<a class="btn btn-big" href=${toRun(run.id)}>Show run</a>`,
  ];
}
