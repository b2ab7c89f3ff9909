import { z } from "zod";
import { type EventDefinition, gpuFault, LightsoutError, reservedField } from "#events";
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

const placeholder = /<(\w+)>/g;

/** Which fields Lightsout fills in: those that the event has and the rule leaves open. An event about a pool needs no machine. */
function filledIn({ data }: Rule, { schema }: EventDefinition) {
  const { properties = {} } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  return { machine: "machine" in properties && !("machine" in data || "pool" in data), reason: "reason" in properties };
}

/** Labels and the configuration hold only texts. Converts them to numbers and booleans where the event takes no text. */
function typed(texts: Readonly<Record<string, string>>, { schema }: EventDefinition): Record<string, unknown> {
  const refused = new Set(schema.safeParse(texts).error?.issues.map(({ path }) => path[0]));
  const converts = (key: string, text: string) => refused.has(key) && /^(true|false|-?(0|[1-9]\d*)(\.\d+)?)$/.test(text);
  return Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, converts(key, text) ? JSON.parse(text) : text]));
}

/** Why the rule could never make a valid event. Fields that depend on labels are checked when an alert arrives. */
export function dataProblems(rule: Rule, event: EventDefinition): string[] {
  const reserved = reservedField(event.type, rule.data);
  if (reserved !== undefined) return [`an alert may not set ${reserved}`];
  const { machine, reason } = filledIn(rule, event);
  const texts: Record<string, string> = { ...(machine && { machine: "<node>" }), ...(reason && { reason: "<alertname>" }), ...rule.data };
  return (event.schema.safeParse(typed(texts, event)).error?.issues ?? [])
    .filter(({ path }) => !texts[String(path[0])]?.match(placeholder))
    .map(({ message, path }) => [...path, message].join(": "));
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
export function createDataOf(rule: Rule, event: EventDefinition, machines: MachineLabels): (labels: Labels) => Record<string, unknown> {
  const { machine, reason } = filledIn(rule, event);
  return (labels) => {
    const found = machine ? machines.machineOf(labels) : undefined;
    if (found && "why" in found) unusable(found.why);
    const fill = (_: string, name: string) => labelOf(labels, name) || unusable(`it has no label ${name}`);
    const own = Object.fromEntries(Object.entries(rule.data).map(([key, text]) => [key, text.replace(placeholder, fill)]));
    const known = { ...found, ...(event === gpuFault && ofDcgm(labels)) };
    return typed({ ...known, ...(reason && { reason: `the alert ${shown(labelOf(labels, "alertname"))} is firing` }), ...own }, event);
  };
}
