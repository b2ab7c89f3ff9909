import type { FunctionView } from "../../operator/port.ts";
import type { Field, Order, Values } from "./orders.ts";
import { joined, some } from "./words.ts";

type TriggerEvent = NonNullable<FunctionView["event"]>;
type EventField = NonNullable<TriggerEvent["fields"]>[number];

/** The prefix keeps a site's names apart from those of the form itself. */
const inputName = ({ name }: EventField): string => `data.${name}`;

function inputOf(field: EventField): Field {
  const { choices, isText, name, required } = field;
  const hint = joined([!required && "Optional", !isText && "JSON, such as 3 or [1, 2]"], ". ");
  return { name: inputName(field), label: name, hint, ...(required && { required }), ...(choices && { choices }) };
}

/** Text that is not JSON stays text, so that the plan shows what the event's schema says about it. */
function parsed(text: unknown): unknown {
  try {
    return JSON.parse(String(text));
  } catch {
    return text;
  }
}

function dataOf({ fields }: TriggerEvent, values: Values): unknown {
  if (!fields) return parsed(values.data ?? "{}");
  const read = (field: EventField): unknown => (field.isText ? values[inputName(field)] : parsed(values[inputName(field)]));
  return Object.fromEntries(fields.map((field) => [field.name, read(field)]));
}

/** Sends the event that starts a function. `others` are the other functions that the event starts. */
export function testEvent(event: TriggerEvent, others: readonly string[]): Order {
  const also = others.length > 0 && `It also starts ${some(others)}.`;
  return {
    label: "Send test event",
    explains: joined([`Sends a real ${event.type} event, so the steps below are carried out.`, also], " "),
    fields: event.fields?.map(inputOf) ?? [{ name: "data", label: "Data", hint: "JSON. Default: {}" }],
    planned: true,
    showsSteps: true,
    request: (_, values) => ["POST", "v1/events", { type: event.type, data: dataOf(event, values) }],
  };
}
