import type { BmcIdentity, Powers } from "#adapters/power/port.ts";
import type { Clock } from "#events";

const longestReuseMs = 1000;
/** A quicker answer is not worth keeping, and a list of machines gets thousands from memory. */
const quickMs = 50;

/**
 * Lets the guards of one action share a reading of the BMC's identity. They would read it up to four times in a row, which takes a slow BMC
 * most of a minute. The driver checks the identity again when it sends the request.
 */
export function sharingIdentity(powers: Powers, clock: Clock): (machine: string) => Promise<BmcIdentity> {
  const last = new Map<string, { readonly identity: BmcIdentity; readonly until: number }>();
  return async (machine) => {
    const askedAt = clock.mono();
    const known = last.get(machine);
    if (known && askedAt < known.until) return known.identity;
    const identity = await powers.of(machine).identity();
    if (clock.mono() - askedAt >= quickMs) last.set(machine, { identity, until: clock.mono() + longestReuseMs });
    return identity;
  };
}
