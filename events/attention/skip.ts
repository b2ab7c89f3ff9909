import { createSettling, type Input, storeChanges } from "../runtime/controller/inputs.ts";
import { activeSettings } from "../state/settings.ts";
import { workersOf } from "../store/leases.ts";
import { isSameJson } from "../util/json.ts";
import type { AttentionOptions } from "./update.ts";
import { untilForgottenMs } from "./waits.ts";

/** Knows when an update would leave the attention list empty, so that a quiet fleet is not read again and again. */
export interface UpdateSkipper {
  /** What the derived sources depend on. Call `noteChange` when one of them changes, or a source fails. */
  readonly inputs: readonly Input[];
  noteChange(): void;
  /** Returns for how long no update is needed if nothing changes, which is 0 if one is needed now. */
  skipsForMs(): Promise<number>;
  /** @param dueInMs when a problem that is not listed yet will have lasted long enough */
  noteUpdate(dueInMs: number): void;
}

/** Without `options.derived`, no update is skipped. */
export function createUpdateSkipper(options: AttentionOptions): UpdateSkipper {
  const { derived, runtime } = options;
  const { clock, picture, store } = runtime;
  const settling = createSettling(clock);
  const polled = [
    ...Object.entries(options.problems ?? {}).flatMap(([name, find]) => (derived?.sources.has(name) ? [] : find)),
    ...Object.values(options.sources ?? {}),
    async () => [...(options.ownProblems?.() ?? []), ...(options.own?.() ?? [])],
  ];
  let workers: readonly string[] = [];

  /** The update asks a source that fails again, and reports it. */
  const hasFindings = async (): Promise<boolean> => {
    try {
      for (const find of polled) if ((await find())?.length) return true;
      return false;
    } catch {
      return true;
    }
  };

  return {
    inputs: derived ? [...storeChanges(runtime), derived.nodes] : [],
    noteChange: settling.noteChange,
    async skipsForMs(): Promise<number> {
      const resyncInMs = settling.currentForMs();
      if (!derived || resyncInMs === 0) return 0;
      // How urgent an entry is depends on time and on pods.
      if ((await picture.records("attention")).size > 0) return 0;
      const before = workers;
      workers = await workersOf(store);
      if (!isSameJson(workers, before) || (await hasFindings())) return 0;
      const settings = activeSettings(await picture.records("settings"), clock.now(), clock);
      return Math.max(0, Math.min(resyncInMs, untilForgottenMs(settings, clock.now())));
    },
    noteUpdate(dueInMs: number): void {
      settling.noteResult();
      if (Number.isFinite(dueInMs)) settling.noteChange();
    },
  };
}
