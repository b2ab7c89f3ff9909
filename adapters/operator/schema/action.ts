import { z } from "zod";
import type { Verb } from "#events";

/** A `lightsout` command as data. Later releases add verbs, so the API does not list them. */
export const action = z.strictObject({
  verb: z.string().describe("the subcommand, such as power cycle") as z.ZodType<Verb>,
  target: z.string().exactOptional().describe("its first argument: usually a machine or a run"),
  args: z.array(z.string()).exactOptional().describe("further arguments and flags, not quoted"),
});
