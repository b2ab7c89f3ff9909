import { h } from "preact";
import type { MachineDetails, MachineRow, Tile, Why } from "../../../operator/port.ts";
import { me, path, useRead } from "../api.ts";
import { mayAct } from "../live.ts";
import { toRun } from "../route.ts";
import { age, joined, span } from "../words.ts";
import { EventLog, LiveReading } from "./bmc.ts";
import { openDialog } from "./dialog.ts";
import { tree } from "./fields.ts";
import type { Line } from "./lines.ts";
import { html, problem, section, type View } from "./marks.ts";
import { programs, versionMark } from "./versions.ts";

// The parts of a machine's page that say what it is.

/** What it runs, and what is declared. */
export function versions({ versions: all }: Tile): View {
  const rows = programs.map(([key, name]) => {
    const { declared, running } = all[key];
    const same = running && running === declared && ", as declared";
    return (running ?? declared) && html`<div><dt>${name}</dt><dd>${versionMark(all[key])}${same}</dd></div>`;
  });
  return rows.some(Boolean) && section("Versions", html`<dl class="tree">${rows}</dl>`, all.lastKnown && "as last seen");
}

/** Its boots, each with the time that it took. */
export const bootLines = (boots: MachineDetails["boots"]): Line[] =>
  boots.map(({ at, cold, run, tookMs }) => ({
    key: String(at),
    at,
    is: "wake",
    what: `${cold ? "Cold boot" : run ? "Restart" : "Boot outside Lightsout"}${tookMs === undefined ? "" : ` in ${span(tookMs)}`}`,
    to: run && toRun(run),
  }));

/** What its BMC or its outlets can do. */
export function way({ can, key, limits, name, proves }: MachineRow["ways"][number]): View {
  const told = { type: name, supports: can.join(", "), confirms: proves.join(", ") || "nothing", limits: limits.join("; ") };
  return section(key === "bmc" ? "Power method" : "Outlets", tree(told));
}

/** What else is known, and what can be asked for. */
export function about({ id, system, versions: { drift } }: Tile, row: MachineRow, why: Why | undefined): View {
  const { bmc, drill, identityDetail, left, node, pinned, power, role, trust, trustInForce, trustWhy } = row;
  const known = {
    node: joined([node, role, system]),
    BMC: joined([bmc, bmc !== "none" && power]),
    identity: identityDetail,
    trust: trustWhy ? `${trustInForce}: ${trust} is set, but ${trustWhy}` : trust,
    drill: drill ? joined([`passed ${age(Date.parse(drill.at))} ago`, `boots in ${span(drill.bootMs)}`, drill.lapsed]) : "none passed",
    notDrilled: drill?.untested?.map((part) => (part === "force-off" ? "forced power-off" : part)).join(", "),
    eviction: why?.eviction?.text,
    failover: why?.failover?.text,
    toShortenFailover: why?.failover?.shorten.join("; ") || undefined,
    certificate: pinned,
    confirmedOff: why?.attested,
    pendingCleanup: left,
    lastCrash: why?.lastCrash?.line && `${why.lastCrash.line}, ${age(Date.parse(why.lastCrash.start))} ago`,
    workloadDowntime: why?.downtimes?.map(({ text }) => text),
    refusedBoots: why?.refusedBoots,
  };
  const link = (label: string, content: View) =>
    html`<button class="btn-text" onClick=${() => openDialog(`${label}: ${id}`, content)}>${label}</button>`;
  const links = [
    bmc !== "none" && [link("Query BMC", h(LiveReading, { id })), link("BMC log", h(EventLog, { id }))],
    mayAct.value && [link("Declared configuration", h(Declared, { id })), link("Differences", h(Differences, { id, drift }))],
    html`<a class="to small" href=${path`#/report?machine=${id}`}>Outages</a>`,
    me.value?.role === "admin" && html`<a class="to small" href=${path`#/audit/${id}`}>Audit log</a>`,
  ];
  return section("Details", html`<p class="bar">${links}</p>${tree(known)}`);
}

const reading = html`<p class="quiet">Loading…</p>`;

function Declared({ id }: { id: string }): View {
  const { data, error } = useRead<{ text: string }>(path`v1/machines/${id}/config`);
  return problem(error) ?? (data ? html`<pre tabindex="0">${data.text}</pre>` : reading);
}

function Differences({ drift, id }: { id: string; drift: string | undefined }): View {
  const { data, error } = useRead<{ differences: string[] }>(path`v1/machines/${id}/config/diff`);
  const found =
    data &&
    (data.differences.length > 0
      ? html`<pre tabindex="0">${data.differences.join("\n")}</pre>`
      : html`<p>The running configuration matches the declared configuration.</p>`);
  return [drift && html`<p>It ${drift}.</p>`, problem(error) ?? found ?? reading];
}
