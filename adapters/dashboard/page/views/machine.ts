import type { Board, GpuRow, MachineDetails, MachineList, MachineRow, Tile, Why } from "../../../operator/port.ts";
import { me, path, useRead } from "../api.ts";
import { mayAct, refreshCount, tiles } from "../live.ts";
import { type Order, orders, release } from "../orders.ts";
import { about, bootLines, versions, way } from "../parts/about.ts";
import { axisOver, curve, lane, runLane, tickLabels, timesOf } from "../parts/charts.ts";
import { diagnosisLines } from "../parts/diagnosis.ts";
import { downCard } from "../parts/down.ts";
import { forecast } from "../parts/forecast.ts";
import { freezeEntry } from "../parts/freeze.ts";
import { faultyParts, hardware } from "../parts/hardware.ts";
import { attentionLine, isVersionDrift, type Line, lines, runLine } from "../parts/lines.ts";
import { gpus, gpuText, html, lampNames, lamps, lampWords, mark, problem, say, section, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { objectionIn, verdictList } from "../parts/preview.ts";
import { questionBox, sayQuestion, useQuestion } from "../parts/question.ts";
import { age, capital, count, joined, watts, when } from "../words.ts";
import { holdLine, nextLine, readinessLooks } from "./now.ts";

/** One machine: what is wrong, what a person may do, and what has happened. */
export function Machine({ board, name }: { board: Board; name: string }): View {
  const tile = tiles.value.get(name);
  const version = JSON.stringify([refreshCount.value, tile, board.frozen, board.runs.filter(({ key }) => key === name)]);
  const list = useRead<MachineList>(tile && path`v1/machines?name=${name}`, version);
  const why = useRead<Why>(tile && path`v1/machines/${name}/why`, version).data;
  const { data: story, error } = useRead<MachineDetails>(tile && path`screen/machines/${name}`, version);
  const shown = useQuestion(board.questions.filter(({ machine }) => machine === name));
  const all = html`<a class="to" href="#/machines">Machines</a>`;
  if (!tile)
    return say("unknown", `There is no machine named “${name}”.`, html`It may have been removed from lightsout.yaml. See all ${all}.`);
  const row = list.data?.machines[0];
  const holds = board.holds.filter((hold) => hold.scope === "all" || hold.name === { ...tile, machine: name }[hold.scope]);
  // The hold that the sentence names is not listed again.
  const hold = !shown && tile.state === "held" && holds.length === 1 ? holds[0] : undefined;
  const problems = board.attention.filter(({ id, machines }) => id !== freezeEntry && machines.includes(name));
  const card = tile.down && (board.down.find(({ machine }) => machine === name) ?? story?.down);
  const listed = problems.filter(({ id }) => id !== card?.problem);
  const top = hold
    ? say(
        "held",
        sentence(tile, board),
        holdText(hold, tile),
        hold.scope !== "machine" && orderButton(release(hold.scope), [hold.name], ""),
      )
    : say(tile.state, sentence(tile, board), !card?.problem && reasonOf(tile, board, story, why, problems));
  return html`<p class="crumb small faint">${all} / ${joined([name, tile.model, `pool ${tile.pool}`, tile.rack && `rack ${tile.rack}`])}</p>
    ${shown ? sayQuestion(shown) : top}
    ${card && downCard(card, board, shown?.card.run)}
    ${shown && questionBox(shown)}
    ${listed.length > 0 && html`<div class="problems">${lines("Needs attention", listed.map(attentionLine))}</div>`}
    ${fourLamps(tile, list.data, story)}${problem(error ?? list.error)}
    <div class="cols machine">
      <div>
        ${mayAct.value && actions(tile, board, row, why)}
        ${tile.gpus && section("GPUs", gpus(tile), gpuText(tile.gpus))}
        ${versions(tile)}
      </div>
      <div>
        ${why?.status?.diagnosis && diagnosisLines(why.status.diagnosis)}
        ${story && lines("GPU faults", faultLines(story.gpus))}
        ${row?.hardware && faultyParts(row.hardware)}
        ${!hold && lines("Held", holds.map(holdLine))}
        ${story && chart(story, tile)}
        ${lines("Upcoming", board.next.filter(({ machine }) => machine === name).map(nextLine))}
        ${story && lines("History", story.runs.map(runLine))}
        ${story && lines("Boots", bootLines(story.boots), "time until Ready")}
        ${why?.forecast && forecast(why.forecast)}
        ${row && about(tile, row, why)}
        ${row && guards(row, why)}
        ${row?.hardware && hardware(row.hardware)}
        ${row?.ways.map(way)}
      </div>
    </div>`;
}

function sentence({ id, run, says, state }: Tile, { runs }: Board): string {
  const working = runs.find((one) => one.id === run);
  if (working && (state === "work" || state === "ask")) return working.says;
  if (state === "fault" || state === "unknown") return `${id}: ${says}`;
  return `${id} is ${says === "Ready" ? says : says.charAt(0).toLowerCase() + says.slice(1)}`;
}

const holdText = ({ name, reason, scope, since, until }: Board["holds"][number], { trouble }: Tile): string =>
  joined(
    [
      trouble && `${trouble}.`,
      `${joined([scope === "machine" ? "Since" : `With ${scope === "all" ? "all machines" : `the ${scope} ${name}`}, since`, when(Date.parse(since)), until && `until ${when(Date.parse(until))}`], " ")}: ${reason}`,
    ],
    " ",
  );

/** Why it is as it is: first who or what started the run that works on it. */
function reasonOf(
  tile: Tile,
  { frozen, runs }: Board,
  story: MachineDetails | undefined,
  why: Why | undefined,
  problems: Board["attention"],
): View {
  const cause = runs.find(({ id }) => id === tile.run)?.cause;
  // During a freeze the answer is the freeze, which the banner has.
  const [last] = story?.runs ?? [];
  const answer = frozen ? (tile.why ?? (last && !last.open && `${last.says} (${last.cause})`)) : why?.answer;
  // The answer quotes the first problem, which is listed directly below.
  const isListed = !why?.outage && problems.some(({ id }) => id === why?.attention[0]?.id);
  const parts = [
    cause && capital(cause),
    cause ? tile.why : (tile.state === "fault" && !why?.attention.length && tile.why) || (!isListed && answer),
    tile.versions.drift && !problems.some(isVersionDrift) && `It ${tile.versions.drift}`,
  ];
  return parts.filter(Boolean).map((part, index) => html`${index > 0 && html`<br />`}${part}`);
}

function fourLamps(tile: Tile, list: MachineList | undefined, story: MachineDetails | undefined): View {
  const since = (series: "powered" | "ready", lamp: string) => {
    const [at, value] = story?.[series].at(-1) ?? [];
    return (
      at &&
      lamp !== "unknown" &&
      lamp !== "work" &&
      value === Number(lamp === "on") &&
      `${(story?.[series].length ?? 0) > 1 ? "since" : "seen since"} ${when(at)}`
    );
  };
  const details = [
    [list?.machines[0]?.bmc === "none" ? "it has no BMC" : list?.readAt && `power checked in the last ${age(Date.parse(list.readAt))}`],
    [since("powered", tile.lamps[1]), watts(tile.watts)],
    [since("ready", tile.lamps[2])],
    [tile.pods !== undefined && count(tile.pods, "pod")],
  ];
  const one = (lamp: Tile["lamps"][number], at: number) =>
    html`<li>
      ${lamps([lamp], false)}<b>${lampNames[at]}</b>
      <span class="small quiet">${joined([lampWords[lamp], ...(details[at] ?? [])])}</span>
    </li>`;
  return html`<ul class="marks">${tile.lamps.map(one)}</ul>`;
}

const isSaidAbove = ({ guard }: { readonly guard: string }): boolean => guard === "hold" || guard === "freeze";

function actions(tile: Tile, { capacity, holds }: Board, row: MachineRow | undefined, why: Why | undefined): View {
  const { id, lamps, pool, state } = tile;
  const scales = capacity.pools.some(({ name }) => name === pool);
  // The hold of a pool, a rack or a Node does not end with a release of the machine.
  const isHeldAlone = holds.some(({ name, scope }) => scope === "machine" && name === id);
  const ofRunning = [orders.cycle, scales ? orders.sleep : orders.off];
  const ofPower = state === "asleep" ? [orders.wake] : state === "off" || lamps[1] === "bad" ? [orders.on] : ofRunning;
  const hasLight = !row?.noLight;
  const usual: Order[] = [
    // The card of a machine that is down has its next action. Skipping its grace period is never advised, but you may.
    ...(tile.down ? [] : ofPower),
    ...(why?.silence ? [orders.recover] : []),
    isHeldAlone || row?.quarantine || why?.incident?.ended ? orders.release : orders.hold,
    ...(hasLight ? [orders.identify] : []),
    orders.upgrade,
  ];
  const needless: Order[] = [
    ...(scales ? [] : [orders.wake, orders.sleep, orders.keep]),
    ...(me.value?.role === "admin" ? [] : [orders.trust]),
    ...(hasLight ? [] : [orders.identify, orders.dim]),
    why?.attested ? orders.attest : orders.withdraw,
  ];
  const rare = Object.values(orders).filter((order) => !usual.includes(order) && !needless.includes(order));
  const said = new Set<string | undefined>();
  const action = (order: Order) => {
    const { against, explains, label } = order;
    const judged = against && row?.objections.filter((one) => one.against.includes(against));
    // The list of machines has the objections to power orders. Another order may meet more, which its dialog shows.
    const isFree = judged && [orders.cycle, orders.off, orders.on].includes(order);
    const blocked = judged && objectionIn(judged);
    const is = blocked?.is ?? (isFree ? "check" : "look");
    // Each objection is said once. The page has said a hold or a freeze already.
    const own = judged && objectionIn(judged.filter((one) => !isSaidAbove(one) && !said.has(one.reason)));
    said.add(own?.reason);
    const text = own?.text ?? joined([isFree && !blocked && "Allowed.", explains], " ");
    return html`<li key=${label}>${orderButton(order, [id], "btn-soft")}${mark(is, blocked && !own ? "A guard blocks this" : undefined)}<span class="small quiet">${text}</span></li>`;
  };
  const list = (some: Order[]) => html`<ul class="acts">${some.map(action)}</ul>`;
  return section("What you can do", html`${list(usual)}<details><summary>More</summary>${list(rare)}</details>`);
}

/** The open faults first, and then the newest that have ended. */
function faultLines(gpus: readonly GpuRow[]): Line[] {
  const faults = gpus.flatMap((gpu) => gpu.faults.map((fault) => ({ gpu, ...fault, at: Date.parse(fault.openedAt) })));
  return faults
    .sort((a, b) => Number(Boolean(a.ended)) - Number(Boolean(b.ended)) || b.at - a.at)
    .slice(0, 10)
    .map(({ at, cause, ended, gpu, id, remedy, why }) => ({
      ...{ key: id, at, subject: gpu.address, what: cause },
      is: ended && ended.how !== "given-up" ? "check" : remedy === "report" ? "look" : "fault",
      below: joined([gpu.serial && `serial ${gpu.serial}`, gpu.state === "lemon" && "out of service", ended?.why ?? why]),
      more: ended?.how ?? remedy,
    }));
}

function guards({ name, objections, readiness }: MachineRow, why: Why | undefined): View {
  const against = objections.filter((one) => one.against.includes("recovery"));
  const others = against.filter((one) => !isSaidAbove(one));
  const { act, verdicts = [] } = why?.runs.find((run) => run.act) ?? {};
  const now = against.length === 0 ? html`<p class="small quiet">All guards allow recovery.</p>` : others.length > 0 && verdictList(others);
  // A guard's reason is shown with the guard.
  const below = against.some(({ reason }) => reason === readiness?.reason) ? undefined : readiness?.reason;
  const then = verdicts.filter((one) => one.says === "allow" || !against.some(({ reason }) => reason === one.reason));
  return [
    readiness && lines("If it hangs now", [{ ...readinessLooks[readiness.state], key: name, subject: name, below }]),
    now && section("Recovery guards", now),
    act && section(`Guards before “${act.title ?? act.step}”`, verdictList(then), `${age(Date.parse(act.at))} ago`),
  ];
}

function chart({ powered, ready, runs, watts: drawn }: MachineDetails, tile: Tile): View {
  const times = [...timesOf(powered, ready, drawn), ...runs.map(({ startedAt }) => startedAt)];
  if (times.length === 0) return undefined;
  const axis = axisOver(times);
  const body = html`<div class="chart small faint">
    <span>Powered</span>${lane(powered, axis)}<span>Ready</span>${lane(ready, axis)}<span>Runs</span>${runLane(runs, axis)}
    ${drawn.length > 0 && html`<span>Watts</span>${curve(drawn, tile.watts, axis, watts)}`}
    <span />${tickLabels(axis)}
  </div>`;
  return section(`Since ${when(axis.from)}`, body, "gaps mean no data");
}
