import { z } from "zod";
import { rolloutStates } from "../rollout.ts";
import { type Infer, named, rows } from "./component.ts";

const text = z.string().exactOptional();
const of = z.enum(["upgrade", "configuration", "firmware"]);

export const rolloutTable = named(
  "RolloutTable",
  z
    .strictObject({
      of,
      rows: rows({
        machine: z.string(),
        from: text.describe("a version of Talos, or the fingerprint of a configuration"),
        to: text,
        state: z.enum(rolloutStates),
        note: text.describe("what is special about the machine, what its run is doing or waiting for, or why it failed or is skipped"),
        run: text.describe("the machine's own run, once it has started"),
      }).describe("the machines to change, in order; then those that are skipped; then those that are up to date"),
      done: z.int().describe("how many of `total` are done"),
      total: z.int().describe("how many machines the rollout changes"),
      leftMs: z
        .number()
        .exactOptional()
        .describe("an estimate from the finished machines, or else from boot times; absent after the rollout ends or a machine fails"),
      says: z.string().describe("`done`, `total` and `leftMs` as display text; a plan also says how many workers change at a time"),
      obstacle: text.describe("what the rollout is waiting for; in a plan, what would delay or stop its start"),
      changes: rows({ machines: z.array(z.string()), lines: z.array(z.string()) }).describe(
        "what changes besides `from` and `to`, without secrets; machines with the same lines are grouped",
      ),
      workloads: z.array(z.string()).exactOptional().describe("which workloads the drains stop or ask about, as display text"),
    })
    .describe("the plan and the progress of a rollout, as every interface shows them"),
);

export const queued = named(
  "Queued",
  z.strictObject({ run: z.string(), of, to: z.string() }).describe("the rollout in which a machine is queued"),
);

export type RolloutTable = Infer<typeof rolloutTable>;
export type RolloutRow = RolloutTable["rows"][number];
export type Queued = Infer<typeof queued>;
