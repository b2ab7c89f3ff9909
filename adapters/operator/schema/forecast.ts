import { z } from "zod";
import { type Infer, named } from "./component.ts";

export const forecast = named(
  "Forecast",
  z
    .strictObject({
      workloads: z
        .array(
          z.strictObject({
            workload: z.string().describe("`namespace/Kind/name`, or `namespace/name` for a pod without a controller"),
            pods: z.number().describe("how many of its pods on this machine have this fate"),
            fate: z.enum(["waits", "ends", "moves-after-timeout", "moves-after-fence", "moves-early"]),
            wakes: z.string().exactOptional().describe("the sleeping machine that would be woken for the pods"),
            text: z.string().describe("the fate and its reason as display text"),
          }),
        )
        .describe("those that would not come back are first"),
      notes: z.array(z.string()).describe("what the forecast depends on, or could not check"),
    })
    .describe("what would happen to a machine's workloads if it failed now"),
);

export type Forecast = Infer<typeof forecast>;
export type WorkloadForecast = Forecast["workloads"][number];
