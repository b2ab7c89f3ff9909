import { type Clock, dayMs, explain, isMissedReading, isSameJson, type PowerSeen, retryIfMissed, UnsupportedError } from "#events";
import type { Powers } from "./port.ts";

/** How long the capabilities of a BMC are cached while its identity stays the same. */
const knownMs = dayMs;
/** How often the identity is compared with the stored one. An address can lead to another BMC without a failed reading in between. */
const identityEveryMs = 10 * 60_000;
/** How soon the identity is read again after a first failure. */
const identityRetryMs = 2 * 60_000;

/** Keeps the identities and capabilities of BMCs up to date for the power watcher. */
export interface Identities {
  /** Whether the stored capabilities are recent, and belong to the configured BMC. */
  isCached(seen: PowerSeen): boolean;
  /** Whether the identity needs no reading yet. */
  isKnown(seen: PowerSeen): boolean;
  /** The record with the BMC's current identity, or with the reason why that cannot be read. */
  withIdentity(seen: PowerSeen, usesCache: boolean, signal: AbortSignal): Promise<PowerSeen>;
}

export function createIdentities(
  options: { readonly power: Powers; readonly bmcOf?: (machine: string) => string },
  clock: Clock,
): Identities {
  const { power } = options;
  /** When this worker last read the identity of a BMC, with the pause if that failed. */
  const identityReads = new Map<string, { readonly at: number; readonly retryMs?: number }>();
  const startedAt = clock.mono();

  const isCached = ({ bmc, identityError, machine }: PowerSeen): boolean =>
    bmc !== undefined && !identityError && bmc.from === options.bmcOf?.(machine) && clock.now() - Date.parse(bmc.at) < knownMs;

  const isKnown = (seen: PowerSeen): boolean => {
    const last = identityReads.get(seen.machine);
    const agoMs = clock.mono() - (last?.at ?? startedAt);
    return last?.retryMs === undefined ? isCached(seen) && agoMs < identityEveryMs : agoMs < last.retryMs;
  };

  const withIdentity = async (seen: PowerSeen, usesCache: boolean, signal: AbortSignal): Promise<PowerSeen> => {
    const { identityError, ...others } = seen;
    const { machine } = seen;
    const isRetry = identityReads.get(machine)?.retryMs !== undefined;
    const isWanted = (): boolean => !signal.aborted && seen.state !== "off";
    identityReads.set(machine, { at: clock.mono() });
    try {
      const device = power.of(machine);
      const identity = await retryIfMissed(() => device.identity(signal), clock, isWanted);
      if (usesCache && isSameJson(identity, seen.bmc?.identity)) return seen;
      const can = [...(await retryIfMissed(() => device.capabilities(signal), clock, isWanted))];
      const from = options.bmcOf?.(machine);
      return { ...others, bmc: { at: new Date(clock.now()).toISOString(), ...(from !== undefined && { from }), identity, can } };
    } catch (error) {
      // Outlets have no identity, and the BMC of a machine that is off may have no power.
      const isExpected = error instanceof UnsupportedError || seen.state === "off";
      identityReads.set(machine, { at: clock.mono(), retryMs: isExpected || identityError ? identityEveryMs : identityRetryMs });
      // The BMC has just reported its power state, so a missed reading is a fault only if the next one fails too.
      const mayPass = isMissedReading(error) && !isRetry;
      return isExpected || mayPass ? seen : { ...others, identityError: identityError ?? explain(error) };
    }
  };

  return { isCached, isKnown, withIdentity };
}
