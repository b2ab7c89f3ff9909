import { useMemo } from "preact/hooks";
import type { Tile } from "../../../operator/port.ts";
import { toMachine } from "../route.ts";
import { age, joined, watts } from "../words.ts";
import { gpus, gpuText, html, lamps, mark, paths, type View } from "./marks.ts";

/** A larger fleet is shown as a map. */
export const maxBlocks = 24;

/** The states, the worst first. */
export const stateNames: Readonly<Record<Tile["state"], string>> = {
  ask: "Waiting for you",
  lost: "Lost",
  fault: "Fault",
  work: "In progress",
  held: "Held",
  unknown: "Unknown",
  off: "Off",
  asleep: "Asleep",
  ready: "Ready",
};

/** A machine's state, with the age of a loss. */
export const stateText = ({ says, since, state, trouble }: Tile): string =>
  joined([trouble, says, state === "lost" && since && age(since)]);

const placeOf = ({ pool, rack }: Tile) => (rack === undefined ? `pool:${pool}` : `rack:${rack}`);

const block = (tile: Tile) =>
  html`<a key=${tile.id} class="unit is-${tile.state}" href=${toMachine(tile.id)} title=${tile.why ?? tile.model}>
    <b>${tile.id}</b>${lamps(tile.lamps)}${gpus(tile)}
    ${tile.gpus && html`<span class="quiet" aria-hidden="true">${gpuText(tile.gpus)}</span>`}
    <span class="says">${tile.state !== "ready" && mark(tile.state)}${stateText(tile)}</span><span class="w">${watts(tile.watts)}</span>
  </a>`;

/** A block for each machine, and a row for each rack or pool. */
export const rack = (machines: readonly Tile[]): View =>
  [...Map.groupBy(machines, placeOf).values()].map((tiles) => html`<div class="rack-row">${tiles.map(block)}</div>`);

const pitch = 12;
const maxInBlock = 60;
/** These states are drawn as one path for many machines. The others get a mark each. */
const plain: Readonly<Record<string, string>> = {
  ready: "h10v10h-10z",
  idle: "m0 6h10v4h-10z",
  asleep: "m.5 .5h9v9h-9z",
  unknown: "m2 4h6v2h-6z",
  hidden: "m4 4h2v2h-2z",
};

/** A cell for each machine, by rack or pool. The cells stay in place: those outside `shown` become dots. */
export function FleetMap({ machines, shown }: { machines: readonly Tile[]; shown?: ReadonlySet<Tile> }): View {
  return useMemo(() => {
    const places = [...Map.groupBy(machines, placeOf)].map(([place, tiles]) => {
      const blocks = Map.groupBy(tiles, (_, at) => Math.floor(at / maxInBlock));
      return html`<div key=${place}>
        <a class="small faint" href="#/machines?${new URLSearchParams({ q: place })}">${place.replace(/^\w+:/, "")}</a>
        <div>${[...blocks.values()].map((part) => cells(part, tiles.length > 48 ? 5 : 4, shown))}</div>
      </div>`;
    });
    return html`<div class="map">${places}</div>`;
  }, [machines, shown]);
}

function cells(tiles: readonly Tile[], rows: number, shown: ReadonlySet<Tile> | undefined): View {
  const kindOf = (tile: Tile) =>
    shown?.has(tile) === false ? "hidden" : tile.state === "ready" && tile.lamps[3] === "off" ? "idle" : tile.state;
  const placed = tiles.map((tile, at) => ({ tile, place: `${Math.floor(at / rows) * pitch} ${(at % rows) * pitch}` }));
  const drawn = [...Map.groupBy(placed, ({ tile }) => kindOf(tile))].map(([kind, all]) => {
    if (plain[kind]) return html`<path class="c-${kind}" d=${all.map(({ place }) => `M${place}${plain[kind]}`).join("")} />`;
    return all.map(
      ({ place, tile }) => html`<g class="m-${kind}" transform="translate(${place}) translate(-1 -1) scale(.75)">${paths(tile.state)}</g>`,
    );
  });
  const tileAt = ({ offsetX, offsetY }: MouseEvent) => tiles[Math.floor(offsetX / pitch) * rows + Math.floor(offsetY / pitch)];
  const name = (event: MouseEvent & { currentTarget: HTMLElement }) => {
    event.currentTarget.title = joined([tileAt(event)?.id, tileAt(event)?.says], ": ");
  };
  const open = (event: MouseEvent) => location.assign(toMachine(tileAt(event)?.id ?? ""));
  const states = [...Map.groupBy(tiles, ({ state }) => state)].map(([state, all]) => `${all.length} ${stateNames[state]}`);
  return html`<span onMouseMove=${name} onClick=${open}>
    <svg width=${Math.ceil(tiles.length / rows) * pitch} height=${rows * pitch} role="img" aria-label=${joined(states)}>${drawn}</svg>
  </span>`;
}
