import { h } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import type { Board, MachineList, Tile } from "../../../operator/port.ts";
import { me, path, useRead } from "../api.ts";
import { mayAct, refreshCount, tiles } from "../live.ts";
import { hold, orders, poolOrders } from "../orders.ts";
import { clearFilter, filterBox, noMatch } from "../parts/lines.ts";
import { html, lampLegend, lamps, mark, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { objectionIn } from "../parts/preview.ts";
import { FleetMap, maxBlocks, stateNames, stateText } from "../parts/rack.ts";
import { programs, tally, versionMark } from "../parts/versions.ts";
import { route, setQuery, toMachine } from "../route.ts";
import { figure, joined, readable, watts } from "../words.ts";
import { noMachines, sayState } from "./now.ts";

const states = Object.keys(stateNames) as Tile["state"][];
const pageSize = 50;

/** Every word must occur. `pool:gpu`, `rack:a1`, `talos:v1.13.9` and `kubernetes:v1.36.1` must match exactly. */
function matches({ id, model, pool, rack, says, system, trouble, versions, why }: Tile, text: string): boolean {
  const places = [`pool:${pool}`, `rack:${rack}`, ...programs.map(([key]) => `${key}:${versions[key].running}`)];
  const runs = programs.map(([key, name]) => versions[key].running && `${name} ${versions[key].running}`);
  const all = joined([id, pool, rack, trouble, says, why, model, system, ...runs, versions.drift], " ").toLowerCase();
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
  const columns = useMemo(() => allColumns.filter(({ has }) => machines.some(has)), [machines]);
  if (machines.length === 0) return noMachines;
  const answer = questions.length > 0 && html`<a class="btn btn-lamp" href="#/">Go to pending approvals</a>`;
  return html`<div class="fleet">
    ${sayState(board, "", answer)}
    <div class="bar">${filterBox("Filter machines", "Name, rack, pool, state, model, version")}${stateButtons(found, state)}</div>
    ${about && html`<p class="bar quiet">${entry?.what ?? "This problem is resolved."} ${clearFilter}</p>`}
    ${found.length > 0 && (groupOrders(text) ?? poolUpgrades(found))}
    ${versionCounts(found)}
    ${machines.length > maxBlocks && h(FleetMap, { machines, shown })}
    ${h(Table, { rows, text, columns })}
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

/** How many machines run each version. */
function versionCounts(found: readonly Tile[]): View {
  const counts = programs.map(([key, name]) => {
    const link = ([version, many]: readonly [string, number]) =>
      html`<a class="to" href=${path`#/machines?q=${key}:${version}`}>${version} on ${figure(many)}</a>`;
    const links = tally(found, ({ versions }) => versions[key].running).map(link);
    return links.length > 0 && html`<span class="bar">${name} ${links}</span>`;
  });
  return counts.some(Boolean) && html`<p class="bar versions small quiet">${counts}</p>`;
}

function groupOrders(text: string): View {
  const [, scope, name] = /^(pool|rack):(\S+)$/.exec(text) ?? [];
  if (!scope || !name || !mayAct.value) return undefined;
  const ofPool = [poolOrders.upgrade, poolOrders.configure, ...(me.value?.role === "admin" ? [poolOrders.trust] : [])];
  const buttons = [hold(scope), ...(scope === "pool" ? ofPool : [])].map((order) => orderButton(order, [name], "btn-soft"));
  return html`<p class="bar">The whole ${scope} ${name}: ${buttons}</p>`;
}

/** A button for each pool that has machines with a declared Talos. */
function poolUpgrades(found: readonly Tile[]): View {
  const pools = [...new Set(found.flatMap(({ pool, versions }) => (versions.talos.declared ? pool : [])))].slice(0, 12);
  const buttons = pools.map((pool) => orderButton(poolOrders.upgrade, [pool], "btn-soft", `Upgrade the pool ${pool}`));
  return mayAct.value && pools.length > 0 && html`<p class="bar">${buttons}</p>`;
}

function Table({ columns, rows, text }: { rows: readonly Tile[]; text: string; columns: readonly Column[] }): View {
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
      ${["Machine", "Status", "Health", ...columns.map(({ head }) => head)].map((head) => html`<th>${head}</th>`)}
    </tr></thead>
    <tbody>${rows.slice(0, limit).map((tile) => row(tile, columns, picked.has(tile.id), (event) => toggle(tile.id, event)))}</tbody>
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

interface Column {
  readonly head: string;
  /** A column is left out if no machine has a value for it. */
  has(tile: Tile): unknown;
  cell(tile: Tile): View;
}

const gpuCell = ({ missing, of, used }: NonNullable<Tile["gpus"]>) =>
  html`${missing > 0 && mark("fault")}${joined([used === undefined ? figure(of) : `${used} of ${of} in use`, missing && `${missing} missing`])}`;

const versionCell = ({ versions }: Tile, key: (typeof programs)[number][0]) =>
  html`${versionMark(versions[key])}${versions.lastKnown && versions[key].running && html`<span class="faint"> (last known)</span>`}`;

const allColumns: readonly Column[] = [
  { head: "GPUs", has: ({ gpus }) => gpus, cell: ({ gpus }) => gpus && gpuCell(gpus) },
  { head: "Pool", has: () => true, cell: ({ pool }) => placeLink("pool", pool) },
  { head: "Rack", has: ({ rack }) => rack, cell: ({ rack }) => placeLink("rack", rack) },
  { head: "System", has: ({ system }) => system, cell: ({ system }) => system },
  ...programs.map(
    ([key, head]): Column => ({
      head,
      has: ({ versions }) => versions[key].running ?? versions[key].declared,
      cell: (tile) => versionCell(tile, key),
    }),
  ),
  { head: "Power", has: (tile) => tile.watts !== undefined, cell: (tile) => watts(tile.watts) || "–" },
];

/** A narrow screen has no columns for the versions, so they stand below the status. */
const shortVersions = (tile: Tile) =>
  programs.map(([key, name]) => tile.versions[key].running && html`<p class="small faint">${name} ${versionCell(tile, key)}</p>`);

const row = (tile: Tile, columns: readonly Column[], isPicked: boolean, toggle: (event: MouseEvent) => void) =>
  html`<tr key=${tile.id} class=${isPicked ? "on" : ""}>
    <td>${checkbox(`Select ${tile.id}`, isPicked, toggle)}</td>
    <td><a class="row" data-row href=${toMachine(tile.id)}>${mark(tile.state)}<b>${tile.id}</b></a></td>
    <td><p class="summary" title=${tile.why && readable(tile.why)}>${joined([stateText(tile), tile.why], ": ")}</p><div class="short">${shortVersions(tile)}</div></td>
    <td>${lamps(tile.lamps)}</td>
    ${columns.map(({ cell }) => html`<td>${cell(tile)}</td>`)}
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
    ${hidden > 0 && html`<span class="small quiet">${figure(hidden)} hidden by the filter</span>`}
    ${[areDown ? recover : cycle, orders.hold, release, ...(all ? rare : [])].map((order) => orderButton(order, selected, "btn-soft"))}
    <button class="btn-soft" aria-expanded=${all} onClick=${() => setAll(!all)}>${all ? "Fewer" : "More"}</button>
    <span class="small quiet">${free && `Guards allow powering off ${free.length} of ${selected.length} now.`}</span>
    <button class="btn-text" data-clear onClick=${clear}>Clear</button>
  </div>`;
}
