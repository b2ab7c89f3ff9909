import { z } from "zod";
import { partKinds } from "#events";
import type { HardwareRow } from "../hardware.ts";
import { component } from "./component.ts";
import { timestamp } from "./run.ts";

const text = z.string().exactOptional();
const health = z.enum(["ok", "degraded", "failed", "unknown"]);

export const hardwareRow = component<HardwareRow>()(
  "Hardware",
  z
    .strictObject({
      health: health.describe("the worst health in `parts` and `system`; ok only if every kind of part is known to be ok"),
      parts: z.strictObject({ supply: health, fan: health, memory: health, drive: health }).describe("the worst part of each kind"),
      system: health.describe("the overall health reported by the BMC, which also covers other parts"),
      faults: z.array(
        z.strictObject({
          kind: z.enum(partKinds),
          health: z.enum(["degraded", "failed"]),
          name: text.describe("its label or slot; absent if the BMC does not say which part it is"),
          serial: text,
          raw: z.string().describe("what the BMC reports"),
        }),
      ),
      firmware: z.strictObject({ bios: text, bmc: text }),
      readAt: timestamp,
      stale: z.literal(true).exactOptional().describe("the reading is stale, so nothing in it is treated as ok"),
    })
    .describe("the health and firmware of a machine, as its BMC last reported them"),
);
