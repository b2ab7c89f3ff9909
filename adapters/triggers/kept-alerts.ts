import { dayMs, isSameJson, type RuntimeContext, type SingleRecord } from "#events";

/** One mistake in a rule can affect every alert of a hall, and some of them show what is wrong. */
export const maxKept = 50;
/** A sender may never say that an alert is resolved. It repeats one that still fires, by default every four hours. */
const keptMs = dayMs;

/** What is wrong with alerts that are firing. */
export interface KeptAlerts<Finding> {
  /** Stores findings by the fingerprints of their alerts. `undefined` removes an alert's finding. */
  note(runtime: Pick<RuntimeContext, "clock" | "store">, findings: ReadonlyMap<string, Finding | undefined>): Promise<void>;
  current(runtime: Pick<RuntimeContext, "clock" | "picture">): Promise<Finding[]>;
}

/** The stored findings. `at` is when each alert arrived last. */
export type StoredAlerts<Finding> = readonly { readonly id: string; readonly problem: Finding; readonly at: number }[];

/** Keeps the findings about the newest alerts in one record. */
export function keptAlerts<Finding>(record: SingleRecord<StoredAlerts<Finding>>): KeptAlerts<Finding> {
  return {
    async note({ clock, store }, findings) {
      const at = clock.now();
      const fresh = [...findings].flatMap(([id, problem]) => (problem ? [{ id, problem, at }] : []));
      await record.change(store, (before = []) => {
        const next = [...fresh, ...before.filter(({ id }) => !findings.has(id))].slice(0, maxKept);
        return isSameJson(before, next) ? undefined : next;
      });
    },
    async current({ clock, picture }) {
      const kept = (await record.inPicture(picture)) ?? [];
      return kept.filter(({ at }) => clock.now() - at < keptMs).map(({ problem }) => problem);
    },
  };
}
