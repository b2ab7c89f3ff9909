import { cut, harmless, listed, plural, type Suggestion } from "#events";
import { type Button, longestText, type Message } from "../chat/port.ts";
import type { MachineRow } from "../operator/port.ts";
import { type Words, wordFor } from "../operator/status.ts";
import type { NotifyPolicy } from "./context.ts";
import { fenceStepOf, type Item } from "./grouping.ts";
import type { Action, Notification } from "./notification.ts";

/** Questions are approved from a message only if it shows each of them whole. Together they may be this long. */
const longestAsk = 800;
const maxShown = 5;

/** What a message says about its items, and whether that is enough to approve their questions. */
export function describe(
  items: readonly Item[],
  policy: NotifyPolicy,
): Pick<Notification, "text" | "lines" | "advice" | "help"> & { readonly canApprove: boolean } {
  const questions = items.flatMap(({ question }) => question ?? []);
  const wipes = questions.some((question) => question.wipes);
  const needsName = questions.some((question) => question.confirm !== undefined);
  const fits = questions.length <= maxShown && questions.map(({ ask }) => ask).join("\n").length <= longestAsk;
  const sorted = items.toSorted((one, other) => rankOf(one) - rankOf(other));
  // Questions must not hide what makes the phone ring, such as the storm that has caused them.
  const hides = questions.length > maxShown || !items.some(({ question, severity }) => question && severity === "urgent");
  const lead = questions.length > 0 && hides ? items.find(({ question, severity }) => !question && severity === "urgent") : undefined;
  // A locked phone shows only the first line above its buttons.
  const canApprove = questions.length > 0 && fits && !wipes && !needsName && !lead;

  const shown = sorted.filter((item) => item !== lead).slice(0, maxShown);
  const texts = [...(lead ? [cut(lead.what, 250)] : []), ...shown.map(({ what }) => cut(what, longestAsk))];
  if (items.length > texts.length) texts.push(`and ${items.length - texts.length} more`);
  const isOne = items.length === 1 || questions.length === 1 || new Set(items.flatMap(({ machines }) => machines)).size === 1;
  const [text = "", ...lines] = isOne ? texts : [headingOf(items), ...texts];
  const [first] = sorted;
  if (wipes) lines.splice(lead ? 1 : 0, 0, "This wipes disks, so it cannot be approved from a message.");
  if (isOne && first?.why) lines.push(cut(first.why, 250));
  const [until] = questions.map((question) => question.until).toSorted();
  if (until) lines.push(`This request expires ${policy.localTime(Date.parse(until))}.`);

  const advised = sorted.find(fenceStepOf) ?? (isOne || questions.length === 0 ? first : undefined);
  const advice = advised && !(canApprove && advised.question) ? shownAdvice(advised) : [];
  const steps = advice.map((one) => (one.is === "manual" ? `Manual step: ${cut(one.text, 400)}` : one.text));
  if (!isOne && steps.length > 0) steps.unshift(advised?.machines.length ? `For ${listed(advised.machines)}:` : "For the first problem:");
  if (!isOne && !canApprove) steps.push("lightsout attention");
  // The descriptions give way to the next action, but a question that can be approved is always shown whole.
  const room = longestText - [text, ...steps, ""].join("\n").length;
  const described = canApprove || lines.length === 0 ? lines : truncateLines(lines, Math.max(room, 100));
  return { text, lines: [...described, ...steps], advice, canApprove, help: (lead ?? first)?.help };
}

/** Questions come first, then a manual fence, and then the problems for which there is something to do. */
function rankOf(item: Item): number {
  if (item.question) return 0;
  if (fenceStepOf(item)) return fenceStepOf(item) === "unplug" ? 1 : 2;
  return item.advice?.every((one) => one.is === "command" && one.readOnly) ? 4 : 3;
}

/** The manual step and two commands. A parked run gets both of its answers, because the wrong one can quarantine a healthy machine. */
function shownAdvice({ advice = [], commands, hands }: Item): Suggestion[] {
  // A site's own entries have only texts, and a site's program may have changed the texts of others.
  const typed = new Map(advice.map((one) => [one.text, one]));
  const isChoice = advice.some((one) => one.is === "manual" && one.code === "check-outcome");
  const shown = commands.slice(0, isChoice ? 3 : 2).map((text): Suggestion => typed.get(text) ?? { is: "command", text });
  return hands ? [typed.get(hands) ?? { is: "manual", text: hands, code: "other" }, ...shown] : shown;
}

function headingOf(items: readonly Item[]): string {
  const { size } = new Set(items.flatMap(({ machines }) => machines));
  if (items.some(({ machines }) => machines.length === 0)) return `${items.length} problems need attention`;
  // An item that spans many places names no single one.
  const [narrowest] = items.toSorted((one, other) => one.places.length - other.places.length);
  const shared = narrowest?.places.find((place) => items.every(({ machines, places }) => machines.length === 1 && places.includes(place)));
  return `${size} machines${shared === undefined ? "" : ` (${cut(shared, 80)})`} need attention`;
}

/** The message of a matter. Only those who may answer get its buttons. */
export function messageOf(
  matter: Notification,
  to: Pick<Message, "id" | "severity"> & { readonly answers: boolean },
  { url: base, withLocalTimes }: NotifyPolicy,
): Message {
  const url = base && `${base}/#/${pageOf(matter)}`;
  const offers = to.answers ? matter.offers.filter(({ shown, usedBy }) => shown && usedBy === undefined) : [];
  const buttons = offers.map(({ action, nonce }): Button => ({ label: labelOf(action), does: action.does, nonce }));
  if (url && matter.asked.length > 0 && !buttons.some(({ does }) => does === "approve"))
    buttons.unshift({ label: "Open the plan", does: "open", url });
  const written = [matter.text, ...matter.lines, ...matter.notes.slice(-3)];
  // A function's own text stays as it is.
  const [text = "", ...lines] = truncateLines(matter.notice ? written : written.map(withLocalTimes));
  const message = { id: to.id, severity: to.severity, over: matter.state === "over", text, lines, machines: matter.machines, buttons, url };
  return matter.state === "open" ? withHelp({ ...message, ...(matter.advice && { advice: matter.advice }) }, matter.help) : message;
}

/** Points a message to its troubleshooting entry. The line never displaces other text. */
export function withHelp(message: Message, help: string | undefined): Message {
  if (help === undefined) return message;
  const lines = [...message.lines, `Help: ${help}`];
  return { ...message, help, ...([message.text, ...lines].join("\n").length <= longestText && { lines }) };
}

/** A message of one sentence that belongs to no matter. */
export const plainMessage = (id: string, severity: Message["severity"], text: string): Message => ({
  ...{ id, severity, text: cut(harmless(text), longestText) },
  ...{ over: false, lines: [], machines: [], buttons: [] },
});

function pageOf({ asked: [question, ...more], machines: [machine, ...others] }: Notification): string {
  if (question && more.length === 0) return `runs/${question.run}`;
  return machine !== undefined && others.length === 0 ? `machines/${encodeURIComponent(machine)}` : "";
}

const labels = {
  approve: "Approve",
  refuse: "Decline",
  hold: "Hold",
  freeze: "Freeze everything",
  acknowledge: "I am on it",
  "cold-start": "Cold start",
};

function labelOf(action: Action): string {
  const { length } = "questions" in action ? action.questions : "machines" in action ? action.machines : [];
  return length > 1 ? `${labels[action.does]} all ${length}` : labels[action.does];
}

const words: Words<string> = {
  quarantined: "quarantined",
  held: "held",
  lost: "lost",
  waking: "waking",
  asleep: "asleep",
  "asleep-but-on": "asleep, but on",
  off: "off",
  "found-off": "off",
  marked: "Ready, but not in service",
  ready: "Ready",
};

/** A hypervisor has no Node that could be Ready. */
const isRunningHost = ({ role, status }: MachineRow): boolean =>
  role === "hypervisor" && status.power === "on" && wordFor(status, words) === undefined;

/** The machine's state in a few words, to follow "is" in a sentence. */
export const stateOf = (row: MachineRow): string => wordFor(row.status, words) ?? (isRunningHost(row) ? "on" : "not known to be Ready");

/** Whether a message would call the machine Ready, or a hypervisor on, and nothing else. */
export const isInService = (row: MachineRow): boolean =>
  isRunningHost(row) || row.status.states.find((state) => state in words) === "ready";

/** One line for each state, with its machines. */
export const statesOf = (rows: readonly MachineRow[]): string[] =>
  [...Map.groupBy(rows, stateOf)].map(([state, some]) => `${subjectOf(some.map(({ name }) => name))} ${state}.`);

/** Names with the verb "to be", such as `gpu-1, gpu-2 are`. */
export const subjectOf = (names: readonly string[]): string => `${listed(names)} ${plural(names.length, "is", "are")}`;

/** Truncates lines to the length of a message. Each stays one line, so that a quoted error cannot pass as our advice. */
export const truncateLines = (lines: readonly string[], most = longestText): string[] =>
  cut(lines.map(harmless).join("\n"), most).split("\n");
