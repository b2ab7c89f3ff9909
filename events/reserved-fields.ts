import { nodeLost } from "./catalogue/node.ts";
import { LightsoutError } from "./errors.ts";

/** How an operator sends an event, for the hints of errors. */
export const asOperator = "with a token over HTTP (POST /v1/events), or with the lightsout command";

/** Returns a field of `data` that a hint may not have: it would claim that a person confirmed it, or that Lightsout saw the loss itself. */
export function reservedField(type: string, data: unknown): string | undefined {
  const reserved = ["confirm", ...(type === nodeLost.type ? ["incident", "round", "openedAt"] : [])];
  return reserved.find((field) => (data as Record<string, unknown>)[field] !== undefined);
}

/** Throws `LO_EVENT_FORBIDDEN` if the data of a hint has a reserved field. */
export function refuseReserved(type: string, data: unknown): void {
  const field = reservedField(type, data);
  if (field === "confirm") {
    const hint = `Leave it out, or send the event as an operator: ${asOperator}`;
    throw new LightsoutError("LO_EVENT_FORBIDDEN", `only an operator may set confirm in ${type}`, { hint });
  }
  if (field) throw new LightsoutError("LO_EVENT_FORBIDDEN", `another program may not set ${field} in ${type}`, { hint: "Leave it out" });
}
