import type { Readiness, ReadinessState } from "#adapters/operator/port.ts";
import { defineTimers, type RuntimeContext } from "#events";
import { type ReasonKey, reasonOf } from "../../shared/rules/readiness-reasons.ts";

/** Why a machine would not be recovered automatically. */
export interface Unready {
  readonly state: Exclude<ReadinessState, "recover">;
  /** `unclassified` is the code of a guard that the table of reasons does not have. */
  readonly key: ReasonKey | { readonly unclassified: string };
  readonly reason: string;
  /** When the reason began, in wall clock milliseconds, if that is recorded. Default: when this Lightsout instance first saw the reason. */
  readonly since?: number | undefined;
}

/** The readiness for a reason that has lasted this long. */
export function readinessFor({ key, reason, state }: Unready, lastedMs = 0): Required<Readiness> {
  if (typeof key !== "string") return { state, code: key.unclassified, class: "fault", reason };
  const found = reasonOf(key);
  const [code = key] = key.split("/");
  return { state, code, class: found.class === "wait" && lastedMs >= found.withinMs ? "fault" : found.class, reason };
}

/** Each machine's current reason of the class `wait`, and when that reason was first seen on the monotonic clock. */
const waits = defineTimers(() => new Map<string, { readonly key: ReasonKey; readonly at: number }>());

/**
 * Returns a function that classifies a machine's reason. It remembers when each wait began, because a wait that does not end is a fault.
 */
export function createClassifier({
  clock,
  picture,
}: Pick<RuntimeContext, "clock" | "picture">): (machine: string, unready: Unready | undefined) => Readiness {
  const known = waits({ picture });
  return (machine, unready) => {
    if (typeof unready?.key !== "string" || reasonOf(unready.key).class !== "wait") {
      known.delete(machine);
      return unready ? readinessFor(unready) : recovers;
    }
    const { key, since } = unready;
    const last = known.get(machine);
    const at = last?.key === key ? last.at : clock.mono();
    known.set(machine, { key, at });
    return readinessFor(unready, since === undefined ? clock.mono() - at : Math.abs(clock.now() - since));
  };
}

const recovers: Readiness = { state: "recover" };

/** Only faults fail `status --check`. */
export const isFault = (readiness: Readiness): boolean => readiness.class === "fault";
