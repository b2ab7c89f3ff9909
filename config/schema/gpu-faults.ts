import { z } from "zod";
import { type GpuFaults, gpuFaultDefaults } from "#adapters/inventory/port.ts";
import { duration, limit } from "#adapters/quantities.ts";
import { choice, flag, like, Refused, section, value } from "#adapters/values.ts";
import { present } from "#events";

const levels = ["report", "reboot", "cold-cycle", "mains"] as const;

/** `gpuFaults` of `defaults`, a pool or a machine. One word stands for `upTo`. */
export const gpuFaults = z
  .preprocess(
    (input) => (typeof input === "string" ? { upTo: input } : input),
    section({
      upTo: choice(levels, { "power-cycle": "Write cold-cycle", off: "Write report", none: "Write report" })
        .optional()
        .describe("The most disruptive repair allowed; default report, which changes nothing."),
      wait: duration("7d").optional().describe("How long jobs on healthy GPUs get to reach a checkpoint; default 30m."),
      soak: duration("2h").optional().describe("How long the GPUs must stay fault-free after a repair; default 10m."),
      lemon: limit.optional().describe("A GPU with this many faults is taken out of service instead of being repaired; default 3/30d."),
    }),
  )
  .meta({ inOneWord: { enum: levels } });

/** Merges the levels key by key, the most specific last. `undefined` for a machine whose faults are only reported. */
export function mergeGpuFaults(...written: readonly (z.output<typeof gpuFaults> | undefined)[]): GpuFaults | undefined {
  const merged: z.output<typeof gpuFaults> = Object.assign({}, ...written.map((level) => present(level ?? {})));
  const { upTo = "report", wait = gpuFaultDefaults.wait, soak = gpuFaultDefaults.soak, lemon = gpuFaultDefaults.lemon } = merged;
  return upTo === "report" ? undefined : { upTo, wait, soak, lemon };
}

const labelKey = /^([a-z0-9.-]{1,253}\/)?[A-Za-z0-9]([\w.-]{0,61}[A-Za-z0-9])?$/;
const rebootLabel = "nke.nvidia.com/reboot";

/** `nvsentinel`. The default label is that of the provider `label` of NVSentinel's janitor (https://github.com/NVIDIA/NVSentinel). */
export const nvsentinel = section({
  reboots: flag.describe("Reboot a machine when NVSentinel requests it by labelling the Node."),
  label: value(
    "the key of a label",
    (given) => (labelKey.test(given) ? given : new Refused("is not the key of a label", `Write it like ${rebootLabel}, without a value`)),
    like(labelKey, rebootLabel),
  )
    .prefault(rebootLabel)
    .describe("The label key that requests a reboot."),
});
