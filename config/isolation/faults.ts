// Keeps what has gone wrong with each of the site's files, and disables a function that keeps ending its process.
import { basename } from "node:path";
import { dayMs, explain, isSameJson, present, readPause, setPause } from "#events";
import { type FileFault, faultsRecord, isResumed } from "#functions/monitoring/supervision/records.ts";
import type { SiteCodeSurroundings } from "./surroundings.ts";

/** What is known of a file when something goes wrong with it. */
export type FileFacts = Pick<FileFault, "digest" | "function" | "isReplacement">;

export interface Faults {
  of(file: string): FileFault | undefined;
  /** Why the file's function is disabled, if it is. Asks the store whether it was resumed. */
  whyDisabled(file: string): Promise<string | undefined>;
  /** @param file empty for the process as a whole */
  noteError(file: string, reason: string, run?: string): void;
  /** @param failsRun a run fails because of it, and so reports it */
  noteDeath(file: string, reason: string, failsRun: boolean): void;
  noteNotLoaded(file: string, reason: string): void;
  noteLoaded(file: string): void;
  disableImport(file: string, reason: string): void;
  /** Until this is called nothing is stored, so that a reload that fails changes nothing. Resolves when all is written. */
  save(): Promise<void>;
}

const maxDeaths = 3;
/** Long enough for a nightly function to be disabled. */
const deathsCountMs = 7 * dayMs;

/** @param factsOf `undefined` for a file that no longer exists */
export async function openFaults(
  { clock, log, mask, store }: SiteCodeSurroundings,
  factsOf: (name: string) => FileFacts | undefined,
): Promise<Faults> {
  const stored = Object.entries((await faultsRecord.get(store)) ?? {});
  const faults = new Map(stored.filter(([name, { digest }]) => name === "" || factsOf(name)?.digest === digest));
  const unsaved = new Set(stored.flatMap(([name]) => (faults.has(name) ? [] : name)));
  let saving: Promise<void> | undefined;

  /** A disabled function is paused, so that all instances refuse its events. A person's own pause is left as it is. */
  async function updatePause(before: FileFault | undefined, now: FileFault | undefined): Promise<void> {
    const id = now?.function ?? before?.function;
    const pause = id === undefined ? undefined : await readPause(store, id);
    if (id !== undefined && pause?.isPaused && pause.disabledCode !== undefined && now?.is !== "disabled")
      await setPause(store, id, { isPaused: false, by: "Lightsout", since: new Date(clock.now()).toISOString() });
    if (id !== undefined && !pause?.isPaused && now?.is === "disabled" && !isResumed(now, pause))
      await setPause(store, id, { isPaused: true, by: "Lightsout", since: now.since, reason: now.reason, disabledCode: now.digest });
  }

  async function saveAll(): Promise<void> {
    for (const name of [...unsaved]) {
      const fault = faults.get(name);
      await updatePause((await faultsRecord.get(store))?.[name], fault);
      await faultsRecord.change(store, ({ [name]: before, ...others } = {}) =>
        isSameJson(before, fault) ? undefined : { ...others, ...(fault && { [name]: fault }) },
      );
      if (faults.get(name) === fault) unsaved.delete(name);
    }
  }

  // A store that cannot be written is reported by itself. What is left is saved with the next fault.
  const save = (): Promise<void> => {
    saving = (saving ?? Promise.resolve())
      .then(saveAll)
      .catch((error) => log.note("warn", `the faults of the site's functions could not be saved: ${explain(error)}`));
    return saving;
  };

  const of = (file: string): FileFault | undefined => faults.get(basename(file));

  function set(file: string, given: (Pick<FileFault, "is" | "reason"> & Partial<FileFault>) | undefined): void {
    const change = given && { ...given, reason: mask(given.reason) };
    const name = basename(file);
    const [facts = { digest: "" }, since] = [factsOf(name), new Date(clock.now()).toISOString()];
    if (change) faults.set(name, { ...facts, since, ...present({ deaths: of(file)?.deaths }), ...change });
    else faults.delete(name);
    unsaved.add(name);
    if (change)
      log.note(
        "error",
        `${facts.function ?? (name || "the site's functions")}${change.is === "disabled" ? " is disabled" : ""}: ${change.reason}`,
      );
    if (saving) void save();
  }

  return {
    of,
    save,
    async whyDisabled(file) {
      const fault = of(file);
      if (fault?.is !== "disabled") return undefined;
      if (fault.function === undefined || !isResumed(fault, await readPause(store, fault.function))) return fault.reason;
      set(file, undefined);
      return undefined;
    },
    noteError(file, reason, run) {
      if (of(file)?.is !== "disabled" && of(file)?.is !== "not-loaded") set(file, { is: "error", reason, ...present({ run }) });
    },
    noteDeath(file, reason, failsRun) {
      if (of(file)?.is === "disabled") return;
      const deaths = [...(of(file)?.deaths ?? []).filter((at) => clock.now() - at < deathsCountMs), clock.now()];
      if (deaths.length < maxDeaths) set(file, { is: failsRun ? "counted" : "error", reason, deaths });
      else set(file, { is: "disabled", reason: `it has ended its process ${deaths.length} times. The last time, ${reason}`, deaths });
    },
    noteNotLoaded(file, reason) {
      if (of(file)?.is !== "disabled" && of(file)?.reason !== mask(reason)) set(file, { is: "not-loaded", reason });
    },
    noteLoaded(file) {
      if (of(file)?.is === "not-loaded") set(file, undefined);
    },
    disableImport: (file, reason) => set(file, { is: "disabled", reason, isAtImport: true }),
  };
}
