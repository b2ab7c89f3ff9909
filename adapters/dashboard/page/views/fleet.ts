import { h } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import type { Board, MachineList, ReadinessState, Tile } from "../../../operator/port.ts";
import { me, path, useRead } from "../api.ts";
import { mayAct, refreshCount, tiles } from "../live.ts";
import { hold, orders, poolOrders } from "../orders.ts";
import { clearFilter, filterBox, noMatch } from "../parts/lines.ts";
import { html, lampLegend, lamps, mark, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { objectionIn } from "../parts/preview.ts";
import { dueQuestions } from "../parts/question.ts";
import { FleetMap, maxBlocks, stateNames, stateText } from "../parts/rack.ts";
import { differs, programs, tally, versionMark } from "../parts/versions.ts";
import { route, setQuery, toMachine } from "../route.ts";
import { figure, joined, readable, watts } from "../words.ts";
import { noMachines, sayState } from "./now.ts";

const states = Object.keys(stateNames) as Tile["state"][];
const pageSize = 50;

/** Every word must occur. `pool:gpu`, `rack:a1`, `trust:ask`, `talos:v1.13.9` and `kubernetes:v1.36.1` must match exactly. */
function matches({ id, model, pool, rack, says, system, trouble, trust, versions, why }: Tile, text: string): boolean {
  const places = [`pool:${pool}`, `rack:${rack}`, `trust:${trust}`, ...programs.map(([key]) => `${key}:${versions[key].running}`)];
  const runs = programs.map(([key, name]) => versions[key].running && `${name} ${versions[key].running}`);
  const all = joined([id, pool, rack, trouble, says, why, model, system, ...runs, versions.drift], " ").toLowerCase();
  return places.includes(text) || text.split(/\s+/).every((word) => places.includes(word) || all.includes(word.toLowerCase()));
}

const isIn = (tile: Tile, state: string) => state === "" || tile.state === state || (state === "lost" && tile.lost);

/** All machines, the worst first, to filter, select and act on. */
export function Fleet({ board }: { board: Board }): View {
  const { attention, machines } = board;
  const [text = "", state = "", about = ""] = ["q", "state", "about"].map((name) => route.value.query.get(name) ?? "");
  const entry = attention.find(({ id }) => id === about);
  const { found, rows, shown } = useMemo(() => {
    const named = new Set(entry?.machines);
    const found = machines.filter((tile) => (!about || named.has(tile.id)) && (!text || matches(tile, text)));
    const rows = found.filter((tile) => isIn(tile, state)).toSorted((a, b) => states.indexOf(a.state) - states.indexOf(b.state));
    return { found, rows, shown: new Set(rows) };
  }, [machines, text, state, about, entry]);
  const columns = useMemo(() => columnsOf(machines), [machines]);
  if (machines.length === 0) return noMachines;
  const answer = dueQuestions(board).length > 0 && html`<a class="btn btn-lamp" href="#/">Go to pending approvals</a>`;
  const ofGroup = found.length > 0 && groupOrders(text);
  const [needed, optional] = ofGroup || !mayAct.value ? [] : poolUpgrades(found);
  return html`<div class="fleet">
    ${sayState(board, "", answer)}
    <div class="bar">${filterBox("Filter machines", "Name, rack, pool, state, model, version")}${stateButtons(found, state)}</div>
    ${about && html`<p class="bar quiet">${entry?.what ?? "This problem is resolved."} ${clearFilter}</p>`}
    ${ofGroup}${needed}
    ${versionCounts(found)}
    ${machines.length > maxBlocks && h(FleetMap, { machines, shown })}
    ${h(Table, { rows, text, columns })}
    ${optional && html`<details class="small"><summary>Upgrade a pool to another version</summary>${optional}</details>`}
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

/** The buttons for the pools in which a machine does not run its declared Talos, and those for the other pools that declare one. */
function poolUpgrades(found: readonly Tile[]): [needed: View, optional: View] {
  const poolsWith = (test: (talos: Tile["versions"]["talos"]) => unknown) =>
    new Set(found.flatMap(({ pool, versions }) => (test(versions.talos) ? pool : [])));
  const button = (pool: string) => orderButton(poolOrders.upgrade, [pool], "btn-soft", `Upgrade the pool ${pool}`);
  const bar = (pools: ReadonlySet<string>) => pools.size > 0 && html`<p class="bar">${[...pools].slice(0, 12).map(button)}</p>`;
  const needed = poolsWith(differs);
  return [bar(needed), bar(poolsWith(({ declared }) => declared).difference(needed))];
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
  /** A narrow screen has no room for the column, and shows this below the status. */
  short?(tile: Tile): View;
}

const gpuCell = ({ missing, of, used }: NonNullable<Tile["gpus"]>) =>
  html`${missing > 0 && mark("fault")}${joined([used === undefined ? figure(of) : `${used} of ${of} in use`, missing && `${missing} missing`])}`;

const versionCell = ({ versions }: Tile, key: (typeof programs)[number][0]) =>
  html`${versionMark(versions[key])}${versions.lastKnown && versions[key].running && html`<span class="faint"> (last known)</span>`}`;

const trustCell = ({ trust, trustLowered }: Tile): string => (trustLowered ? `${trust} (needs a drill)` : trust);

const recoveryWords: Readonly<Record<ReadinessState, string>> = {
  recover: "automatic",
  ask: "asks first",
  observe: "only observed",
  blocked: "blocked",
  unknown: "unknown",
};

/** What Lightsout would do if the machine hung now. One that is off cannot hang. */
const recoveryCell = ({ readiness, state }: Tile): string | undefined =>
  readiness && state !== "asleep" && state !== "off" ? recoveryWords[readiness] : undefined;

/** A version that all machines run is named above the table, so a narrow row repeats it only if another one is declared. */
function versionColumn([key, head]: (typeof programs)[number], machines: readonly Tile[]): Column {
  const isMixed = tally(machines, ({ versions }) => versions[key].running).length > 1;
  return {
    head,
    has: ({ versions }) => versions[key].running ?? versions[key].declared,
    cell: (tile) => versionCell(tile, key),
    short: (tile) => tile.versions[key].running && (isMixed || differs(tile.versions[key])) && versionCell(tile, key),
  };
}

const columnsOf = (machines: readonly Tile[]): Column[] => allColumns(machines).filter(({ has }) => machines.some(has));

const allColumns = (machines: readonly Tile[]): Column[] => [
  { head: "Trust", has: () => true, cell: trustCell, short: trustCell },
  { head: "Recovery", has: ({ readiness }) => readiness, cell: (tile) => recoveryCell(tile) ?? "–", short: recoveryCell },
  { head: "GPUs", has: ({ gpus }) => gpus, cell: ({ gpus }) => gpus && gpuCell(gpus) },
  { head: "Pool", has: () => true, cell: ({ pool }) => placeLink("pool", pool) },
  { head: "Rack", has: ({ rack }) => rack, cell: ({ rack }) => placeLink("rack", rack) },
  { head: "System", has: ({ system }) => system, cell: ({ system }) => system },
  ...programs.map((program) => versionColumn(program, machines)),
  { head: "Power", has: (tile) => tile.watts !== undefined, cell: (tile) => watts(tile.watts) || "–" },
];

function shortLine(tile: Tile, { head, short }: Column): View {
  const value = short?.(tile);
  return value && html`<p class="small faint">${head}: ${value}</p>`;
}

const row = (tile: Tile, columns: readonly Column[], isPicked: boolean, toggle: (event: MouseEvent) => void) =>
  html`<tr key=${tile.id} class=${isPicked ? "on" : ""}>
    <td>${checkbox(`Select ${tile.id}`, isPicked, toggle)}</td>
    <td><a class="row" data-row href=${toMachine(tile.id)}>${mark(tile.state)}<b>${tile.id}</b></a></td>
    <td><p class="summary" title=${tile.why && readable(tile.why)}>${joined([stateText(tile), tile.why], ": ")}</p><div class="short">${columns.map((column) => shortLine(tile, column))}</div></td>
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
