import { z } from "zod";
import type { ManualCode, Verb } from "#events";

/** A `lightsout` command as data. Later releases add verbs, so the API does not list them. */
export const action = z.strictObject({
  verb: z.string().describe("the subcommand, such as power cycle") as z.ZodType<Verb>,
  target: z.string().exactOptional().describe("its first argument: usually a machine or a run"),
  args: z.array(z.string()).exactOptional().describe("further arguments and flags, not quoted"),
});

/** What to do about a problem. Later releases add codes, so the API does not list them. */
export const advice = z
  .array(
    z.discriminatedUnion("is", [
      z.strictObject({
        is: z.literal("manual"),
        text: z.string(),
        code: z.string().describe("the kind of work, such as unplug or check-bmc") as z.ZodType<ManualCode>,
        machine: z.string().exactOptional(),
      }),
      z.strictObject({
        is: z.literal("command"),
        text: z.string().describe("the command as you type it"),
        action: action.exactOptional().describe("absent for the commands of other programs"),
        readOnly: z.literal(true).exactOptional().describe("the command only shows something"),
      }),
    ]),
  )
  .describe("what to do: the manual step, if one must come first, and then the commands");
