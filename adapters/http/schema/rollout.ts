import { z } from "zod";
import { type Queued, type RolloutTable, rolloutStates } from "../../operator/port.ts";
import { component, rows } from "./component.ts";

const text = z.string().exactOptional();
const of = z.enum(["upgrade", "configuration", "firmware"]);

export const rolloutTable = component<RolloutTable>()(
  "RolloutTable",
  z
    .strictObject({
      of,
      rows: rows({
        machine: z.string(),
        from: text.describe("a version of Talos, or the fingerprint of a configuration"),
        to: text,
        state: z.enum(rolloutStates),
        note: text,
        run: text.describe("the machine's own run"),
      }),
      done: z.int(),
      total: z.int().describe("how many machines the rollout changes"),
      leftMs: z.number().exactOptional().describe("an estimate; absent after the rollout ends or a machine fails"),
      says: z.string(),
      changes: rows({ machines: z.array(z.string()), lines: z.array(z.string()) }).describe("what else changes, without secrets"),
    })
    .describe("the plan and the progress of a rollout"),
);

export const queued = component<Queued>()(
  "Queued",
  z.strictObject({ run: z.string(), of, to: z.string() }).describe("the rollout in which a machine is queued"),
);
