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
  readonly title: string;
  readonly note: string;
  readonly lengthMs: number;
  readonly lanes: readonly Lane[];
}

const width = 830;
const left = 172;
const right = 796;
const rowHeight = 19;
const barHeight = 26;

// The picture has its own background, because a page's theme may differ from the colour scheme that the browser reports.
const style = `text { font: 14px system-ui, "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
.card { fill: #fff; stroke: #d1d9e0 } line { stroke: #818b98 } .quiet { fill: #59636e; font-size: 13px }
.strong { font-weight: 600 } .title { font-size: 17px } .down { fill: #cf222e } .up { fill: #1a7f37 }
@media (prefers-color-scheme: dark) { text { fill: #f0f6fc } .card { fill: #0d1117; stroke: #3d444d } .quiet { fill: #9198a1 } }
.bar { fill: #fff }`;

const escaped = (words: string): string => words.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
const text = (x: number, y: number, kind: string, words: string): string =>
  `<text x="${x}" y="${y}" class="${kind}">${escaped(words)}</text>`;
const tick = (x: number, from: number, to: number): string => `<line x1="${x}" y1="${from}" x2="${x}" y2="${to}"/>`;

function minutesAndSeconds(ms: number): string {
  const seconds = Math.round(ms / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

/** Each milestone has its own row above the bar, so that labels cannot overlap however close their times are. */
function drawLane({ milestones, name, podRanMs }: Lane, top: number, xOf: (ms: number) => number): string[] {
  const barTop = top + milestones.length * rowHeight + 4;
  const bar = (from: number, to: number, kind: string, words: string): string[] => [
    `<rect x="${from}" y="${barTop}" width="${to - from}" height="${barHeight}" class="${kind}"/>`,
    text(from + 8, barTop + 18, "bar strong", words),
  ];
  const labels = milestones
    .toSorted((a, b) => a.atMs - b.atMs)
    .flatMap(({ atMs, label }, row) => [
      tick(xOf(atMs), top + row * rowHeight + 2, barTop),
      text(xOf(atMs) + 6, top + row * rowHeight + 14, "label", `${minutesAndSeconds(atMs)} ${label}`),
    ]);
  const bars =
    podRanMs === null
      ? bar(left, right, "down", "pod down until someone acts")
      : [...bar(left, xOf(podRanMs), "down", "pod down"), ...bar(xOf(podRanMs), right, "up", "pod running")];
  return [text(20, barTop + 18, "strong", name), ...labels, ...bars];
}

/** Draws the lanes on one time axis, as an SVG file. */
export function drawTimeline({ lanes, lengthMs, note, title }: Timeline): string {
  const xOf = (ms: number): number => Math.round(left + ((right - left) * ms) / lengthMs);
  const shapes = [text(20, 30, "title strong", title), text(20, 50, "quiet", note)];
  let top = 48;
  for (const lane of lanes) {
    shapes.push(...drawLane(lane, top + 18, xOf));
    top += 18 + lane.milestones.length * rowHeight + 4 + barHeight;
  }
  for (let ms = 0; ms <= lengthMs; ms += 60_000)
    shapes.push(tick(xOf(ms), top, top + 6), text(xOf(ms) - 13, top + 21, "quiet", minutesAndSeconds(ms)));
  shapes.push(text(20, top + 21, "quiet", "minutes"));
  const height = top + 36;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">`,
    `<title>${escaped(title)}</title>`,
    `<style>${style}</style>`,
    `<rect x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="6" class="card"/>`,
    ...shapes,
    "</svg>\n",
  ].join("\n");
}
