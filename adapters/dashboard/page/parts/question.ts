import { h } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Board, QuestionCard, QuestionEvidence, RunDetails } from "../../../operator/port.ts";
import { call, me, messageOf, path, useRead } from "../api.ts";
import { isLive, mayAct, refreshCount } from "../live.ts";
import { orders } from "../orders.ts";
import { toRun } from "../route.ts";
import { age, clock, span, when } from "../words.ts";
import { isEmpty, tree } from "./fields.ts";
import { html, mark, problem, say, section, type View } from "./marks.ts";
import { orderButton } from "./order.ts";
import { Rollout } from "./rollout.ts";

/** The question that a view shows. */
export interface Shown {
  readonly card: QuestionCard;
  readonly isOpen: boolean;
  readonly others: readonly QuestionCard[];
  next(): void;
}

/** Keeps one question in its place, also after somebody else has answered it. Another takes that place only when the person asks for it. */
export function useQuestion(questions: readonly QuestionCard[]): Shown | undefined {
  const kept = useRef<QuestionCard>(undefined);
  const [, redraw] = useState({});
  const open = questions.find(({ id }) => id === (kept.current ?? questions[0])?.id);
  const card = open ?? kept.current;
  kept.current = card;
  const next = () => {
    kept.current = undefined;
    redraw({});
  };
  const isLast = card !== undefined && questions.length === 0;
  useEffect(() => {
    const timer = isLast ? setTimeout(next, 8000) : undefined;
    return () => clearTimeout(timer);
  }, [isLast]);
  return card && { card, next, isOpen: open !== undefined, others: questions.filter((one) => one !== open) };
}

/** The approval requests that need an answer now. */
export const dueQuestions = (board: Board | undefined): QuestionCard[] => board?.questions.filter(({ canWait }) => !canWait) ?? [];

/** The question as the sentence of a view. What follows its question mark goes below it, unless the box says the same. */
export function sayQuestion({ card: { ask, because }, isOpen, others }: Shown, more = "", buttons?: View): View {
  const end = ask.indexOf("? ") + 1 || ask.length;
  if (!isOpen) return say(others.length > 0 ? "ask" : "look", `Closed: ${ask.slice(0, end)}`, more, buttons);
  const rest = ask.slice(end).trim();
  return say("ask", ask.slice(0, end), `${rest.toLowerCase() === because?.toLowerCase() ? "" : rest} ${more}`, buttons);
}

/** What a run has found, each with its age. */
export function evidenceList(evidence: readonly QuestionEvidence[]): View {
  const row = ({ at, says, source }: QuestionEvidence) =>
    html`<div><dt>${source}</dt><dd>${says}</dd><dd class="small faint">${age(at)} ago</dd></div>`;
  return html`<dl class="evidence">${evidence.map(row)}</dl>`;
}

/** The box with a question's plan, its evidence and its buttons. */
export function questionBox(shown: Shown): View {
  const { because, details, evidence, id, rollout, steps, usualMs } = shown.card;
  const list = steps.map(
    ({ is, what }) => html`<li class="marked is-${is}">${mark(is, is === "act" ? "changes something" : "read-only")}${what}</li>`,
  );
  const why = html`${evidenceList(evidence)}${because && html`<p class="because"><b>Why approval is needed:</b> ${because}</p>`}`;
  const plan = section("If you approve", html`<ol>${list}</ol>`, usualMs && `about ${span(usualMs)}`);
  return html`<section class="ask" key=${id} aria-label="Approval request">
    ${steps.length > 0 && html`<div class="plan">${plan}</div>`}
    <div class="why stack">
      ${rollout && section("What you are approving", h(Rollout, rollout))}
      ${!isEmpty(details) && section("What you are approving", h(Details, { details }))}
      ${(evidence.length > 0 || because) && section("Evidence", why)}
    </div>
    ${shown.isOpen ? h(Answer, shown.card) : h(Answered, shown)}
  </section>`;
}

/** A plan can name thousands of machines, so it is drawn once. */
const Details = ({ details }: { details: unknown }): View => useMemo(() => html`<div>${tree(details)}</div>`, [details]);

/** A tap that was meant for what was there before must not answer a question that has just appeared. */
const armMs = 1000;

function Answer({ confirm, digest, except, from, id, machine, mustType, run, step, until }: QuestionCard): View {
  const [state, setState] = useState<{ waits?: true; accepted?: true; error?: string }>({ waits: true });
  const [typed, setTyped] = useState<string>();
  const [note, setNote] = useState<string>();
  useEffect(() => {
    const timer = setTimeout(() => setState({}), armMs);
    return () => clearTimeout(timer);
  }, []);
  if (!mayAct.value)
    return html`<div class="answer"><p class="quiet">You have read-only access. Who can approve: ${from}, until ${when(until)}.</p></div>`;

  const isOwn = except === me.value?.name;
  const mayRefuse = isLive.value && !state.waits;
  const mayApprove = mayRefuse && !isOwn && typed === (confirm ?? mustType);
  const decide = (approve: boolean) => {
    setState({ waits: true });
    const decision = { step, nonce: id, digest, approve, unprompted: false, ...(confirm && { confirm: typed }), ...(note && { note }) };
    call(["POST", path`v1/runs/${run}/decide`, decision]).then(
      () => setState({ waits: true, accepted: true }),
      (error) => setState({ error: messageOf(error) }),
    );
  };
  // On a phone the buttons stay while the page scrolls, so they can appear below a line about another machine.
  const terms = isOwn
    ? "You requested this, so another person must approve it."
    : html`For <b>${machine ?? "the plan above"}</b> only, until ${when(until)}. After that, the request expires.`;
  const offline = html`Lightsout is unreachable. On its host, run: <code>lightsout approve ${run}${confirm && ` --confirm ${machine}`}</code>`;
  return html`<div class="answer">
    ${mustType && textField(`This wipes disks. Type “${mustType}”`, setTyped)}
    ${confirm && textField(`This restarts all its guests. Type “${confirm}”`, setTyped)}
    ${note !== undefined && textField("Note, saved with your decision", setNote)}
    ${problem(state.error)}
    <button class="btn-lamp btn-big" data-answer aria-disabled=${!mayApprove} onClick=${() => mayApprove && decide(true)}>Approve</button>
    <button class="btn-big" aria-disabled=${!mayRefuse} onClick=${() => mayRefuse && decide(false)}>Decline</button>
    <p class="small quiet">${state.accepted ? "Your decision was saved." : isLive.value ? terms : offline}</p>
    <span class="extras">
      ${note === undefined && html`<button class="btn-text" onClick=${() => setNote("")}>Add a note</button>`}
      ${machine && orderButton(orders.hold, [machine], "btn-text", "I will handle it myself")}
    </span>
  </div>`;
}

function textField(label: string, onText: (text: string) => void): View {
  const read = ({ target }: { target: HTMLInputElement }) => onText(target.value.trim());
  return html`<label>${label}<input data-answer autocapitalize="none" autocomplete="off" onInput=${read} /></label>`;
}

const lapses = { unanswered: "The request expired", overtaken: "Approval is no longer needed" };

function Answered({ card, next, others }: Shown): View {
  const { data } = useRead<RunDetails>(path`screen/runs/${card.run}`, `${refreshCount.value}`);
  const { approved, at = 0, lapsed, who } = data?.decisions.find((one) => one.digest === card.digest && one.at >= card.at) ?? {};
  const closed = who === undefined ? "This request is closed" : lapsed && lapses[lapsed];
  const text = closed ?? `${who === me.value?.name ? "You" : who} ${approved ? "approved" : "declined"} this at ${clock(at)}`;
  return html`<div class="answer answered">
    <p role="status"><b>${text}.</b> <a class="to" href=${toRun(card.run)}>Show the run</a></p>
    ${others.length > 0 && html`<button data-answer onClick=${next}>Show the next request</button>`}
  </div>`;
}
