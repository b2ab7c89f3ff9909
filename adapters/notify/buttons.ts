import { approvalDecided, approvalRefusal, cut, explain, LightsoutError, stableId } from "#events";
import { coldStart, freeze, hold } from "./commands.ts";
import type { Caller, NotifierContext, Send } from "./context.ts";
import { type AskedQuestion, answeredAlarm, isWithin, type Matters, type Notification, type Offer } from "./notification.ts";
import { withResponses } from "./transitions.ts";

/** An edit can arrive between a person's reading and pressing. So a button that has changed approves nothing for this long. */
const readingMs = 10_000;

/**
 * Does what a button offers, and returns the reply. The ids of its events follow from the nonce. So a button works once, even if Lightsout
 * crashes before it has recorded the press.
 */
export async function press(nonce: string, caller: Caller, context: NotifierContext, matters: Matters): Promise<string[]> {
  if (caller.role === "viewer") caller.noteRefusal("a button needs the role operator");
  caller.requireRole("operator");
  const id = /^([0-9a-f]{24})\./.exec(nonce)?.[1];
  const matter = id === undefined ? undefined : await matters.get(id);
  const offer = matter?.offers.find((one) => one.nonce === nonce);
  if (!matter || !offer) return ["This button is out of date, so nothing was done.", ...(matter?.notes.slice(-1) ?? [])];
  if (offer.usedBy !== undefined) return [`Already decided by ${offer.usedBy}.`];
  if (offer.changedAt !== undefined && isWithin(readingMs, offer.changedAt, context.runtime.clock.now()))
    return ["The message has just changed, so nothing was approved. Read it, and press again."];

  const reply = await perform(offer, matter, caller, context);
  const note = `${caller.name} is on it (${context.policy.localTime(context.runtime.clock.now())}).`;
  // Decisions are read from the journals, like those of other interfaces.
  const responses = "questions" in offer.action ? [] : [{ note, answersAll: false, knows: [] }];
  await matters.change(matter.id, (stored) => ({
    ...withResponses(stored, responses),
    ...(responses.length > 0 && stored.alarm.count === matter.alarm.count && { alarm: answeredAlarm(stored.alarm) }),
    offers: stored.offers.map((one) => (one.nonce === nonce ? { ...one, usedBy: caller.name } : one)),
  }));
  return reply;
}

async function perform({ action, nonce }: Offer, matter: Notification, caller: Caller, context: NotifierContext): Promise<string[]> {
  const once =
    (part: string): Send =>
    (event, data) =>
      caller.send(event, data, stableId(nonce, part));
  const reason = `in answer to: ${cut(matter.text, 150)}`;
  switch (action.does) {
    case "approve":
    case "refuse":
      return decide(action.questions, action.does === "approve", caller, context);
    case "hold":
      return Promise.all(action.machines.map((machine) => hold({ machine, reason }, once(machine), context)));
    case "freeze":
      return [await freeze(reason, once("freeze"))];
    case "cold-start":
      return coldStart(reason, once("cold-start"), context);
    case "acknowledge":
      return ["Acknowledged. This will not be escalated to anyone else."];
  }
}

async function decide(asked: readonly AskedQuestion[], approve: boolean, caller: Caller, { operator }: NotifierContext): Promise<string[]> {
  const open = (await operator.questions()).filter(({ nonce }) => asked.some((one) => one.nonce === nonce));
  const decided = "Already decided, so nothing was done";
  if (open.length === 0) throw new LightsoutError("LO_QUESTION_CLOSED", decided);
  // One button answers all of its questions, or none.
  for (const question of open) {
    const refusal = approvalRefusal(question, { approve }, caller.name);
    if (!refusal) continue;
    caller.noteRefusal(`${approvalDecided.type}: ${question.except} requested run ${question.run}`);
    throw refusal;
  }
  const results = await Promise.allSettled(
    open.map(async ({ digest, function: name, machine, nonce, run, step }) => {
      // Approving and refusing share the id, so only the first of them is stored.
      const decision = { run, step, nonce, digest, approve, unprompted: false };
      const { repeated } = await caller.send(approvalDecided, decision, stableId("decided", nonce));
      if (repeated) throw new LightsoutError("LO_QUESTION_CLOSED", `${name} for ${machine}: ${decided}`);
      return `${approve ? "Approved" : "Declined"}: ${name} for ${machine}.`;
    }),
  );
  const lines = results.map((result) => (result.status === "fulfilled" ? result.value : explain(result.reason)));
  if (results.some(({ status }) => status === "rejected")) throw new LightsoutError("LO_QUESTION_CLOSED", lines.join(" "));
  return lines;
}
