import { randomBytes } from "node:crypto";
import { isSameJson } from "#events";
import { type Item, mostMachines, togetherMs } from "./grouping.ts";
import type { Action, Asked, Matter, Offer } from "./matter.ts";
import type { NotifyPolicy } from "./site.ts";
import { describe } from "./wording.ts";

/** What has become of a question, or what a person has done about a matter in any interface. */
export interface Response {
  readonly note: string;
  /** False if a question has ended without an answer. */
  readonly byPerson: boolean;
  /** The machines that the person wants to be left alone. */
  readonly leaves: readonly string[];
}

/** Kinds of entries that follow when a person says to leave a machine alone. They tell that person nothing new. */
const consequences = ["off", "cut", "lost", "hold", "freeze", "behind", "control-plane"];
const mostKept = 3000;
/** A Hold button is offered for at most so many machines. For more, there is Freeze. */
const mostHeld = 50;

/** `before` and `added` without repeats. If there are too many, the oldest go. */
const joined = (before: readonly string[], added: readonly string[], most = mostKept) => [...new Set([...before, ...added])].slice(-most);

/** Records responses. One that is already recorded changes nothing. */
export function withResponses(matter: Matter, responses: readonly Response[]): Matter {
  const fresh = responses.filter(({ note }) => !matter.notes.includes(note));
  const notes = fresh.map(({ note }) => note);
  const expected = responses.flatMap(({ leaves }) => leaves.flatMap((machine) => consequences.map((kind) => `${kind} ${machine}`)));
  return {
    ...matter,
    notes: joined(matter.notes, notes, 100),
    known: joined(matter.known, expected),
    alarm: fresh.some(({ byPerson }) => byPerson) ? { ...matter.alarm, answered: true } : matter.alarm,
  };
}

/** The matter while these items need a person. */
export function withItems(matter: Matter, items: readonly Item[], now: number, policy: NotifyPolicy): Matter {
  const severity = items.some((item) => item.severity === "urgent") ? "urgent" : "normal";
  const problems = [...(severity === "urgent" ? [severity] : []), ...items.flatMap(problemsOf)].slice(0, mostKept / 2);
  const asked = items.flatMap(({ question }): Asked[] => {
    if (!question) return [];
    const { digest, nonce, run, step, until } = question;
    return [{ digest, nonce, run, step, until }];
  });
  const rings = needsAlarm(matter, problems, asked, now);
  const alarm = rings ? { count: matter.alarm.count + 1, at: now } : matter.alarm;
  const { canApprove, lines, text } = describe(items, policy);
  const machines = [...new Set(items.flatMap((item) => item.machines))];
  const keys = items.flatMap((item) => [...item.keys, ...item.places]);
  const runs = items.flatMap(({ run }) => run ?? []);

  const actions: Action[] = [];
  if (canApprove) actions.push({ does: "approve", questions: asked });
  if (canApprove || asked.length === 1) actions.push({ does: "refuse", questions: asked });
  if (severity === "urgent" && !alarm.answered && !canApprove) actions.push({ does: "acknowledge" });
  if (machines.length > 0 && machines.length <= mostHeld) actions.push({ does: "hold", machines });
  if (machines.length > 0 || severity === "urgent") actions.push({ does: "freeze" });
  const offers = rings ? matter.offers.filter(({ action }) => "questions" in action) : matter.offers;
  return {
    ...inState(matter, "open", now),
    ...{ severity, text, lines, asked, alarm },
    keys: joined(matter.keys, keys),
    machines: joined(matter.machines, machines.slice(0, mostMachines), mostMachines),
    runs: joined(matter.runs, runs, mostMachines),
    known: joined(matter.known, problems),
    offers: offersFor(matter.id, actions, offers, asked),
  };
}

/** The matter when nobody is needed any more. */
export const withoutItems = (matter: Matter, progress: Pick<Matter, "state" | "text" | "lines">, now: number): Matter => ({
  ...inState(matter, progress.state, now),
  ...progress,
  asked: [],
  offers: [],
});

const inState = (matter: Matter, state: Matter["state"], now: number): Matter =>
  matter.state === state ? matter : { ...matter, state, stateSince: now };

function problemsOf({ id, kind, machines, question }: Item): string[] {
  if (question) return [question.nonce];
  return machines.length === 0 || machines.length > mostMachines ? [id] : machines.map((machine) => `${kind} ${machine}`);
}

/** Whether people must hear of these problems. An edit is enough for more of the same while the last alarm is recent and unanswered. */
function needsAlarm({ alarm, known: before, state }: Matter, problems: readonly string[], asked: readonly Asked[], now: number): boolean {
  const known = new Set(before);
  const fresh = problems.filter((problem) => !known.has(problem));
  if (fresh.length === 0) return false;
  const beginsToAsk = asked.length > 0 && asked.every(({ nonce }) => !known.has(nonce));
  const isRinging = alarm.count > 0 && state === "open" && !alarm.answered && now - alarm.at < togetherMs;
  return !isRinging || beginsToAsk || fresh.includes("urgent");
}

/** One offer for each action, and the earlier offers whose questions are all still open. */
function offersFor(matter: string, actions: readonly Action[], before: readonly Offer[], asked: readonly Asked[]): Offer[] {
  const shown = actions.map((action) => {
    const offer = before.find((one) => isSameJson(one.action, action));
    return { nonce: `${matter}.${randomBytes(16).toString("base64url")}`, ...offer, action, shown: true };
  });
  const isOpen = ({ nonce }: Asked) => asked.some((one) => one.nonce === nonce);
  const earlier = before.filter(
    ({ action, nonce }) => "questions" in action && action.questions.every(isOpen) && !shown.some((one) => one.nonce === nonce),
  );
  return [...shown, ...earlier.map((offer) => ({ ...offer, shown: false }))];
}
