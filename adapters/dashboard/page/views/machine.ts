import { h } from "preact";
import type { Board, GpuRow, MachineDetails, MachineList, MachineRow, Tile, Why } from "../../../operator/port.ts";
import { me, path, useRead } from "../api.ts";
import { mayAct, refreshCount, tiles } from "../live.ts";
import { type Order, orders } from "../orders.ts";
import { axisOver, curve, lane, runLane, tickLabels, timesOf } from "../parts/charts.ts";
import { openDialog } from "../parts/dialog.ts";
import { faultyParts, hardware } from "../parts/hardware.ts";
import { attentionLine, type Line, lines, runLine } from "../parts/lines.ts";
import { gpus, gpuText, html, lampNames, lamps, lampWords, mark, problem, say, section, tree, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { objectionIn, verdictList } from "../parts/preview.ts";
import { questionBox, sayQuestion, useQuestion } from "../parts/question.ts";
import { age, count, joined, predicate, span, watts, when } from "../words.ts";
import { holdLine, nextLine } from "./now.ts";

/** One machine: what is wrong, what a person may do, and what has happened. */
export function Machine({ board, name }: { board: Board; name: string }): View {
  const tile = tiles.value.get(name);
  const version = JSON.stringify([refreshCount.value, tile, board.frozen, board.runs.filter(({ key }) => key === name)]);
  const list = useRead<MachineList>(tile && path`v1/machines?name=${name}`, version);
  const why = useRead<Why>(tile && path`v1/machines/${name}/why`, version).data;
  const { data: story, error } = useRead<MachineDetails>(tile && path`screen/machines/${name}`, version);
  const shown = useQuestion(board.questions.filter(({ machine }) => machine === name));
  const all = html`<a class="to" href="#/machines">Machines</a>`;
  if (!tile) return say("unknown", `No machine is called “${name}”.`, html`It may have left lightsout.yaml. See all ${all}.`);
  const row = list.data?.machines[0];
  const holds = board.holds.filter((hold) => hold.scope === "all" || hold.name === { ...tile, machine: name }[hold.scope]);
  const reason = (tile.state === "fault" && tile.why) || why?.answer;
  return html`<p class="crumb small faint">${all} / ${joined([name, tile.model, `pool ${tile.pool}`, tile.rack && `rack ${tile.rack}`])}</p>
    ${shown ? [sayQuestion(shown), questionBox(shown)] : say(tile.state, sentence(tile, board), reason)}
    ${fourLamps(tile, list.data, story)}${problem(error ?? list.error)}
    <div class="cols machine">
      <div>
        ${mayAct.value && actions(tile, board, row, why)}
        ${tile.gpus && section("GPUs", gpus(tile), gpuText(tile.gpus))}
        ${row && guards(row, why)}
      </div>
      <div>
        ${lines("Needs you", board.attention.filter(({ machines }) => machines.includes(name)).map(attentionLine))}
        ${story && lines("Faults of its GPUs", faultLines(story.gpus))}
        ${row?.hardware && faultyParts(row.hardware)}
        ${lines("Held", holds.map(holdLine))}
        ${story && chart(story, tile)}
        ${lines("What comes next", board.next.filter(({ machine }) => machine === name).map(nextLine))}
        ${story && lines("What happened, and why", story.runs.map(runLine))}
        ${row?.hardware && hardware(row.hardware)}
        ${row?.ways.map(way)}
        ${row && facts(tile, row, why)}
      </div>
    </div>`;
}

function sentence({ id, run, says, state }: Tile, { runs }: Board): string {
  const working = runs.find((one) => one.id === run);
  if (working && (state === "work" || state === "ask")) return `${id} ${predicate(working)}`;
  if (state === "fault" || state === "unknown") return `${id}: ${says}`;
  return `${id} is ${says === "Ready" ? says : says.charAt(0).toLowerCase() + says.slice(1)}`;
}

function fourLamps(tile: Tile, list: MachineList | undefined, story: MachineDetails | undefined): View {
  const since = (series: "powered" | "ready", lamp: string) => {
    const [at, value] = story?.[series].at(-1) ?? [];
    return at && lamp !== "unknown" && lamp !== "work" && value === Number(lamp === "on") && `seen since ${when(at)}`;
  };
  const details = [
    [list?.machines[0]?.bmc === "none" ? "it has no BMC" : list?.readAt && `BMC asked within ${age(Date.parse(list.readAt))}`],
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

function actions(tile: Tile, { capacity, holds }: Board, row: MachineRow | undefined, why: Why | undefined): View {
  const { id, lamps, lost, pool, state } = tile;
  const scales = capacity.pools.some(({ name }) => name === pool);
  // The hold of a pool, a rack or a Node does not end with a release of the machine.
  const isHeldAlone = holds.some(({ name, scope }) => scope === "machine" && name === id);
  const ofRunning = [orders.cycle, scales ? orders.sleep : orders.off];
  const hasLight = !row?.noLight;
  const usual: Order[] = [
    ...(lost && state !== "work" ? [orders.recover] : []),
    ...(state === "asleep" ? [orders.wake] : state === "off" || lamps[1] === "bad" ? [orders.on] : ofRunning),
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
  const action = (order: Order) => {
    const { against, explains, label } = order;
    const judged = against && row?.objections.filter((one) => one.against.includes(against));
    // The list of machines has the objections to power orders. Another order may meet more, which its dialog shows.
    const isFree = judged && [orders.cycle, orders.off, orders.on].includes(order);
    const { is, text } = (judged && objectionIn(judged)) ?? {
      is: isFree ? "check" : "look",
      text: joined([isFree && "No guard objects.", explains], " "),
    };
    return html`<li key=${label}>${orderButton(order, [id], "btn-soft")}${mark(is)}<span class="small quiet">${text}</span></li>`;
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
      below: joined([gpu.serial && `serial ${gpu.serial}`, gpu.state === "lemon" && "set aside", ended?.why ?? why]),
      more: ended?.how ?? remedy,
    }));
}

function guards({ objections }: MachineRow, why: Why | undefined): View {
  const against = objections.filter((one) => one.against.includes("recovery"));
  const { act, verdicts = [] } = why?.runs.find((run) => run.act) ?? {};
  return [
    section("Guards, about a recovery now", against.length > 0 ? verdictList(against) : html`<p class="small quiet">None objects.</p>`),
    act && section(`Guards, before “${act.step}”`, verdictList(verdicts), `${age(Date.parse(act.at))} ago`),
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
  return section(`Since ${when(axis.from)}`, body, "blank: not known");
}

function way({ can, key, limits, name, proves }: MachineRow["ways"][number]): View {
  const told = { by: name, can: can.join(", "), proves: proves.join(", ") || "nothing", but: limits.join("; ") || undefined };
  return section(key === "bmc" ? "How it is switched" : "How it is fed", tree(told));
}

function facts({ id, system }: Tile, row: MachineRow, why: Why | undefined): View {
  const { bmc, drill, identityDetail, left, node, pinned, power, role, trust, trustInForce, trustWhy } = row;
  const known = {
    node: joined([node, role, system]),
    BMC: joined([bmc, bmc !== "none" && power]),
    identity: identityDetail,
    trust: trustWhy ? `${trustInForce}: ${trust} is set, but ${trustWhy}` : trust,
    drill: drill ? joined([`passed ${age(Date.parse(drill.at))} ago`, `boots in ${span(drill.bootMs)}`, drill.lapsed]) : "none passed",
    certificate: pinned,
    attested: why?.attested,
    leftOnIt: left.length > 0 ? left : undefined,
    refusedBoots: why?.refusedBoots.length ? why.refusedBoots : undefined,
  };
  const link = (title: string, address: string) =>
    html`<button class="btn-text" onClick=${() => openDialog(`${title}: ${id}`, h(Declared, { address }))}>${title}</button>`;
  const links = [link("Declared configuration", path`v1/machines/${id}/config`), link("Differences", path`v1/machines/${id}/config/diff`)];
  const ask = html`<button class="btn-text" onClick=${() => openDialog(`The BMC of ${id}`, h(LiveReading, { id }))}>Ask its BMC now</button>`;
  return section("About it", html`${tree(known)}<p class="bar">${bmc !== "none" && ask}${mayAct.value && links}</p>`);
}

function LiveReading({ id }: { id: string }): View {
  const { data, error } = useRead<MachineList>(path`v1/machines?name=${id}&live=true`);
  const row = data?.machines[0];
  return problem(error) ?? (row ? tree({ power: row.power, identity: row.identityDetail, witnesses: row.witnesses }) : "Asking…");
}

function Declared({ address }: { address: string }): View {
  const { data, error } = useRead<{ text?: string; differences?: string[] }>(address);
  const text = data ? (data.text ?? data.differences?.join("\n")) || "It runs what is declared." : "Reading…";
  return problem(error) ?? html`<pre tabindex="0">${text}</pre>`;
}
