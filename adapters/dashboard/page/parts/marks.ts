import htm from "htm";
import { type ComponentChildren, h } from "preact";
import type { Lamp, Tile } from "../../../operator/port.ts";
import { count, joined, readable } from "../words.ts";

/** Commands and files stay as they are, to be copied. No text may reverse the words that follow it, such as a machine's name. */
function shown(tag: string, child: View): View {
  // Markup with several roots is a list, and its texts have passed no element yet.
  if (Array.isArray(child)) return child.map((one: View) => shown(tag, one));
  if (typeof child !== "string") return child;
  return (tag === "code" || tag === "pre" ? child : readable(child)).replace(/[\u202a-\u202e\u2066-\u2069]/g, "\ufffd");
}

/** Markup. Components are created with `h` instead, because only then are their properties checked. */
export const html = htm.bind((tag: string, properties, ...children: View[]) =>
  h(tag, properties, ...children.map((child) => shown(tag, child))),
);
export type View = ComponentChildren;

const circle = (radius: number, x = 8, y = 8) => `M${x - radius} ${y}a${radius} ${radius} 0 1 0 0-.01z`;
const clockFace = { line: `${circle(6.2)}M8 4.7V8l2.2 1.5` };

/** Paths on 16 by 16 units: `fill` is filled, `cut` is cut out of it, and `line` is drawn. */
const shapes = {
  ask: { fill: circle(8), cut: "M5.9 6.2a2.15 2.15 0 1 1 3.4 1.75C8.5 8.5 8 8.9 8 9.7M8 12.1v.01" },
  lost: { fill: "M4 1h8q3 0 3 3v8q0 3-3 3H4q-3 0-3-3V4q0-3 3-3", cut: "m5.2 5.2 5.6 5.6m0-5.6-5.6 5.6" },
  fault: { fill: "M6.7 1.8a1.5 1.5 0 0 1 2.6 0l6 10.4a1.5 1.5 0 0 1-1.3 2.3H2a1.5 1.5 0 0 1-1.3-2.3z", cut: "M8 5.8v3.2m0 2.7v.01" },
  held: { fill: "M4 7h8q1 0 1 1v5.5q0 1-1 1H4q-1 0-1-1V8q0-1 1-1", line: "M4.8 7.5V5a3.2 3.2 0 0 1 6.4 0v2.5" },
  asleep: { fill: "M6.3 1.7a6.5 6.5 0 1 0 8 8A5.8 5.8 0 0 1 6.3 1.7z" },
  wake: { fill: circle(3.4), line: "M8 1v1.4m0 11.2V15M1 8h1.4m11.2 0H15M3 3l1 1m8 8 1 1m0-10-1 1m-8 8-1 1" },
  off: { line: "M5 3.8a5.6 5.6 0 1 0 6 0M8 1.6V8" },
  ready: { fill: "M5 3h6q2 0 2 2v6q0 2-2 2H5q-2 0-2-2V5q0-2 2-2" },
  unknown: { line: "M4 8h8" },
  check: { line: "m3 8.5 3.3 3.3L13 4.8" },
  wait: clockFace,
  work: clockFace,
  act: { fill: "M4.5 2.9c0-.8.9-1.3 1.6-.8l7 5.1c.5.4.5 1.2 0 1.6l-7 5.1c-.7.5-1.6 0-1.6-.8z" },
  differs: { line: "M3 6h10M3 10h10M10.5 2.5l-5 11" },
  look: { line: circle(3.6) },
  refuse: { line: `${circle(6.2)}M3.8 3.8l8.4 8.4` },
  freeze: { line: "M5.2 1.5h5.6l3.7 3.7v5.6l-3.7 3.7H5.2l-3.7-3.7V5.2zM6.3 5.7v4.6m3.4-4.6v4.6" },
  now: { fill: "M1 3h2.2v10H1zm4 0h2.2v10H5zm4 0h2.2v10H9zm4 8h2.2v2H13z" },
  machines: { line: "M2 2.8h12v4H2zm0 6.4h12v4H2zM4.5 4.8h.01m-.01 6.4h.01" },
  find: { line: `${circle(4.5, 7, 7)}M10.5 10.5 14 14` },
  report: { line: "M3 13.5v-5m5 5v-11m5 11V6" },
  function: { line: "M5 4.5 1.5 8 5 11.5m6-7L14.5 8 11 11.5M9 3l-2 10" },
  runs: { line: "M2 4h5m-1 4h6m-2 4h4" },
};

export type Mark = keyof typeof shapes;

/** The paths of a mark, for use in another drawing. */
export const paths = (name: Mark): View => Object.entries(shapes[name]).map(([kind, d]) => html`<path class=${kind} d=${d} />`);

/** A mark in its colour. Give a label unless words beside it say the same. */
export const mark = (name: Mark, label?: string): View =>
  html`<svg class="i m-${name}" viewBox="0 0 16 16" role="img" aria-label=${label} aria-hidden=${!label}>${paths(name)}</svg>`;

/** What the four lamps stand for. */
export const lampNames = ["BMC works", "Powered", "Ready", "In use"] as const;
/** What each state of a lamp says. */
export const lampWords = { on: "yes", off: "no", bad: "no (unexpected)", unknown: "unknown", work: "in progress" } as const;
const bars = { on: "0v11", off: "9v2", bad: "0v7m0 1.5V11", unknown: "4.5v2", work: "0v3m0 1v3m0 1v3" };

/** A machine's lamps. Each state has a shape of its own. */
export function lamps(states: readonly Lamp[], spoken = true): View {
  const label = states.map((state, at) => `${lampNames[at]}: ${lampWords[state]}`).join("; ");
  return html`<svg class="lamps" viewBox="0 0 ${states.length * 6 - 3} 11" role="img" aria-label=${label} aria-hidden=${!spoken}>
    ${states.map((state, at) => html`<path class="l-${state}" d="M${at * 6 + 1.5} ${bars[state]}" />`)}
  </svg>`;
}

/** Explains the order of the lamps. */
export const lampLegend = html`<span class="row legend">${lamps(["on", "on", "on", "on"], false)}BMC, powered, Ready, in use</span>`;

/** Such as `1 of 2 GPUs in use`. */
export const gpuText = ({ missing, of, used }: NonNullable<Tile["gpus"]>): string =>
  joined([used === undefined ? count(of, "GPU") : `${used} of ${count(of, "GPU")} in use`, missing && `${missing} missing`]);

/** A box for each GPU of a machine. */
export const gpus = ({ gpus: found, lamps: [, powered] }: Tile): View => found && gpuBoxes(found, powered === "off");

/** A box for each GPU, filled if the GPU is in use. */
export function gpuBoxes(found: NonNullable<Tile["gpus"]>, isOff: boolean): View {
  const { missing, of, used } = found;
  const stateOf = (at: number) => {
    if (at >= of - missing) return "fault";
    if (used === undefined) return isOff ? "off" : "unknown";
    return at < used ? "used" : "free";
  };
  // A GPU that is shared in time counts as many.
  const many = Math.min(of, 16);
  const states = Array.from({ length: many }, (_, at) => stateOf((at * of) / many));
  return html`<span class="gpus" role="img" aria-label=${gpuText(found)}>
    ${states.map((state) => html`<span class="gpu gpu-${state}">${state === "fault" && mark("fault")}</span>`)}
  </span>`;
}

/** The sentence on top of a view. `elementtiming` lets a browser report when it was painted. */
export const say = (is: Mark, sentence: string, more?: View, buttons?: View): View =>
  html`<div class="say says-${is} ${sentence.length > 80 ? "long" : ""}">
    ${mark(is)}
    <div><h1 aria-live="polite" elementtiming="sentence">${sentence}</h1><p class="quiet">${more}</p></div>
    ${buttons && html`<div class="btns">${buttons}</div>`}
  </div>`;

/** A part of a view with its heading. */
export const section = (title: string, body: View, aside?: View): View =>
  html`<section key=${title}><div class="spread"><h2>${title}</h2><span class="small faint">${aside}</span></div>${body}</section>`;

/** An error that is read out at once; nothing without a text. */
export const problem = (text: string | undefined): View => text && html`<p class="problem" role="alert">${mark("fault")}${text}</p>`;
