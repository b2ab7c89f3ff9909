import { h } from "preact";
import type { Hold } from "#events";
import type { Board, QuestionCard, ReadinessState, Tile, Upcoming } from "../../../operator/port.ts";
import { me } from "../api.ts";
import { now, people, silentMs, stale, tiles } from "../live.ts";
import { orders, release } from "../orders.ts";
import { graph } from "../parts/charts.ts";
import { downCards } from "../parts/down.ts";
import { freezeEntry, freezeTexts } from "../parts/freeze.ts";
import { attentionLine, isDrift, isVersionDrift, type Line, lines, markOfEntry, runLine } from "../parts/lines.ts";
import { html, lampLegend, type Mark, mark, say, section, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { dueQuestions, questionBox, sayQuestion, useQuestion } from "../parts/question.ts";
import { FleetMap, maxBlocks, rack, stateText } from "../parts/rack.ts";
import { toMachine, toRun } from "../route.ts";
import { byWhom, clock, count, energy, figure, joined, some, span, watts, when } from "../words.ts";

/** What a site without machines shows. */
export const noMachines = say("look", "No machines yet.", html`Add the first: <code>lightsout init</code>`);

const isOld = () => (silentMs.value ?? stale.value) !== undefined;

const isAway = ({ outForRepair }: Tile): boolean => outForRepair?.serving === false;

/** Names the machines that are down, or counts them if there are more than three. */
function downText(machines: readonly Tile[]): string | undefined {
  const names = machines.filter(({ down }) => down).map(({ id }) => id);
  if (names.length > 3) return `${count(names.length, "machine")} are down.`;
  const last = names.pop();
  return last && (names.length === 0 ? `${last} is down.` : `${names.join(", ")} and ${last} are down.`);
}

/** The state of the site in one sentence. It says "All well" only about a fleet that was just seen to be so. */
function headline(board: Board): [Mark, string] {
  const { attention, capacity, frozen, machines, runs, troubles } = board;
  const questions = dueQuestions(board);
  if (isOld()) return ["unknown", `No data since ${clock(now.value)}.`];
  const are = (test: (tile: Tile) => unknown, one: string, many: string) => {
    const found = machines.filter(test);
    return found.length > 1 ? `${count(found.length, "machine")} ${many}.` : found[0] && `${found[0].id} ${one}.`;
  };
  const due = attention.filter(({ id, severity }) => severity !== "news" && id !== freezeEntry);
  const entry = due.find((one) => !isDrift(one));
  const run = runs.find(({ open, status }) => open && status !== "asking");
  const sentences: [Mark, string | false | null | undefined][] = [
    ["lost", downText(machines)],
    [entry ? markOfEntry(entry) : "fault", entry?.what],
    ["ask", questions.length > 0 && `${count(questions.length, "request is", "requests are")} waiting for approval.`],
    ["fault", troubles.store && "Lightsout cannot act without its store."],
    ["unknown", troubles.cluster && "Lightsout cannot reach the cluster."],
    ["fault", are((tile) => tile.state === "fault" && !isAway(tile), "has a fault", "have a fault")],
    ["held", are(({ trouble }) => trouble, "is held, and has a fault", "are held, and have a fault")],
    ["freeze", frozen && "Everything is frozen."],
    ["fault", capacity.pools.length > 0 && capacity.halted && "Scaling is paused."],
    ["work", run && `${run.says}.`],
    ["unknown", are(({ state }) => state === "unknown", "is in an unknown state", "are in an unknown state")],
    ["unknown", are((tile) => tile.unprotected && !isAway(tile), "may not be recovered if it hangs", "may not be recovered if they hang")],
    ["look", unprotectedText(machines)],
    ["held", are(isAway, "is out for repair", "are out for repair")],
    ["differs", due.find(isDrift)?.what],
    ["differs", are(({ versions }) => versions.drift, "does not run its declared version", "do not run their declared versions")],
  ];
  const [is = "check", sentence] = sentences.find(([, text]) => text) ?? [];
  return [is, sentence || "All well."];
}

/** Says which serving machines would not be recovered automatically, even if somebody chose that. */
function unprotectedText(machines: readonly Tile[]): string | undefined {
  const found = machines.filter(({ servesUnprotected }) => servesUnprotected);
  const subject = found.length > 1 ? `${count(found.length, "serving machine")} are` : `${found[0]?.id} is`;
  return found[0] && `${subject} not protected by automatic recovery.`;
}

/** What the lost machines share, or else how many machines do what. */
function fleetSummary({ attention, common, down, machines }: Board): string {
  if (isOld()) return "Everything below is from that time.";
  // The cards push the list of problems off a phone's first screen, and a problem of many machines may be the cause.
  const cause = attention.find((entry) => entry.kind === "storm" || (entry.severity === "urgent" && entry.machines.length !== 1));
  if (cause && down.length > 0) return `${cause.what}.`;
  const shared = common.map(({ lost, of, what }) => `${lost} failed machines share ${what} (${figure(of)} machines in total).`);
  // A machine with a faulty BMC or an open question is up all the same.
  const { away = [], others = [] } = Object.groupBy(machines, (tile) => (isAway(tile) && tile.state !== "held" ? "away" : "others"));
  const byState = Object.groupBy(others, ({ lamps: [, , ready], state }) => (ready === "on" && state !== "held" ? "ready" : state));
  const part = (state: Tile["state"], one: string, many: string) => byState[state] && count(byState[state].length, one, many);
  const parts = [
    part("ready", "machine is up", "machines are up"),
    part("asleep", "is asleep", "are asleep"),
    part("off", "is off", "are off"),
    part("held", "is held", "are held"),
    away.length > 0 && count(away.length, "is out for repair", "are out for repair"),
  ];
  return shared.join(" ") || (joined(parts) && `${joined(parts)}.`);
}

/** The headline above a list of problems. */
function sayProblems(board: Board, due: Board["attention"]): View {
  const unprotected = unprotectedText(board.machines);
  const first = due.find((entry) => !isDrift(entry)) ?? (unprotected ? undefined : due[0]);
  if (!first || isOld() || board.down.length > 0) return undefined;
  const isOneMachine = due.every(({ machines }) => machines.length === 1 && machines[0] === first.machines[0]);
  const subject = isOneMachine ? `${first.machines[0]} needs` : count(due.length, "problem needs", "problems need");
  return say(markOfEntry(first), `${subject} attention.`, `${unprotected ?? ""} ${fleetSummary(board)} ${otherViewers()}`);
}

/** The state of the site on top of a view. If that is a freeze, it takes the place of the freeze's banner. */
export function sayState(board: Board, more = "", buttons?: View): View {
  const [is, sentence] = headline(board);
  const frozen = is === "freeze" && freezeTexts(board);
  const unprotected = is === "look" || is === "lost" || isOld() ? undefined : unprotectedText(board.machines);
  return frozen ? say(is, ...frozen) : say(is, sentence, `${unprotected ?? ""} ${fleetSummary(board)} ${more}`, buttons);
}

function otherViewers(): string {
  const others = people.value.filter((name) => name !== me.value?.name);
  return others.length === 0 ? "" : `${some(others)} ${others.length === 1 ? "has" : "have"} this open too.`;
}

const maxLines = 8;

/** The first view: whether anything needs a person, what comes, and what was done. */
export function Now({ board }: { board: Board }): View {
  const { attention, down, holds, machines, next, runs } = board;
  const shown = useQuestion(dueQuestions(board));
  // A card takes the place of its machine's problem and run in the lists.
  const onCards = new Set(down.flatMap(({ machine, problem }) => [problem, tiles.value.get(machine)?.run]));
  const { news = [], due = [] } = Object.groupBy(
    attention.filter(({ id }) => id !== freezeEntry && !onCards.has(id)),
    ({ severity }) => (severity === "news" ? "news" : "due"),
  );
  if (machines.length === 0 && !shown && due.length === 0) return noMachines;
  const problems = due.toSorted((a, b) => Number(isDrift(a)) - Number(isDrift(b)));
  const needs = [...(shown?.others ?? []).filter(({ run }) => !onCards.has(run)).map(questionLine), ...problems.map(attentionLine)];
  // An approval request is the headline unless that would hide a machine that is down.
  const leading = down.every(({ machine }) => machine === shown?.card.machine) ? shown : undefined;
  const [is] = headline(board);
  const isCalm = is === "check" || is === "work" || (leading && is !== "unknown");
  const nothing = isCalm ? `Nothing ${shown ? "else " : ""}needs attention.` : "";
  const other = shown || down.length > 0 ? "other " : "";
  const more = `${needs.length === 0 ? nothing : `${count(needs.length, `${other}item needs`, `${other}items need`)} attention.`} ${otherViewers()}`;
  const working = runs.filter(({ id, open, status }) => open && !onCards.has(id) && status !== "asking" && status !== "parked");
  const allRuns = html`<a class="to" href="#/runs">All runs</a>`;
  const done = runs
    .filter((run) => !run.open && !run.isNeedless && !(run.status === "ok" && run.function === "scale-up"))
    .slice(0, maxLines);
  const named = new Set([...due.flatMap((entry) => entry.machines), ...down.map(({ machine }) => machine)]);
  const faulty = machines
    .filter(({ id, state, trouble }) => (state === "fault" || trouble) && !named.has(id))
    .filter((tile) => !isAway(tile));
  // A problem's cause is given once, in its entry. The headline and the machine's past runs do not repeat it.
  const pastLine = (run: Board["runs"][number]): Line => ({ ...runLine(run), ...(named.has(run.key) && { below: undefined }) });
  return html`${leading ? sayQuestion(leading, more) : sayProblems(board, due) || sayState(board, more)}
    <div class="cols overview">
      <div>
        ${downCards(board, leading?.card.run)}
        ${shown && html`<div class=${leading ? "" : "ask-below"}>${!leading && askText(shown.card)}${questionBox(shown)}</div>`}
        ${lines("Needs attention", needs)}
        ${firstLines("Faults", faulty, faultLine, "#/machines")}
        ${repairList(machines)}
        ${firstLines("Version drift", unreportedDrift(board), driftLine, "#/machines?q=declared")}
        ${firstLines("In progress", working, runLine, "#/runs")}
        ${lines("Upcoming", next.map(nextLine))}
        <div class="history">
          ${lines("Recent activity", done.map(pastLine), allRuns) || section("Recent activity", html`<p class="empty">No recent changes.</p>`, allRuns)}
        </div>
        ${firstLines("Held", holds, holdLine, "#/machines?state=held")}
        ${lines("Not urgent", [...news.filter((entry) => !isInRepairList(entry)).map(attentionLine), ...(is === "check" || is === "look" || is === "differs" ? drillLines(machines) : [])])}
      </div>
      <div>
        ${fleet(machines)}
        ${lines("If a machine hangs now", readinessLines(machines))}
        ${power(board)}
      </div>
    </div>`;
}

/** The beginning of a list, with a link to the view that has all of it. */
function firstLines<Item>(title: string, items: readonly Item[], lineOf: (item: Item) => Line, all: string): View {
  const link = items.length > maxLines && html`<a class="to" href=${all}>${figure(items.length)} in total</a>`;
  return lines(title, items.slice(0, maxLines).map(lineOf), link);
}

/** A hold on a pool can put thousands of machines out for repair. */
const maxRepairs = 30;

const isInRepairList = ({ down, kind, outForRepair }: Board["attention"][number]): boolean =>
  Boolean(outForRepair && down) || kind === "foreign-cordon";

/** The machines that are out for repair: those that do not serve first, then the oldest. */
function repairList(machines: readonly Tile[]): View {
  const all = machines.flatMap((tile) => (tile.outForRepair ? { tile, ...tile.outForRepair } : []));
  all.sort((a, b) => Number(a.serving) - Number(b.serving) || (a.since ?? "").localeCompare(b.since ?? ""));
  const shown = all.slice(0, maxRepairs).map(
    ({ serving, since, text, tile }): Line => ({
      key: tile.id,
      is: "held",
      subject: tile.id,
      what: text,
      to: toMachine(tile.id),
      below: joined([
        since && `for ${span(now.value - Date.parse(since))}`,
        serving && "still serving",
        tile.lamps[2] === "bad" && "down",
        tile.state === "ask" && "a request is open",
      ]),
    }),
  );
  return lines("Out for repair", shown, count(all.length, "machine"));
}

function fleet(machines: readonly Tile[]): View {
  const title = count(machines.length, "machine");
  return machines.length > maxBlocks ? section(title, h(FleetMap, { machines })) : section(title, rack(machines), lampLegend);
}

const askText = ({ ask }: QuestionCard): View => html`<h2>Needs approval</h2><p class="marked">${mark("ask")}${ask}</p>`;

const questionLine = ({ ask, at, id, run }: QuestionCard): Line => ({ key: id, at, is: "ask", what: ask, to: toRun(run) });

const faultLine = (tile: Tile): Line => ({
  key: tile.id,
  is: tile.state,
  subject: tile.id,
  what: stateText(tile),
  below: tile.why,
  to: toMachine(tile.id),
});

/** The machines whose version drift no problem lists yet, grouped by their drift. */
function unreportedDrift({ attention, machines }: Board): Tile[][] {
  const reported = new Set(attention.flatMap((entry) => (isVersionDrift(entry) ? entry.machines : [])));
  const drifted = machines.filter(({ id, versions }) => versions.drift && !reported.has(id));
  return [...Map.groupBy(drifted, ({ versions }) => versions.drift).values()];
}

/** The machines that differ from what is declared in the same way. */
function driftLine(alike: readonly Tile[]): Line {
  const drift = alike[0]?.versions.drift ?? "";
  const names = alike.map(({ id }) => id);
  const to = names.length === 1 ? toMachine(names[0] ?? "") : `#/machines?${new URLSearchParams({ q: drift })}`;
  return { key: drift, is: "differs", subject: some(names), what: names.length === 1 ? drift : `each ${drift}`, to };
}

/** Something that will happen, with the button that postpones it. */
export const nextLine = ({ at, delay, machine, what }: Upcoming): Line => ({
  ...{ key: `${machine} ${what}`, at, is: "wait", subject: machine, what, to: machine && toMachine(machine) },
  action: delay && machine && orderButton(orders[delay], [machine]),
});

/** A hold, with the button that ends it. */
export const holdLine = ({ by, name, reason, scope, since, until }: Hold): Line => ({
  key: `${scope} ${name}`,
  at: Date.parse(since),
  is: "held",
  subject: scope === "machine" ? name : `${scope} ${name}`,
  what: `is held${byWhom(by)}: ${reason}`,
  more: until && `until ${when(Date.parse(until))}`,
  action: orderButton(release(scope), [name]),
});

/** The mark and the words for each state of recovery readiness. */
export const readinessLooks: Readonly<Record<ReadinessState, Pick<Line, "is" | "what">>> = {
  blocked: { is: "held", what: "would have to wait, or be recovered manually" },
  unknown: { is: "unknown", what: "cannot be checked" },
  ask: { is: "look", what: "would be recovered after approval" },
  observe: { is: "look", what: "would only be observed" },
  recover: { is: "check", what: "would be recovered automatically" },
};

function readinessLines(machines: readonly Tile[]): Line[] {
  const running = machines.filter(({ state }) => state !== "asleep" && state !== "off");
  return Object.entries(readinessLooks).flatMap(([state, look]) => {
    const names = running.filter(({ readiness }) => readiness === state).map(({ id }) => id);
    return names.length === 0 ? [] : { ...look, key: state, subject: some(names) };
  });
}

function drillLines(machines: readonly Tile[]): Line[] {
  const names = machines.filter(({ state, undrilled }) => undrilled && state === "ready").map(({ id }) => id);
  const action = orderButton(orders.drill, names.slice(0, 1), "btn-text", `Drill ${names[0]}`);
  return names.length === 0 ? [] : [{ key: "drills", is: "look", subject: some(names), what: "never passed a drill", action }];
}

const amount = (name: string, value: string, more: string) =>
  html`<div><dt>${name}</dt><dd class="big">${value}</dd><dd class="small faint">${more}</dd></div>`;

/** What the fleet draws and what sleep has saved; nothing if neither is known. */
export function power({ capacity: { saved, watts: drawn }, history, machines }: Board): View {
  if (drawn.now === undefined && !saved) return undefined;
  const measured = `${figure(machines.filter((tile) => tile.watts !== undefined).length)} of ${count(machines.length, "machine")} measured`;
  return html`<section aria-label="Power">
    <dl class="figures">
      ${drawn.now !== undefined && amount("Now", watts(drawn.now), joined([measured, drawn.limit && `power cap ${watts(drawn.limit)}`]))}
      ${saved && amount("Saved by sleep", energy(saved.kWh), joined(["in total", saved.money && `worth ${figure(saved.money, 2)}`]))}
    </dl>
    ${graph(history.watts, drawn.now, watts)}
  </section>`;
}
