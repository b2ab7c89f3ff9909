import { h } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import type { Board, MachineList, Tile } from "../../../operator/port.ts";
import { me, path, useRead } from "../api.ts";
import { mayAct, refreshCount, tiles } from "../live.ts";
import { hold, orders, poolOrders } from "../orders.ts";
import { clearFilter, filterBox, noMatch } from "../parts/lines.ts";
import { gpus, html, lampLegend, lamps, mark, say, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { objectionIn } from "../parts/preview.ts";
import { FleetMap, maxBlocks, stateNames, stateText } from "../parts/rack.ts";
import { route, setQuery, toMachine } from "../route.ts";
import { figure, joined, watts } from "../words.ts";
import { fleetSummary, headline, noMachines } from "./now.ts";

const states = Object.keys(stateNames) as Tile["state"][];
const pageSize = 50;

/** Every word must occur. `pool:gpu` and `rack:a1` must match exactly. */
function matches({ id, model, pool, rack, says, system, trouble, why }: Tile, text: string): boolean {
  const places = [`pool:${pool}`, `rack:${rack}`];
  const all = joined([id, pool, rack, trouble, says, why, model, system], " ").toLowerCase();
  return places.includes(text) || text.split(/\s+/).every((word) => places.includes(word) || all.includes(word.toLowerCase()));
}

const isIn = (tile: Tile, state: string) => state === "" || tile.state === state || (state === "lost" && tile.lost);

/** All machines, the worst first, to filter, select and act on. */
export function Fleet({ board }: { board: Board }): View {
  const { attention, machines, questions } = board;
  const [text = "", state = "", about = ""] = ["q", "state", "about"].map((name) => route.value.query.get(name) ?? "");
  const entry = attention.find(({ id }) => id === about);
  const { found, rows, shown } = useMemo(() => {
    const named = new Set(entry?.machines);
    const found = machines.filter((tile) => (!about || named.has(tile.id)) && (!text || matches(tile, text)));
    const rows = found.filter((tile) => isIn(tile, state)).toSorted((a, b) => states.indexOf(a.state) - states.indexOf(b.state));
    return { found, rows, shown: new Set(rows) };
  }, [machines, text, state, about, entry]);
  if (machines.length === 0) return noMachines;
  const answer = questions.length > 0 && html`<a class="btn btn-lamp" href="#/">Go to the questions</a>`;
  return html`<div class="fleet">
    ${say(...headline(board), fleetSummary(board), answer)}
    <div class="bar">${filterBox("Filter machines", "Name, rack, pool, state, model, version")}${stateButtons(found, state)}</div>
    ${about && html`<p class="bar quiet">${entry?.what ?? "That is over."} ${clearFilter}</p>`}
    ${found.length > 0 && groupOrders(text)}
    ${machines.length > maxBlocks && h(FleetMap, { machines, shown })}
    ${h(Table, { rows, text })}
  </div>`;
}

function stateButtons(found: readonly Tile[], chosen: string): View {
  const button = (state: Tile["state"] | "") => {
    const { length } = found.filter((tile) => isIn(tile, state));
    if (length === 0 && state !== chosen && state !== "") return undefined;
    return html`<button key=${state} aria-pressed=${state === chosen} onClick=${() => setQuery({ state })}>
      ${state && mark(state)}${state ? stateNames[state] : "All"} <b>${figure(length)}</b>
    </button>`;
  };
  return html`<div class="states">${button("")}${states.map(button)}</div>`;
}

function groupOrders(text: string): View {
  const [, scope, name] = /^(pool|rack):(\S+)$/.exec(text) ?? [];
  if (!scope || !name || !mayAct.value) return undefined;
  const ofPool = [poolOrders.upgrade, ...(me.value?.role === "admin" ? [poolOrders.trust] : [])];
  const buttons = [hold(scope), ...(scope === "pool" ? ofPool : [])].map((order) => orderButton(order, [name], "btn-soft"));
  return html`<p class="bar">The whole ${scope} ${name}: ${buttons}</p>`;
}

function Table({ rows, text }: { rows: readonly Tile[]; text: string }): View {
  const [limit, setLimit] = useState(pageSize);
  const [picked, setPicked] = useState<ReadonlySet<string>>(new Set());
  const last = useRef("");
  const names = rows.map(({ id }) => id);
  const set = (some: readonly string[], on: boolean) => setPicked(on ? picked.union(new Set(some)) : picked.difference(new Set(some)));
  const toggle = (name: string, { shiftKey }: MouseEvent) => {
    const ends = [name, shiftKey && names.includes(last.current) ? last.current : name].map((one) => names.indexOf(one));
    set(names.slice(Math.min(...ends), Math.max(...ends) + 1), !picked.has(name));
    last.current = name;
  };
  const isAll = names.every((name) => picked.has(name));
  // An order must not reach a machine that the filter hides, such as one that is no longer lost.
  const listed = new Set(names);
  const selected = [...picked].filter((name) => listed.has(name));
  const selection = { selected, hidden: picked.size - selected.length, clear: () => setPicked(new Set()) };
  const table = html`<table>
    <thead><tr>
      <td>${checkbox(`Select all ${figure(rows.length)}`, isAll, () => set(names, !isAll))}</td>
      ${["Machine", "Status", "Lamps", "GPUs", "Pool", "Rack", "System", "Power"].map((head) => html`<th>${head}</th>`)}
    </tr></thead>
    <tbody>${rows.slice(0, limit).map((tile) => row(tile, picked.has(tile.id), (event) => toggle(tile.id, event)))}</tbody>
  </table>
  <p class="bar small faint">
    ${rows.length > limit && html`<button onClick=${() => setLimit(limit * 2)}>Show more</button>${limit} of ${figure(rows.length)}`}
    ${lampLegend}
  </p>`;
  return [rows.length === 0 ? noMatch(text) : table, selected.length > 0 && h(Selection, selection)];
}

const checkbox = (label: string, checked: boolean, onClick: (event: MouseEvent) => void) =>
  mayAct.value && html`<label><input type="checkbox" data-select aria-label=${label} checked=${checked} onClick=${onClick} /></label>`;

const placeLink = (scope: string, name: string | undefined) =>
  name && html`<a tabindex="-1" href=${path`#/machines?q=${scope}:${name}`}>${name}</a>`;

const row = (tile: Tile, isPicked: boolean, toggle: (event: MouseEvent) => void) =>
  html`<tr key=${tile.id} class=${isPicked ? "on" : ""}>
    <td>${checkbox(`Select ${tile.id}`, isPicked, toggle)}</td>
    <td><a class="row" data-row href=${toMachine(tile.id)}>${mark(tile.state)}<b>${tile.id}</b></a></td>
    <td class="summary" title=${tile.why}>${joined([stateText(tile), tile.why], ": ")}</td>
    <td>${lamps(tile.lamps)}</td><td>${gpus(tile)}</td>
    <td>${placeLink("pool", tile.pool)}</td><td>${placeLink("rack", tile.rack)}</td>
    <td>${tile.system}</td><td>${watts(tile.watts) || "–"}</td>
  </tr>`;

function Selection({ clear, hidden, selected }: { selected: readonly string[]; hidden: number; clear: () => void }): View {
  const [all, setAll] = useState(false);
  // More names do not fit into an address. The dialog asks the guards about every machine.
  const { data } = useRead<MachineList>(
    selected.length <= 100 ? path`v1/machines?name=${selected.join(",")}` : undefined,
    `${refreshCount.value}`,
  );
  const free = data?.machines.filter(({ objections }) => !objectionIn(objections.filter(({ against }) => against.includes("off"))));
  const { cycle, drill, identify, install, off, on, rebuild, recover, release, retire, sleep, trust, upgrade, wake } = orders;
  const areDown = selected.every((name) => tiles.value.get(name)?.lamps[2] === "bad");
  const rare = [
    areDown ? cycle : recover,
    on,
    off,
    wake,
    sleep,
    ...(data?.machines.every(({ noLight }) => noLight) ? [] : [identify]),
    upgrade,
    drill,
    rebuild,
    install,
    retire,
    ...(me.value?.role === "admin" ? [trust] : []),
  ];
  return html`<div class="bulk" role="region" aria-label="Selected machines">
    <b>${figure(selected.length)} selected</b>
    ${hidden > 0 && html`<span class="small quiet">${figure(hidden)} left out by the filter</span>`}
    ${[areDown ? recover : cycle, orders.hold, release, ...(all ? rare : [])].map((order) => orderButton(order, selected, "btn-soft"))}
    <button class="btn-soft" aria-expanded=${all} onClick=${() => setAll(!all)}>${all ? "Fewer" : "More"}</button>
    <span class="small quiet">${free && `The guards would let ${free.length} of ${selected.length} go off now.`}</span>
    <button class="btn-text" data-clear onClick=${clear}>Clear</button>
  </div>`;
}
