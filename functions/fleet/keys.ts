import { encodeToken, hardwareKey, healthKey, memoize, powerKey } from "#events";
import { baselineKey } from "../baseline/rules/baseline.ts";
import { repairKey } from "../repair/rules/repair.ts";
import { trialKey } from "./trials.ts";

type Keys = Readonly<Record<"own" | "power" | "hardware" | "health" | "baseline" | "repair" | "trial", string>>;

/** The keys of a machine's records. They are kept, because building and hashing a key takes longer than finding its record. */
export const keysOf = memoize(
  (machine): Keys => ({
    own: encodeToken(machine),
    power: powerKey(machine),
    hardware: hardwareKey(machine),
    health: healthKey(machine),
    baseline: baselineKey(machine),
    repair: repairKey(machine),
    trial: trialKey(machine),
  }),
  50_000,
);
