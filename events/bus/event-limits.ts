// The limits of an event's data, whichever way it arrives. A transport or a store may have lower ones.
import type { z } from "zod";
import type { EventDefinition } from "../catalogue/define-event.ts";
import { isDeeper } from "../util/deep-json.ts";
import { LightsoutError, messageOf } from "../util/errors.ts";

/** Recursive readers overflow the stack not far beyond this. A lower limit would refuse events that earlier releases handled. */
export const maxEventDepth = 2000;
/** The most that a NATS server can accept, and half of the longest line of a backup. */
const maxEventBytes = 64 * 2 ** 20;

/** Creates the `LO_EVENT_INVALID` error for an event that can never be stored. */
export const unstorableEvent = (type: string, why: string): LightsoutError =>
  new LightsoutError("LO_EVENT_INVALID", `${type}: ${why}`, {
    hint: "This refusal is final, so do not retry. Send less data, such as a name or a link",
  });

/** Why data is nested too deeply for an event, if it is. */
export const whyTooDeep = (data: unknown): string | undefined =>
  isDeeper(data, maxEventDepth) ? `the data is nested deeper than ${maxEventDepth} levels` : undefined;

/** Parses data with the event's schema. Throws `unstorableEvent` if the result exceeds a limit. */
export function parseWithinLimits<Data>({ schema, type }: EventDefinition<string, Data>, data: unknown): z.ZodSafeParseResult<Data> {
  let parsed: z.ZodSafeParseResult<Data>;
  try {
    parsed = schema.safeParse(data);
  } catch (error) {
    // A recursive schema overflows the stack before the limit.
    if (error instanceof RangeError) throw unstorableEvent(type, whyTooDeep(data) ?? `its schema cannot check the data: ${error.message}`);
    throw error;
  }
  const why = parsed.success ? whyUnstorable(parsed.data) : undefined;
  if (why) throw unstorableEvent(type, why);
  return parsed;
}

function whyUnstorable(data: unknown): string | undefined {
  let text: string;
  try {
    text = JSON.stringify(data) ?? "";
  } catch (error) {
    return whyTooDeep(data) ?? `the data is not JSON: ${messageOf(error)}`;
  }
  const bytes = Buffer.byteLength(text);
  if (bytes > maxEventBytes) return `the data has ${bytes} bytes; at most ${maxEventBytes} are accepted`;
  // Each level takes two brackets. The text counts, because `toJSON` may have changed the shape.
  return bytes > 2 * maxEventDepth ? whyTooDeep(JSON.parse(text)) : undefined;
}
