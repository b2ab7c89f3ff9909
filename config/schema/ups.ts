import { z } from "zod";
import { duration, share, whole } from "#adapters/quantities.ts";
import { host, named, section, text } from "#adapters/values.ts";
import type { MachineConfig } from "./merge.ts";

const stage = section({
  pools: z.array(text("the name of a pool")).min(1).describe("The pools to shut down."),
  after: duration("24h").optional().describe("Start the stage after this long on battery."),
  runtime: duration("24h").optional().describe("Start the stage when the remaining battery runtime drops to this value."),
  charge: share(1).optional().describe("Start the stage when the battery charge drops to this value."),
});

/** `ups`: each UPS by its name in NUT. */
export const ups = named(
  /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/,
  section({
    server: host.describe("The host that runs NUT's upsd."),
    port: whole(1, 65_535).prefault("3493").describe("The port of upsd."),
    off: z.array(stage).default([]).describe("Shutdown stages, in order. A low battery starts all stages."),
    back: section({
      after: duration("24h").prefault("5m").describe("How long utility power must be back without interruption."),
      charge: share(1).prefault("50%").describe("The charge that the battery must reach."),
    })
      .prefault({})
      .describe("Conditions for powering the machines back on."),
  }),
);

/** The parsed `ups`. */
export type UpsConfig = z.output<typeof ups>;

/** Reports pools and domains with a typo, because the wrong machines would be shut down, or none. */
export function checkUpsNames(
  all: UpsConfig,
  machines: readonly MachineConfig[],
  isPool: (name: string) => boolean,
  report: (at: readonly (string | number)[], message: string, fix: string) => void,
): void {
  for (const [name, { off }] of Object.entries(all)) {
    for (const [index, { pools }] of off.entries()) {
      for (const pool of pools.filter((one) => !isPool(one)))
        report(["ups", name, "off", index, "pools", pools.indexOf(pool)], "No machine is in this pool", "Correct the name, or remove it");
    }
  }
  for (const domain of new Set(machines.flatMap(({ domains }) => domains))) {
    if (domain.startsWith("ups:") && !Object.hasOwn(all, domain.slice(4)))
      report(["ups"], `Machines have the domain ${domain}, but no UPS has that name`, "Add that UPS, or correct the domain");
  }
}
