import { milliseconds } from "#events";
import type { StormLimits } from "#functions/guards/mod.ts";
import type { Policy } from "#functions/policy.ts";
import { createQuietUntil } from "./quiet.ts";
import type { Config } from "./schema.ts";

/** The configured settings for functions that work on many machines. */
export const policyOf = ({ upgrade, coldStart, drift, serving, watts, quiet = [], timezone }: Config): Policy => ({
  upgrade,
  coldStart,
  drift: { repair: drift.repair },
  serving,
  watts: watts ?? {},
  hasQuiet: quiet.length > 0,
  quietUntil: createQuietUntil(quiet, timezone),
});

/** The limits above which the network is the likely cause of lost machines. */
export const stormLimits = ({ guards: { storm } }: Pick<Config, "guards">): StormLimits => ({
  share: storm.share,
  most: storm.most,
  windowMs: milliseconds(storm.window),
  cooldownMs: milliseconds(storm.cooldown),
});
