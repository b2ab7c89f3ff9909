import { z } from "zod";
import { Refused, value } from "#adapters/values.ts";
import { isAlwaysQuiet, readQuiet } from "../quiet.ts";

const form = "a time span such as 22:00-07:00 or Fri 12:00-Mon 09:00";
const written = { type: "string", examples: ["22:00-07:00", "Fri 12:00-Mon 09:00"] };
const spans = z.array(value(form, (given) => readQuiet(given) ?? new Refused("is not a time span", `Write ${form}`), written));

/** Quiet hours: one time span, or a list of them. */
export const quiet = z
  .unknown()
  .transform((input): unknown[] => (Array.isArray(input) ? input : [input]))
  .pipe(spans)
  .transform((hours, context) => {
    if (!isAlwaysQuiet(hours)) return hours;
    const message = "It is always quiet, so no drill or upgrade could begin";
    context.addIssue({ code: "custom", message, params: { fix: "Leave some time of the week out" }, input: undefined });
    return z.NEVER;
  })
  .meta({ anyOf: [written, { type: "array", items: written }] });
