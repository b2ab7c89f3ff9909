import { text } from "node:stream/consumers";
import type { exposition } from "#adapters/http/metrics.ts";
import type { Figures } from "#adapters/operator/figures.ts";
import type { Part, Shape } from "./shape.ts";

const machine = { machine: "m", pool: "a", state: "waking", quarantined: true, isOn: true, bmcUp: true, watts: 1, wakeDue: 1 };
const fault = { id: "1", why: "", fatalToAll: false, openedAt: "", signs: [], repairs: [], cause: "Xid 79", remedy: "cold-cycle" };

/** A site for which every metric has a sample. */
export const everyFigure = {
  clusterUp: true,
  upToDate: true,
  counts: { runs: [{ function: "wake", status: "ok", count: 0 }], acts: [{ verb: "power-on", count: 0 }] },
  fleet: {
    machines: [machine],
    attention: [{ id: "parked/1f2e", severity: "normal", what: "", machines: [], commands: [], since: "" }],
    gpus: [{ machine: "m", pool: "a", state: "faulty", faults: [fault] }],
    ups: [{ name: "eaton", on: "mains", charge: 80, runtimeMs: 1, watts: 1 }],
    runs: [],
    frozen: false,
    holds: 0,
    readAt: "2026-01-01T00:00Z",
    watts: { now: 1, limit: 1, price: 1 },
    saved: { kWh: 1 },
  },
} as Figures;

/** The labels whose values are Lightsout's words, not the site's. */
const wordLabels = ["severity", "state", "status"];

/** Describes each metric as Prometheus reads it: its type, its labels, and the words in them. */
export async function describeMetrics(expose: typeof exposition): Promise<Part> {
  const page = await text(expose(everyFigure, { site: "hall", version: "1" }));
  const samples = Map.groupBy(page.matchAll(/^(\w+)(\{.*\})? /gm), ([, name]) => name);
  const gives: Record<string, Shape> = {};
  for (const [, name = "", type] of page.matchAll(/^# TYPE (\w+) (\w+)/gm)) {
    const pairs = (samples.get(name) ?? []).flatMap(([, , labels = ""]) => [...labels.matchAll(/(\w+)=("[^"]*")/g)]);
    const labels = [...Map.groupBy(pairs, ([, label = ""]) => label)].map(([label, all]) => [
      label,
      wordLabels.includes(label) ? { or: [...new Set(all.map(([, , word]) => word))] } : "string",
    ]);
    gives[name] = { has: { type: JSON.stringify(type), labels: { has: Object.fromEntries(labels) } } };
  }
  return { gives, takes: {}, shapes: {} };
}
