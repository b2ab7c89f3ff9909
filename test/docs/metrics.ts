import { text } from "node:stream/consumers";
import { exposition } from "#adapters/http/metrics.ts";
import type { Figures } from "#adapters/operator/figures.ts";
import { everyFigure } from "#test/releases/metrics.ts";
import { code, table } from "./markdown.ts";
import { files, read } from "./pages.ts";

const since = "2026-01-01T00:00Z";
const hardware = { system: "ok", faults: [{ kind: "fan", health: "failed" }], firmware: { bios: "1" }, readAt: since };
const machine = {
  ...everyFigure.fleet.machines[0],
  hardware,
  readiness: { state: "ask", class: "chosen" },
  diagnosis: { code: "unknown", since },
};
const figures = {
  ...everyFigure,
  controllers: [{ name: "power", lastSuccessAt: 1 }],
  outages: ["duration", "pods_freed", "waiting"].map((of) => ({ of, pool: "a", counts: [0], sumSeconds: 0 })),
  fleet: { ...everyFigure.fleet, machines: [machine] },
} as Figures;

/** One table row for each metric that is exposed. A label lists its values if the metric always reports all of them. */
async function rowsOf(shown: Figures): Promise<Map<string, string[]>> {
  const page = await text(exposition(shown, { site: "hall", version: "1" }));
  const rows = new Map<string, string[]>();
  for (const [, name, help, type, samples] of page.matchAll(/^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n([^#]*)/gm)) {
    const labels = [...Map.groupBy(samples.matchAll(/\b(?!le=)(\w+)="([^"]*)"/g), ([, label]) => label)].map(([label, pairs]) => {
      const values = [...new Set(pairs.map(([, , value]) => value))];
      return values.length > 1 ? `${code(label)} (${values.join(", ")})` : code(label);
    });
    rows.set(name, [code(name), type, labels.join(", "), help]);
  }
  return rows;
}

/** The tables of docs/reference/metrics.md, from the text that Prometheus would scrape. */
export async function metrics(): Promise<Record<string, string>> {
  const all = await rowsOf(figures);
  const declared = files("adapters/http/*metrics.ts").flatMap((file) => read(file).match(/(?<=")lightsout_\w+/g) ?? []);
  const missing = declared.filter((name) => !all.has(name));
  if (missing.length > 0) throw new Error(`add a sample of ${missing.join(", ")} to test/docs/metrics.ts`);
  const ofInstance = await rowsOf({ ...figures, fleet: undefined });
  const ofSite = [...all].filter(([name]) => !ofInstance.has(name)).map(([, row]) => row);
  const head = ["metric", "type", "labels", "description"];
  return { "instance-metrics": table(head, [...ofInstance.values()]), "site-metrics": table(head, ofSite) };
}
