import { createHash, randomUUID } from "node:crypto";
import type { StoredEvent } from "../../bus/bus.ts";
import { orderedBy } from "../../bus/chain.ts";
import { approvalDecided, approvalRequested } from "../../catalogue/approval.ts";
import { type CloudEvent, senderOf, stableId } from "../../catalogue/define-event.ts";
import type { Approval } from "../../runs/function.ts";
import { replayable } from "../../runs/interruptions.ts";
import { type Entry, type Fact, proposalSource, sourceOfRun } from "../../runs/journal.ts";
import { nameToConfirm } from "../../runs/named-approval.ts";
import { stepTitle } from "../../runs/step-titles.ts";
import { milliseconds } from "../../util/duration.ts";
import { DeniedError, RefusedError } from "../../util/errors.ts";
import { canonical, type Json } from "../../util/json.ts";
import { jumpSince } from "../../util/uptime.ts";
import type { RunContext, RuntimeContext } from "../context.ts";
import { approvalRefusal } from "../event-rules.ts";
import { type BuiltinApproval, isResolution, type Needless, neverNeedless } from "../needless.ts";
import { consequenceOf } from "../provenance.ts";
import { isUnlisted } from "../unlisted-people.ts";
import { withDeviceResponse } from "./diagnosis.ts";
import { sinceExpiry } from "./expiry.ts";
import { defaultLimitMs } from "./limits.ts";
import { endIfNeedless } from "./restarted.ts";
import type { StepMemory } from "./step-memory.ts";
import { pauseOf, probeOnce, retryStore } from "./waits.ts";

/** The digest of a plan. It binds a decision to exactly the plan that was shown. */
const planDigest = (plan: Json): string => createHash("sha256").update(canonical(plan)).digest("hex").slice(0, 16);

/** Recorded instead of a person if nobody answered in time. */
export const noAnswer = "nobody: no answer in time";
/** Recorded instead of a person if an event has made the approval request pointless. If approval is needed again, a new request is made. */
export const overtaken = "nobody: the question no longer matters";

/** Whether a person decided the approval request, as opposed to a request that timed out or was withdrawn. */
export const isDecidedByPerson = ({ who }: { readonly who: string }): boolean => who !== noAnswer && who !== overtaken;

/** Why an approval request did not end in approval. */
export function denialText({ note, who }: Pick<Decided, "note" | "who">): string {
  if (who === noAnswer) return "the approval request timed out";
  return `declined by ${who}${note ? `: ${note}` : ""}`;
}

/** How often `needless` is called, and how long it may take in a site's function. */
const needlessMs = 15_000;

interface Question {
  readonly ask: string;
  readonly plan: Json;
  readonly from?: string;
  /** The person whose approval does not count. */
  readonly except?: string | undefined;
  readonly wipes: boolean;
  readonly withinMs: number;
  readonly needless?: Approval["needless"];
  readonly backsOff?: boolean | undefined;
  readonly outlastsEvent?: boolean | undefined;
}

/**
 * Returns who is asked for approval, and whose approval does not count: the requester's, if the site requires a second person. An event
 * that a run emits names the requester of that run, so the rule also covers every run that follows from the request. Returns `undefined` if
 * nobody is asked.
 */
export function whomToAsk(
  { approvals, approvers }: Pick<RuntimeContext, "approvals" | "approvers">,
  { lsactor }: Pick<CloudEvent, "lsactor">,
  { from = approvers, kinds = [], needed = true }: Pick<Approval, "from" | "kinds" | "needed">,
): { readonly from: string; readonly except?: string } | undefined {
  if (!kinds.some((kind) => approvals[kind] === "somebody-else")) return needed ? { from } : undefined;
  return lsactor === undefined ? { from } : { from: `${from} other than ${lsactor}`, except: lsactor };
}

/**
 * Implements `step.approve`: requests approval once, waits, and returns who approved. Throws `DeniedError` if the request is declined or
 * times out, and `RefusedError` if it is withdrawn.
 */
export async function approveStep(
  memory: StepMemory,
  step: string,
  approval: Approval & Pick<BuiltinApproval, "backsOff">,
): Promise<{ by: string }> {
  const { context } = memory;
  // A finished approval stays finished, whatever the configuration says by now about the plan or about who may approve it.
  const before = memory.done(step);
  if (before) return before.result as { by: string };
  const asked = whomToAsk(context.runtime, context.event, approval);
  if (!asked) {
    const nobody = { by: "nobody: no agreement was needed" };
    await memory.record(step, nobody);
    return nobody;
  }
  await context.checkPlan();
  const { ask, backsOff, kinds = [], needless: test, outlastsEvent, plan, within } = approval;
  let isResolved = false;
  const noteResolution: Needless = async (signal) => {
    const found = await test?.(signal);
    isResolved = isResolution(found);
    return found;
  };
  const needless = test && test !== neverNeedless ? noteResolution : undefined;
  const wipes = kinds.includes("wipes");
  const question = { ask, plan, ...asked, wipes, needless, backsOff, outlastsEvent, withinMs: milliseconds(within) };
  const { approvals, site } = context.runtime;
  const isProposed = context.event.lsauto || context.event.source === proposalSource(site);
  const lacksOrderer = (isProposed || isUnlisted(context.event.lsactor)) && kinds.some((kind) => approvals[kind] === "somebody-else");
  const decided = await (lacksOrderer ? decideByTwo : decide)(context, step, question);
  if (decided.who === overtaken && !approval.doneWhenOvertaken && !isResolved)
    throw new RefusedError(
      `${stepTitle(context.spec, step)}: ${needless ? "the approval request was withdrawn" : `${context.spec.overtakenBy?.type} arrived`} before anyone responded`,
    );
  if (!decided.approved && decided.who !== overtaken) throw new DeniedError(`${stepTitle(context.spec, step)}: ${denialText(decided)}`);
  const approved = { by: decided.who, ...(decided.unprompted && { unprompted: true as const }) };
  await memory.record(step, approved);
  return approved;
}

type Asked = Extract<Fact, { is: "asked" }>;
type Decided = Extract<Fact, { is: "decided" }>;
type Answer = ReturnType<typeof approvalDecided.schema.parse>;

/**
 * Requests approval and waits for the decision, or for an event that makes the request pointless. A decision counts only if it names the
 * same run, step, nonce and plan digest as the request.
 */
export async function decide(context: RunContext, step: string, question: Question): Promise<Decided> {
  const { journal, runtime } = context;
  const digest = planDigest(question.plan);
  const before = sinceExpiry(replayable(journal.entries)).findLast(
    (entry): entry is Entry & (Asked | Decided) =>
      (entry.is === "asked" || entry.is === "decided") && entry.step === step && entry.digest === digest,
  );
  if (before?.is === "decided" && before.who !== overtaken) return before;

  // If the rule about who may approve has changed, a new approval request is made.
  const isOpen = before?.is === "asked" && before.except === question.except;
  const asked = isOpen ? before : await ask(context, step, digest, question);
  const { nonce, plan, from, until } = asked;
  await retryStore(context, () =>
    runtime.bus.publish(
      approvalRequested,
      { run: context.name.run, step, nonce, digest, ask: asked.ask, plan: plan as never, from, until: new Date(until).toISOString() },
      {
        id: stableId("asked", context.name.run, step, nonce),
        source: sourceOfRun(runtime.site, context.name.run),
        ...consequenceOf(runtime, journal.entries),
      },
    ),
  );
  context.show({ status: "asking", reason: asked.ask, step, nextWake: until });
  const decided = await answer(context, asked, question);
  await journal.append(decided);
  return decided;
}

/**
 * Requests approval from two people, for a run whose requester is unknown. Lightsout cannot tell who merged a change that it proposes to
 * roll out, or who is behind a program or an unlisted single sign-on user. So the first approver counts as the requester, and somebody else
 * must also approve.
 */
async function decideByTwo(context: RunContext, step: string, question: Question): Promise<Decided> {
  const { ask, from } = question;
  const order = { ...question, ask: `${ask} If you approve, a second person must also approve.` };
  let first = await decide(context, `${step}: order it`, order);
  if (first.approved && isUnlisted(first.who))
    first = await decide(context, `${step}: confirm it`, { ...order, from: `${from} other than ${first.who}`, except: first.who });
  if (!first.approved) return first;
  return await decide(context, step, { ...question, from: `${from} other than ${first.who}`, except: first.who });
}

async function ask(context: RunContext, step: string, digest: string, question: Question): Promise<Asked> {
  const { bus, clock, approvers } = context.runtime;
  const asked = {
    is: "asked",
    step,
    nonce: randomUUID(),
    digest,
    ask: withDeviceResponse(context, question.ask),
    plan: question.plan,
    from: question.from ?? approvers,
    ...(question.except === undefined ? {} : { except: question.except }),
    wipes: question.wipes,
    until: clock.now() + question.withinMs,
    position: await retryStore(context, () => bus.position()),
  } as const;
  await context.journal.append(asked);
  return asked;
}

/**
 * Waits for the first decision on exactly this approval request. A request without an answer by its deadline is denied, and every worker
 * ignores later answers.
 */
async function answer(context: RunContext, asked: Asked, { backsOff, needless, outlastsEvent, withinMs }: Question): Promise<Decided> {
  const { bus, clock, store } = context.runtime;
  const { step, nonce, digest, until, except } = asked;
  const entry = context.journal.entries.findLast((one) => one.is === "asked" && one.nonce === nonce);
  // The embedded store dates answers by this host's clock. After a jump forward, it would date every answer too late.
  const jumpMs = (): number => (entry && store.kind === "embedded" ? jumpSince(entry, clock) : 0);
  const end = clock.mono() + Math.min(Math.max(0, until + jumpMs() - clock.now()), withinMs);
  const requests = await retryStore(context, () => bus.since(approvalRequested, context.name.run, asked.position));
  const request = requests.find(({ event }) => event.data.nonce === nonce);
  // The store timestamps both the request and the answer, so no worker's clock decides whether an answer was in time.
  const inTime = (received: number) => request !== undefined && received <= request.received + withinMs + Math.max(0, jumpMs());
  const demands = { run: context.name.run, except, confirm: nameToConfirm(step, context.name.key) };
  const mayDecide = (event: CloudEvent<Answer>): boolean => approvalRefusal(demands, event.data, orderedBy(event)) === undefined;
  for (;;) {
    const decision = (await answersTo(context, asked)).find(({ event, received }) => inTime(received) && mayDecide(event));
    if (decision) return decisionIn(decision.event, asked);
    await endIfNeedless(context);
    const looked = needless && (await probeOnce(context, needless, defaultLimitMs(context.spec, needlessMs), { isPartOfWait: true }));
    if ((looked && "found" in looked && looked.found) || (!outlastsEvent && (await isOvertaken(context, asked))))
      return { is: "decided", step, digest, approved: false, who: overtaken };
    if (clock.mono() >= end) return { is: "decided", step, digest, approved: false, who: noAnswer };
    const pauseMs = backsOff ? pauseOf(context, until - withinMs, needlessMs) : needlessMs;
    await context.control.wait(Math.min(end - clock.mono(), needless ? pauseMs : withinMs));
    context.control.boundary();
  }
}

/** Returns a decision to decline this approval request that is not in the journal, because no worker had the run when it arrived. */
export async function unrecordedRefusal(context: RunContext, asked: Asked): Promise<Decided | undefined> {
  const declined = (await answersTo(context, asked)).find(({ event }) => !event.data.approve);
  return declined && decisionIn(declined.event, asked);
}

/** The answers to exactly this approval request, oldest first. */
async function answersTo(context: RunContext, { digest, nonce, position, step }: Asked): Promise<StoredEvent<Answer>[]> {
  const answers = await retryStore(context, () => context.runtime.bus.since(approvalDecided, context.name.run, position));
  return answers.filter(({ event: { data } }) => data.step === step && data.nonce === nonce && data.digest === digest);
}

function decisionIn(event: CloudEvent<Answer>, { digest, step }: Pick<Asked, "digest" | "step">): Decided {
  // A function has shown the question to nobody, unless it says so.
  const { approve, note, unprompted = approve && event.lschain !== undefined } = event.data;
  const how = { ...(note !== undefined && { note }), ...(unprompted && { unprompted }) };
  return { is: "decided", step, digest, approved: approve, ...senderOf(event), ...how };
}

async function isOvertaken(context: RunContext, { position }: Asked): Promise<boolean> {
  const { name, runtime, spec } = context;
  const { overtakenBy } = spec;
  return overtakenBy !== undefined && (await retryStore(context, () => runtime.bus.since(overtakenBy, name.key, position))).length > 0;
}
