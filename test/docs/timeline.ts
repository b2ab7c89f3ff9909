/** Something that happened, in milliseconds after the failure. */
export interface Milestone {
  readonly atMs: number;
  readonly label: string;
}

/** One run of the failure. */
export interface Lane {
  readonly name: string;
  readonly milestones: readonly Milestone[];
  /** When the pod ran on another machine; `null` if it did not. */
  readonly podRanMs: number | null;
}

export interface Timeline {
  /** The title and the note each get one line of about 38 characters. */
  readonly title: string;
  readonly note: string;
  readonly lengthMs: number;
  readonly lanes: readonly Lane[];
}

// A phone shows about 340 pixels of a README, and shrinks a wider picture together with its text.
const width = 380;
const left = 16;
const right = width - left;
const rowHeight = 21;
const barHeight = 26;
/** From the top of a lane to the bottom of its bar. */
const headHeight = 36 + barHeight;

// The picture has its own background, because a page's theme may differ from the colour scheme that the browser reports.
const style = `text { font: 15px system-ui, "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
.card { fill: #fff; stroke: #d1d9e0 } .quiet { fill: #59636e; font-size: 14px }
.strong { font-weight: 600 } .title { font-size: 16px } .down { fill: #cf222e } .up { fill: #1a7f37 }
@media (prefers-color-scheme: dark) { text { fill: #f0f6fc } .card { fill: #0d1117; stroke: #3d444d } .quiet { fill: #9198a1 } }
.bar { fill: #fff } .end { text-anchor: end }`;

const escaped = (words: string): string => words.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
const text = (x: number, y: number, kind: string, words: string): string =>
  `<text x="${x}" y="${y}" class="${kind}">${escaped(words)}</text>`;

function minutesAndSeconds(ms: number): string {
  const seconds = Math.round(ms / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

/** The bar shows the pod's state to scale. The milestones are a list below it, so that long labels fit at any time. */
function drawLane({ milestones, name, podRanMs }: Lane, top: number, lengthMs: number): string[] {
  const barBottom = top + headHeight;
  const bar = (from: number, to: number, kind: string, words: string): string[] => [
    `<rect x="${from}" y="${barBottom - barHeight}" width="${to - from}" height="${barHeight}" class="${kind}"/>`,
    text(from + 6, barBottom - 8, "bar", words),
  ];
  const ranAt = Math.round(left + ((right - left) * (podRanMs ?? lengthMs)) / lengthMs);
  const bars =
    podRanMs === null
      ? bar(left, right, "down", "pod down until someone acts")
      : [...bar(left, ranAt, "down", "down"), ...bar(ranAt, right, "up", "pod running")];
  const labels = milestones
    .toSorted((a, b) => a.atMs - b.atMs)
    .map(({ atMs, label }, row) => text(left, barBottom + (row + 1) * rowHeight, "label", `${minutesAndSeconds(atMs)} ${label}`));
  const scale = text(right, top + 29, "quiet end", `first ${lengthMs / 60_000} minutes`);
  return [text(left, top + 29, "strong", name), scale, ...bars, ...labels];
}

/** Draws the lanes on one time scale, as an SVG file. */
export function drawTimeline({ lanes, lengthMs, note, title }: Timeline): string {
  const shapes = [text(left, 28, "title strong", title), text(left, 48, "quiet", note)];
  let top = 48;
  for (const lane of lanes) {
    shapes.push(...drawLane(lane, top, lengthMs));
    top += headHeight + lane.milestones.length * rowHeight + 4;
  }
  const height = top + 12;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">`,
    `<title>${escaped(title)}</title>`,
    `<style>${style}</style>`,
    `<rect x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="6" class="card"/>`,
    ...shapes,
    "</svg>\n",
  ].join("\n");
}
