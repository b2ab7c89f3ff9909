import { existsSync } from "node:fs";
import { milliseconds } from "#events";
import type { Policy, Scale } from "#functions/shared/rules/policy.ts";
import type { StormLimits } from "#functions/shared/rules/storms.ts";
import { scalerOf } from "../schema/autoscaler.ts";
import { readCron } from "../schema/cron.ts";
import { createQuietUntil } from "../schema/quiet.ts";
import type { ScaleConfig } from "../schema/scale.ts";
import type { Config } from "../schema/schema.ts";

/** The configured settings for functions that work on many machines. */
export const policyOf = ({
  autoscaler,
  upgrade,
  coldStart,
  drift,
  serving,
  scale,
  watts,
  quiet = [],
  timezone,
  ...rest
}: Config): Policy => ({
  storm: stormLimits(rest),
  quorumLoss: rest.guards.quorumLoss,
  rebootLabel: rest.nvsentinel?.reboots ? rest.nvsentinel.label : undefined,
  upgrade: { ...upgrade, pools: new Map(Object.entries(rest.poolUpgrades ?? {})) },
  coldStart,
  drift: { repair: drift.repair },
  serving,
  watts: watts ?? {},
  hasQuiet: quiet.length > 0,
  quietUntil: createQuietUntil(quiet, timezone),
  scale: new Map(Object.entries(scale).map(([pool, written]) => [pool, scaleOf(written, scalerOf(written, autoscaler), timezone)])),
});

function scaleOf({ min, schedule, ...rest }: ScaleConfig, by: Scale["by"], timezone: string): Scale {
  const minimums = schedule.map((one) => {
    const times = readCron(one.at, timezone);
    // Finding these takes a millisecond, and the scaler asks many times a second.
    let [last, next] = [0, 0];
    return (now: number) => {
      if (now < last || now >= next) [last, next] = [times?.last(now) ?? 0, times?.next(now) ?? Number.POSITIVE_INFINITY];
      return now - last < milliseconds(one.for) ? one.min : 0;
    };
  });
  return { ...rest, by, minAt: (now) => Math.max(min, ...minimums.map((at) => at(now))) };
}

/** The limits above which the network is the likely cause of lost machines. */
export const stormLimits = ({ guards: { storm } }: Pick<Config, "guards">): StormLimits => ({
  share: storm.share,
  most: storm.most,
  windowMs: milliseconds(storm.window),
  cooldownMs: milliseconds(storm.cooldown),
});

/**
 * Returns the path of the STOP file if it exists. While it exists, no act is performed. It is checked before every act, and works even if
 * the store does not.
 */
export const stopFile =
  ({ stopFile: file, stopFileBeside: beside }: Pick<Config, "stopFile" | "stopFileBeside">) =>
  (): string | undefined =>
    [file, ...(beside === undefined ? [] : [beside])].find((one) => existsSync(one));
