import { obeysQuietHours } from "../shared/rules/acts.ts";
import type { Policy } from "../shared/rules/policy.ts";
import { traitsOf } from "../shared/rules/traits.ts";
import { allow, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";

/**
 * With `quiet:`, drills and upgrades do not start during quiet hours, unless requested with `--now`. Runs in progress continue. Recoveries,
 * power commands and wakes never wait.
 */
export function quietGuard(policy: Pick<Policy, "quietUntil">, now: () => number): BuiltinGuard {
  return {
    name: "quiet",
    async check({ event, first, function: spec }) {
      if (!first || !obeysQuietHours(traitsOf(spec), event)) return allow("quiet hours do not apply");
      const until = policy.quietUntil(now());
      if (until === undefined) return allow("outside quiet hours");
      return wait(
        `it starts at ${new Date(until).toISOString()}, after the quiet hours. To start immediately, repeat the command with --now`,
      );
    },
  };
}
