import { h } from "preact";
import { useState } from "preact/hooks";
import type { Board, RunDetails, StepLine, StepNote, StepToCome } from "../../../operator/port.ts";
import { path, useRead } from "../api.ts";
import { mayAct, now, refreshCount, tiles } from "../live.ts";
import { resumptions, stop } from "../orders.ts";
import { isEmpty, tree } from "../parts/fields.ts";
import { markOfRun } from "../parts/lines.ts";
import { html, mark, problem, say, section, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { verdictList } from "../parts/preview.ts";
import { evidenceList, questionBox, sayQuestion, useQuestion } from "../parts/question.ts";
import { Rollout } from "../parts/rollout.ts";
import { toMachine, toRun } from "../route.ts";
import { capital, clock, count, detailOf, joined, span, when } from "../words.ts";

const allRuns = html`<a class="to" href="#/runs">Runs</a>`;

/** One run: where it is, every step, and what it still has to undo. */
export function Run({ board, id }: { board: Board; id: string }): View {
  const line = board.runs.find((one) => one.id.startsWith(id));
  // The table of a rollout also shows how the runs of its machines stand.
  const work = line?.progress && board.runs.map(({ open, reason }) => open && reason);
  const { data: run, error } = useRead<RunDetails>(path`screen/runs/${id}`, JSON.stringify([line, work, refreshCount.value]));
  const shown = useQuestion(board.questions.filter((question) => question.run === (run?.id ?? id)));
  const [chosen, choose] = useState<number>();
  if (!run) return error && say("unknown", "This run cannot be shown.", html`${error}. See all ${allRuns}.`);
  const { evidence, key, obligations, open, parked, steps } = run;
  const step =
    steps[chosen ?? steps.findLastIndex(({ is, notes }) => is === "fault" || notes.some((note) => note.verdicts))] ?? steps.at(-1);
  const stopping = open && orderButton(stop(run), [key], "");
  const byHand = obligations.map(
    ({ kind, undo }) => html`<p class="obligation">${capital(kind.replaceAll("-", " "))}<code>${undo}</code></p>`,
  );
  const cause = run.cause && `${capital(run.cause)}.`;
  const top = shown
    ? [sayQuestion(shown, cause, stopping), questionBox(shown)]
    : say(markOfRun(run), run.says, html`${cause}${cause && html`<br />`}${status(run)}`, stopping);
  return html`${crumb(run)}
    ${top}
    ${parked && parkedBox(run, parked)}${problem(error)}
    ${run.rollout && !shown?.isOpen && section("Machines", h(Rollout, run.rollout))}
    <div class="cols run">
      ${h(Journal, { run, choose, current: step, isChosen: chosen !== undefined })}
      <div>
        ${step && html`<div class="wide-only">${section(step.title ?? capital(step.name), notes(step))}</div>`}
        ${byHand.length > 0 && section(open ? "Pending cleanup" : "Cleanup left behind", byHand, "to do it manually")}
        ${!shown && evidence.length > 0 && section("What Lightsout knew", evidenceList(evidence))}
      </div>
    </div>`;
}

function crumb({ function: name, id, key, parent, startedAt }: RunDetails): View {
  const subject = tiles.value.has(key) ? html`<a class="to" href=${toMachine(key)}>${key}</a>` : key;
  const by = parent && html` by <a class="to" href=${toRun(parent)}>another run</a>`;
  return html`<p class="crumb small faint">${allRuns} / ${name} ${id.slice(0, 8)} of ${subject}, started ${when(startedAt)}${by}</p>`;
}

function status(run: RunDetails): string {
  const { key, nextWake = 0, open, startedAt, updatedAt } = run;
  const left = run.status === "waiting" && nextWake > now.value && span(nextWake - now.value);
  const wait = left && (run.isBlocked ? `Next check within ${left}` : `This wait ends in ${left} at the latest`);
  if (open && run.rollout?.rows.some(({ run, state }) => run && state !== "done")) return "";
  const detail = detailOf(run).replace(/\.$/, "");
  const end = open ? wait : `It ended at ${when(updatedAt)}, after ${span(updatedAt - startedAt)}`;
  return `${joined([detail.startsWith(key) ? detail : capital(detail), end], ". ")}.`;
}

function parkedBox({ id, key }: RunDetails, { step, title = step, undo }: NonNullable<RunDetails["parked"]>): View {
  const answers = mayAct.value
    ? resumptions(id, step, title).map((order) => orderButton(order, [key], "btn-big"))
    : "An operator can report the outcome.";
  const body = html`<p>The outcome is unknown. Check ${key}, then report what happened.</p>
    ${undo.length > 0 && html`<p class="obligation">To undo manually ${undo.map((command) => html`<code>${command}</code>`)}</p>`}
    <p class="btns">${answers}</p>`;
  return html`<div class="ask parked"><div>${section(`Did “${title}” happen?`, body)}</div></div>`;
}

const kinds = { act: "changes something", look: "step", wait: "waits", ask: "asks", fault: "failed" };
/** A longer step is drawn only this long, so that the short ones can be seen. */
const foldMs = 60_000;

interface JournalProps {
  readonly run: RunDetails;
  readonly current: StepLine | undefined;
  readonly isChosen: boolean;
  choose(at: number): void;
}

/** The times at the beginning, in the middle and at the end of the bars. */
function axis(steps: readonly StepLine[], widths: readonly number[], total: number): View {
  const timeAt = (share: number) => {
    let left = share * (total - 1);
    for (const [at, { from, to = now.value }] of steps.entries()) {
      const width = widths[at] ?? 0;
      if (left <= width || at === steps.length - 1) return from + (to - from) * (width ? Math.min(1, left / width) : share);
      left -= width;
    }
    return 0;
  };
  return html`<div class="axis small faint" aria-hidden="true">
    <span>${widths.includes(foldMs) && "Long waits are shortened."}</span>
    <span class="spread">${[0, 0.5, 1].map((share) => html`<time>${clock(timeAt(share), true)}</time>`)}</span>
  </div>`;
}

function Journal({ choose, current, isChosen, run: { earlier, id, steps, toCome } }: JournalProps): View {
  const [all, setAll] = useState(false);
  const hidden = steps.filter(({ bookkeeping }) => bookkeeping).length;
  const lengthOf = ({ from, to = now.value }: StepLine) => Math.max(0, to - from);
  const widths = steps.map((step) => Math.min(foldMs, lengthOf(step)));
  const total = widths.reduce((sum, width) => sum + width, 1);
  let passed = 0;
  const row = (step: StepLine, at: number) => {
    const { from, is, name, seen, title = capital(name), to } = step;
    const [left, width] = [passed, ((widths[at] ?? 0) / total) * 99];
    passed += width;
    if (!all && step.bookkeeping) return undefined;
    const kind = to === undefined && is !== "ask" ? "work" : is;
    return html`<li key=${earlier + at} class="is-${kind}">
      <button class="step" data-row aria-pressed=${step === current} onClick=${() => choose(at)}>
        <time>${clock(from, true)}</time>${mark(kind, kinds[is])}<span class="name">${title}</span><span class="seen">${seen}</span>
        <svg class="bars" aria-hidden="true">
          ${[0, 49.5, 99].map((x) => html`<line class="tick" x1="${x}%" x2="${x}%" y1="-6" y2="26" />`)}
          <rect x="${left}%" width="${Math.max(width, 0.8)}%" y=${kind === "look" ? 8 : 4.5} height=${kind === "look" ? 4 : 11} rx="1.5" />
          ${lengthOf(step) > foldMs && html`<line x1="${left + width / 2 + 1}%" x2="${left + width / 2 - 1}%" y2="20" />`}
        </svg>
        <span class="took">${lengthOf(step) >= 500 && span(lengthOf(step))}</span>
      </button>
      ${isChosen && step === current && html`<div class="narrow-only">${notes(step)}</div>`}
    </li>`;
  };
  const coming = ({ is, what }: StepToCome) =>
    html`<li class="faint"><div class="step"><time />${mark(is, "to come")}<span class="coming">${what}</span></div></li>`;
  const label = `${all ? "Hide" : "Show"} ${count(hidden, "bookkeeping step")}`;
  const body = html`${earlier > 0 && html`<p class="empty">${count(earlier, "earlier step")}: <code>lightsout show ${id} --all</code></p>`}
    ${steps.length === 0 && html`<p class="empty">This run has no steps.</p>`}
    ${steps.length > 0 && axis(steps, widths, total)}
    <ol class="timeline">${steps.map(row)}${toCome.map(coming)}</ol>`;
  return section("Steps", body, hidden > 0 && html`<button class="btn-text" onClick=${() => setAll(!all)}>${label}</button>`);
}

function notes(step: StepLine): View {
  const note = ({ at, text, title, value, verdicts }: StepNote) =>
    html`<li><time>${clock(at, true)}</time><div>
      <b>${title}</b><p class="quiet">${text}</p>
      ${verdicts && verdictList(verdicts.filter(({ says }) => says === "allow" || text === ""))}
      ${!isEmpty(value) && html`<details class="small"><summary>Raw result</summary>${tree(value)}</details>`}
    </div></li>`;
  return html`<ol class="entry">${step.notes.map(note)}</ol>`;
}
