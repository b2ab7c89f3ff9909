import { z } from "zod";
import { type DataIssue, type EventDefinition, gpuFault, LightsoutError, parseEvent, reservedField } from "#events";
import { shown } from "../values.ts";
import { labelOf, type MachineLabels } from "./labels.ts";
import type { Labels, Match } from "./port.ts";

/** Which event an alert becomes. */
export interface Rule {
  readonly event: string;
  readonly match: Match;
  /** Fields of the event. `<name>` stands for the value of that label. */
  readonly data: Readonly<Record<string, string>>;
}

type Texts = Readonly<Record<string, string>>;

const placeholder = /<(\w+)>/g;

/** Which fields Lightsout fills in: those that the event has and the rule leaves open. An event about a pool needs no machine. */
function filledIn({ data }: Rule, { schema }: EventDefinition) {
  const { properties = {} } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  return { machine: "machine" in properties && !("machine" in data || "pool" in data), reason: "reason" in properties };
}

/** Labels and the configuration hold only texts. Converts them to numbers and booleans where the event takes no text. */
function typed(texts: Texts, issuesOfTexts: readonly DataIssue[]): Record<string, unknown> {
  const refused = new Set(issuesOfTexts.map(({ path }) => path[0]));
  const converts = (key: string, text: string) => refused.has(key) && /^(true|false|-?(0|[1-9]\d*)(\.\d+)?)$/.test(text);
  return Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, converts(key, text) ? JSON.parse(text) : text]));
}

async function issuesOf(event: EventDefinition, data: unknown): Promise<readonly DataIssue[]> {
  const parsed = await parseEvent(event, data);
  return "issues" in parsed ? parsed.issues : [];
}

/** The data of a rule before the labels are filled in. */
function templateOf(rule: Rule, event: EventDefinition): Texts {
  const { machine, reason } = filledIn(rule, event);
  return { ...(machine && { machine: "<node>" }), ...(reason && { reason: "<alertname>" }), ...rule.data };
}

/** Fields that depend on labels are checked when an alert arrives. */
const ofFixedFields = (issues: readonly DataIssue[], texts: Texts): string[] =>
  issues.filter(({ path }) => !texts[String(path[0])]?.match(placeholder)).map(({ message, path }) => [...path, message].join(": "));

/** Why the rule could never make a valid event. A schema in another process needs `remoteDataProblems` too. */
export function dataProblems(rule: Rule, event: EventDefinition): string[] {
  const reserved = reservedField(event.type, rule.data);
  if (reserved !== undefined) return [`an alert may not set ${reserved}`];
  if (event.remote) return [];
  const check = (data: unknown): readonly DataIssue[] => event.schema.safeParse(data).error?.issues ?? [];
  const texts = templateOf(rule, event);
  return ofFixedFields(check(typed(texts, check(texts))), texts);
}

export async function remoteDataProblems(rule: Rule, event: EventDefinition): Promise<string[]> {
  const texts = templateOf(rule, event);
  return ofFixedFields(await issuesOf(event, typed(texts, await issuesOf(event, texts))), texts);
}

/** The GPU and the Xid in the labels of NVIDIA's dcgm-exporter. Its label `gpu` is only an index. */
function ofDcgm(labels: Labels): Record<string, string> {
  const gpu = labelOf(labels, "UUID") || labelOf(labels, "pci_bus_id");
  const xid = labelOf(labels, "xid") || labelOf(labels, "err_code");
  return { ...(/^\S{1,100}$/.test(gpu) && { gpu }), ...(/^[1-9]\d{0,3}$/.test(xid) && { xid }) };
}

function unusable(why: string): never {
  throw new LightsoutError("LO_EVENT_INVALID", why);
}

/** Returns a function that makes the data of a rule's event from an alert's labels, or throws `LO_EVENT_INVALID`. */
export function createDataOf(
  rule: Rule,
  event: EventDefinition,
  machines: MachineLabels,
): (labels: Labels) => Promise<Record<string, unknown>> {
  const { machine, reason } = filledIn(rule, event);
  return async (labels) => {
    const found = machine ? machines.machineOf(labels) : undefined;
    if (found && "why" in found) unusable(found.why);
    const fill = (_: string, name: string) => labelOf(labels, name) || unusable(`it has no label ${name}`);
    const own = Object.fromEntries(Object.entries(rule.data).map(([key, text]) => [key, text.replace(placeholder, fill)]));
    const known = { ...found, ...(event === gpuFault && ofDcgm(labels)) };
    const texts = { ...known, ...(reason && { reason: `the alert ${shown(labelOf(labels, "alertname"))} is firing` }), ...own };
    return typed(texts, await issuesOf(event, texts));
  };
}
