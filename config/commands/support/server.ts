import { segment } from "#adapters/cli/client.ts";
import { maxSupportMachines, type SupportOptions } from "#adapters/cli/support-hooks.ts";
import { hidden } from "#adapters/machineconfig/arguments.ts";
import type { InventoryEntry, SiteStatus } from "#adapters/operator/port.ts";
import { builtinEvents, isObject, type RunSummary } from "#events";
import { type Scrubber, stringsIn } from "../../scrubber.ts";

/** Collects one part of the bundle. If that fails, it records why and returns `undefined`. */
export type Attempt = <Part>(what: string, collect: () => Part | Promise<Part>) => Promise<Part | undefined>;

interface ServerPart {
  /** The machines that it covers in detail. */
  readonly machines: readonly string[];
  readonly shown: unknown;
}

type Fields = Readonly<Record<string, unknown>>;

const maxRuns = 30;
const builtinTypes = new Set<unknown>(builtinEvents.map(({ type }) => type));

/** Reads the running server as a viewer may. The number of requests does not depend on the size of the site. */
export async function readServer({ get, machines: named }: SupportOptions, attempt: Attempt, scrubber: Scrubber): Promise<ServerPart> {
  const read = <Answer>(path: string): Promise<Answer | undefined> => attempt(path, () => get<Answer>(path));
  const inventory = await get<{ machines: InventoryEntry[] }>("/v1/inventory");
  const names = new Set(inventory.machines.map(({ name }) => name));
  const [status, listed, functions, events, holds, freeze] = await Promise.all([
    read<SiteStatus>("/v1/status"),
    read<{ runs: RunSummary[] }>(`/v1/runs?limit=${maxRuns}${named.length > 0 ? `&machine=${segment(named.join(","))}` : ""}`),
    read("/v1/functions"),
    read("/v1/events/recent?limit=100"),
    read("/v1/holds"),
    read("/v1/freeze"),
  ]);
  const troubled = status?.problems.flatMap(({ machines }) => machines.slice(0, 3)) ?? [];
  const machines = named.length > 0 ? named : [...new Set([...troubled, ...names])].slice(0, maxSupportMachines);
  const [rows, why, runs] = await Promise.all([
    machines.length > 0 ? read(`/v1/machines?name=${segment(machines.join(","))}`) : undefined,
    Promise.all(machines.map((machine) => read(`/v1/machines/${segment(machine)}/why`))),
    Promise.all((listed?.runs ?? []).map(({ run }) => read(`/v1/runs/${segment(run)}`))),
  ]);
  const learn = (value: unknown): void => {
    for (const text of stringsIn(value)) if (!names.has(text)) scrubber.addText(text);
  };
  return { machines, shown: withoutPayloads({ status, machines: rows, why, runs, functions, events, holds, freeze }, learn) };
}

/** Hides the fields that can hold anything. `learn` gets the text that came from outside, because messages repeat it. */
function withoutPayloads(value: unknown, learn: (value: unknown) => void): unknown {
  if (Array.isArray(value)) return value.map((item) => withoutPayloads(item, learn));
  if (!isObject(value)) return value;
  learn(foreignText(value));
  const entries = Object.entries(value).map(([key, item]) => [key, isPayload(value, key) ? shapeOf(item) : withoutPayloads(item, learn)]);
  return Object.fromEntries(entries);
}

function isPayload(fields: Fields, key: string): boolean {
  if (key === "result") return fields.is === "done";
  // The details of a machine's problem can quote its logs.
  if (key === "why") return Array.isArray(fields.machines) && fields.machines.length > 0;
  return ["data", "plan", "note", "line", "evidence"].includes(key);
}

/** Lines of a machine's logs, what people have typed, and the data of a site's own events. */
function foreignText({ by, data, evidence, is, line, note, reason, type }: Fields): unknown[] {
  const isTyped = is === "person" || is === "program" || (is === undefined && by !== undefined);
  const quoted = Array.isArray(evidence) ? evidence.map((item) => isObject(item) && item.text) : [];
  return [line, quoted, note, isTyped && reason, !builtinTypes.has(type) && data];
}

/** Keeps the names of fields, and the values that are too small to be a secret. */
function shapeOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(shapeOf);
  if (isObject(value)) return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, shapeOf(item)]));
  return typeof value === "boolean" || value === null || String(value).length < 4 ? value : hidden;
}
