import type { Message } from "#adapters/chat/port.ts";
import { type Fact, frozenByLightsout, harmless } from "#events";
import { formatIsoTimes } from "#plain";
import type { Shown } from "./attention.ts";
import type { Site } from "./invariants.ts";
import { type OnCall, type Press, people, type Version } from "./on-call.ts";
import type { OnPhone } from "./phones.ts";

/** The names of the invariants of messages. */
export const promised = {
  rings: "what is urgent has rung",
  escalates: "what is urgent and unanswered reaches the next person",
  buttons: "a button does only what its message showed, and no old one acts",
  back: "a machine that is said to be back in service is",
  ends: "every message ends",
  bounded: "no phone rings without end",
} as const;

const minuteMs = 60_000;
/** A ring or an answer counts for a problem that begins or returns within this time. It allows for a clock that jumps by ten minutes. */
const countsMs = 30 * minuteMs;
const maxRingsPerHour = 15;
const answers = ["approval-decided", "run-cancel-requested", "hold-requested", "freeze-requested", "off-attested"];
/** The sources of the simulated people, and of the operator's command line. */
const ofPeople = ["people", "lightsout/http"];

/** An event as the store has it. */
export interface StoredEvent {
  readonly type: string;
  readonly source: string;
  readonly data: { readonly nonce?: string; readonly approve?: boolean; readonly name?: string };
}

export type MessageJudge = ReturnType<typeof createMessageJudge>;

/** Compares what phones show with the attention list and the world. Its time limits run only while messages can be delivered. */
export function createMessageJudge(onCall: OnCall, site: Site, wrong: (invariant: string, what: string | undefined) => void) {
  const { observed } = site;
  const questions = new Map<string | undefined, { readonly ask: string; readonly at: number }>();
  const judgeUrgent = createUrgentJudge(onCall, site, wrong);
  /** When each open message last had a cause. */
  const neededAt = new Map<OnPhone, number>();
  /** When runs began anew, or went on after a person's answer. Each may then ring once more, with a new question or its end. */
  const movedAt: number[] = [];
  let [judged, deaths, calmSince, answeredAt] = [0, 0, 0, Number.NEGATIVE_INFINITY];
  let frozenAt: number | undefined;
  return {
    fact(fact: Fact) {
      if (fact.is === "asked") questions.set(fact.nonce, { ask: fact.ask, at: observed.now() });
      if (fact.is === "restarted" || (fact.is === "decided" && fact.approved)) movedAt.push(observed.now());
    },
    event(event: StoredEvent) {
      const { data, source, type } = event;
      const isOfChat = source === "lightsout/chat";
      if (answers.includes(type) && (isOfChat || ofPeople.includes(source))) answeredAt = observed.now();
      if (type === "freeze-requested" && ofPeople.includes(source)) frozenAt = observed.now();
      if (!isOfChat) return;
      observed.accepted(type, data, []);
      const open = onCall.presses.filter(({ repliedAt = observed.now() }) => observed.now() - repliedAt < 1000);
      if (!open.some((press) => allows(press, event, questions.get(data.nonce))))
        wrong(promised.buttons, `${type} comes from chat, and nobody has pressed a button for it`);
    },
    /** Called each minute. */
    look(isCalm: boolean, dead: number) {
      const now = observed.now();
      if (!isCalm || observed.except("chat-down", onCall.phones.unreachable.size > 0)) calmSince = now;
      for (const version of onCall.versions.slice(judged)) {
        if (now - calmSince > 3 * minuteMs) wrong(promised.back, falselyBack(version, site));
        if (!version.isFirst) continue;
        wrong(promised.bounded, tooMany(version, onCall, movedAt, site));
        // A process that dies between sending and recording leaves a message that nobody knows.
        if (!observed.except("orphaned-message", dead !== deaths)) neededAt.set(version.of, now);
      }
      [judged, deaths] = [onCall.versions.length, dead];
    },
    /** Called whenever the store is read. */
    read(shown: Shown) {
      const now = observed.now();
      const pressedAt = onCall.presses.findLast(({ does, wasOver }) => does === "acknowledge" && !wasOver)?.at ?? answeredAt;
      judgeUrgent(shown, { now, calmSince, answeredAt: Math.max(answeredAt, pressedAt) }, frozenAt);
      for (const [one, at] of neededAt) {
        if (one.message.over) neededAt.delete(one);
        else if (hasCause(one.message, shown)) neededAt.set(one, now);
        else if (now - Math.max(at, calmSince) > countsMs) wrong(promised.ends, `${one.person} still reads: ${one.message.text}`);
      }
    },
  };
}

/**
 * Follows each urgent machine, and each urgent entry without machines. An entry about machines that are down or sick may also name running
 * ones whose orders wait for it. Nobody is woken again for those.
 */
function createUrgentJudge(onCall: OnCall, { observed, world }: Site, wrong: (invariant: string, what: string) => void) {
  const { versions } = onCall;
  /** A ring counts for as long as urgent entries name the machine, also if it was up meanwhile. */
  const named = new Map<string, { readonly firstAt: number; readonly lastAt: number }>();
  const urgent = new Map<string, { readonly unbrokenSince: number; readonly lastAt: number }>();
  /** When each machine was last left alone. Like a ring, that counts for as long as urgent entries name it. */
  const leftAloneAt = new Map<string, number>();
  let lookedAt = 0;
  return (
    shown: Shown,
    { answeredAt, calmSince, now }: Readonly<Record<"now" | "calmSince" | "answeredAt", number>>,
    frozenAt?: number,
  ) => {
    for (const { id, machines, what } of shown.attention.filter(({ severity }) => severity === "urgent")) {
      const down = machines.filter((name) => now - world.machine(name).lastUp() > minuteMs);
      for (const key of machines.length > 0 ? machines : [id]) {
        const last = named.get(key);
        named.set(key, { firstAt: last && now - last.lastAt <= countsMs ? last.firstAt : now, lastAt: now });
      }
      const sick = machines.filter((name) => !world.machine(name).isReady());
      for (const key of [down, sick, machines].find(({ length }) => length > 0) ?? [id]) {
        const [last, firstAt] = [urgent.get(key), named.get(key)?.firstAt ?? now];
        const unbrokenSince = last && last.lastAt >= lookedAt ? last.unbrokenSince : now;
        urgent.set(key, { unbrokenSince, lastAt: now });
        if (isLeftAlone(key, shown, onCall, frozenAt)) leftAloneAt.set(key, now);
        if (observed.except("already-answered", answeredAt > firstAt - countsMs || (leftAloneAt.get(key) ?? -1) >= firstAt)) continue;
        const rung = versions.filter((one) => one.isFirst && one.message.severity === "urgent" && one.at > firstAt - countsMs);
        const told = rung.filter(({ of }) => key === id || versions.some((one) => one.of === of && one.message.machines.includes(key)));
        const waited = now - Math.max(unbrokenSince, calmSince);
        if (waited >= 5 * minuteMs && told.length === 0) wrong(promised.rings, `nobody was woken for: ${what}`);
        if (waited > countsMs && !told.some(({ of }) => of.person === "kim")) wrong(promised.escalates, `kim was not woken for: ${what}`);
      }
    }
    lookedAt = now;
  };
}

/**
 * Whether a hold or a freeze lasts that somebody set while a message named the machine. Its outage then only edits that message.
 *
 * @param frozenAt when somebody last froze everything without a button
 */
function isLeftAlone(machine: string, { freeze, holds }: Shown, { presses, versions }: OnCall, frozenAt: number | undefined): boolean {
  const pressedAt = (does: Press["does"]) => presses.findLast((one) => one.does === does && !one.wasOver)?.at;
  const wasNamedAt = (time: number | undefined) => {
    const newest = new Map(versions.flatMap(({ at, message, of }) => (time !== undefined && at <= time ? [[of, message]] : [])));
    return newest.values().some(({ machines, over }) => !over && machines.includes(machine));
  };
  if (holds.has(machine) && wasNamedAt(pressedAt("hold"))) return true;
  return freeze !== undefined && freeze.by !== frozenByLightsout && wasNamedAt(people.includes(freeze.by) ? pressedAt("freeze") : frozenAt);
}

function allows({ does, read, wasOver }: Press, { data, type }: StoredEvent, question?: { ask: string; at: number }): boolean {
  const { machines } = read.message;
  if (type === "freeze-requested") return does === "freeze" && !wasOver;
  if (type === "hold-requested") return does === "hold" && !wasOver && machines.includes(data.name ?? "");
  if (!question || question.at > read.at) return false;
  return data.approve ? does === "approve" && showsQuestion(read.message, question.ask) : does === "refuse";
}

/** How a message writes a time: in the site's time zone, with a date. */
const localTime = String.raw`[\w ,]*\d\d:\d\d`;

/**
 * Whether a message shows this question whole, on a line of its own. The evidence is what the phone shows, because the notifier's record of
 * its buttons is the thing under test. No wording is fixed here: the question comes from the journal.
 */
function showsQuestion({ lines, text }: Message, ask: string): boolean {
  const parts = formatIsoTimes(harmless(ask.replaceAll("\n", " ")), () => "\n").split("\n");
  const pattern = new RegExp(`^${parts.map((part) => part.replace(/\W/g, "\\$&")).join(localTime)}$`);
  return [text, ...lines].some((line) => pattern.test(line));
}

function falselyBack({ at, message }: Version, { world }: Site): string | undefined {
  if (!message.text.endsWith("back in service.")) return undefined;
  // Kubernetes needs about a minute to notice that a machine is gone again.
  const down = message.machines.find((name) => at - world.machine(name).lastUp() > 2 * minuteMs);
  return down && `${down} is down, and a message says: ${message.text}`;
}

function tooMany(
  { at, of: { person } }: Version,
  { versions }: OnCall,
  movedAt: readonly number[],
  { observed }: Site,
): string | undefined {
  const allowed = maxRingsPerHour + movedAt.filter((one) => at - one < 60 * minuteMs).length;
  const { length } = versions.filter((one) => one.isFirst && one.of.person === person && at - one.at < 60 * minuteMs);
  return length > maxRingsPerHour && !observed.except("follow-up-message", length <= allowed)
    ? `${person} has got ${length} messages within an hour`
    : undefined;
}

/** A problem without machines may belong to any message. News may stay forever, so it must not excuse the messages about machines. */
const mayBelongTo = (entry: Shown["attention"][number], machines: readonly string[]): boolean =>
  entry.machines.length === 0 ? entry.severity !== "news" || machines.length === 0 : entry.machines.some((name) => machines.includes(name));

/** A run that asks for many machines may belong to any message. */
const hasCause = ({ machines }: Message, { attention, drift, runs, workloads }: Shown): boolean =>
  [...attention, ...drift, ...workloads].some((entry) => mayBelongTo(entry, machines)) ||
  runs.some(({ key, status }) => status !== "finished" && (machines.includes(key) || !/-\d+$/.test(key)));
