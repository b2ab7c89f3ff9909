// Loads the site's functions in child processes. The server never imports a site's file.
import { totalmem } from "node:os";
import { basename } from "node:path";
import {
  explain,
  type FunctionSpec,
  humanDuration,
  isSameJson,
  LightsoutError,
  milliseconds,
  present,
  singleRecord,
  systemClock,
  withinOr,
} from "#events";
import { builtinFunctions } from "#functions/builtin.ts";
import type { Config } from "../schema/schema.ts";
import { runningBuild } from "../version.ts";
import { type FileFacts, openFaults } from "./faults.ts";
import { functionFiles } from "./function-files.ts";
import { digestOf, readSources } from "./function-sources.ts";
import { createGroup, type Group } from "./group.ts";
import { notStartedError } from "./handshake.ts";
import type { FunctionDescription, Limits } from "./protocol.ts";
import { withOwnFunctions } from "./replacements.ts";
import { type CodeAccess, createEventStandIns, functionStandIn } from "./stand-ins.ts";
import type { SiteCodeSurroundings } from "./surroundings.ts";

export type SiteCodeConfig = Pick<Config, "functions" | "functionLimits">;

export interface SiteCode {
  /** The built-in functions, and stand-ins for the site's. A file that cannot be loaded keeps the function that it had last. */
  readonly functions: readonly FunctionSpec[];
  /** Why files could not be loaded, by path. */
  readonly failures: ReadonlyMap<string, Error>;
  /**
   * Set if the files were not loaded, because the handshake failed. The functions are then the stored ones, which may be outdated, so their
   * runs wait for a reload. `startable` resolves when a child has started after all.
   */
  readonly unloaded: { readonly error: LightsoutError; readonly startable: Promise<void> } | undefined;
  /** Why some or all of the functions have no child now. */
  startFailure(): LightsoutError | undefined;
  /** Whether the file was left out because it had been disabled before. */
  wasDisabled(file: string): boolean;
  /** Stores the functions and their faults. Call it when they are in use. */
  save(): Promise<void>;
  close(): Promise<void>;
}

/** The last description of each file, by name. With it, the events of a broken file are still accepted, and its open runs stay known. */
const descriptionsRecord = singleRecord<Readonly<Record<string, FunctionDescription>>>("seen", "functions.descriptions");

function limitsOf({ busy = "30s", memory }: NonNullable<Config["functionLimits"]> = {}): Limits {
  const hostBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return { busyMs: milliseconds(busy), memoryBytes: memory === undefined ? Math.min(2 ** 31, hostBytes / 2) : memory * 2 ** 20 };
}

const isReplacement = ({ on, options }: FunctionDescription): boolean =>
  builtinFunctions.some((builtin) => builtin.id === options.id && "builtin" in on && on.builtin === builtin.on.type);

/** A file that has never been loaded may be meant to replace a built-in function, which must then not act in its place. */
function guessReplacement(file: string): FunctionDescription | undefined {
  const id = /\bid:\s*["']([a-z-]+)["']/.exec(readSources(file)[0] ?? "")?.[1];
  const builtin = builtinFunctions.find((one) => one.id === id);
  if (!builtin) return undefined;
  const { acts, aim, certain, keeps, recovery, revision, timeout } = builtin;
  const options = { id: builtin.id, acts, aim, certain, keeps, recovery, revision, timeout, uses: [], limit: undefined };
  return { options, on: { builtin: builtin.on.type }, callbacks: [], events: [] };
}

/** What open runs and guards rely on. The rest may differ when a child is started again after an edit. */
const essenceOf = ({ on, options: { declaration: _lines, digest: _, ...options } }: FunctionDescription): unknown => ({ on, options });

function handshake(group: Group, { startWithinMs }: SiteCodeSurroundings): Promise<LightsoutError | undefined> {
  if (startWithinMs === undefined) return group.start();
  const late = notStartedError(`its process did not respond within ${humanDuration(startWithinMs)}`);
  return withinOr(systemClock, startWithinMs, group.start(), late);
}

/** Stands in for a group whose files were not loaded. */
const unusable = (group: Group, error: LightsoutError): Group => ({
  ...group,
  startFailure: () => error,
  open: () => Promise.reject(error),
});

export async function openSiteCode(config: SiteCodeConfig, surroundings: SiteCodeSurroundings): Promise<SiteCode> {
  const { log, store } = surroundings;
  const files = config.functions === undefined ? [] : functionFiles(config.functions);
  const digests = new Map(files.map((file) => [basename(file), digestOf(file)]));
  const stored = (files.length > 0 && (await descriptionsRecord.get(store))) || {};
  const earlier = new Map(files.map((file) => [basename(file), stored[basename(file)] ?? guessReplacement(file)]));
  const described = new Map<string, FunctionDescription>();
  const factsOf = (name: string): FileFacts | undefined => {
    const [digest, description] = [digests.get(name), described.get(name) ?? earlier.get(name)];
    const replaces = description && isReplacement(description) && { isReplacement: true as const };
    return digest === undefined ? undefined : { digest, ...present({ function: description?.options.id }), ...replaces };
  };
  const faults = await openFaults(surroundings, factsOf);

  const newGroup = (): Group =>
    createGroup(
      { folder: config.functions ?? "", build: runningBuild, ...limitsOf(config.functionLimits) },
      {
        faults,
        eventOf: (description, file) => eventOf(description, file),
        onOutput: (line) => log.note("info", surroundings.mask(line), { from: "functions" }),
        checkLoaded(file, description) {
          const known = described.get(basename(file));
          if (!known || isSameJson(essenceOf(known), essenceOf(description))) return;
          throw new LightsoutError("LO_FUNCTION", `${file} has changed since it was loaded`, { hint: "Run lightsout reload" });
        },
      },
    );
  // Replacements have a child of their own, because every death delays the other runs of its child.
  const groups = { added: newGroup(), replacement: newGroup() };
  const kindOf = (file: string): keyof typeof groups => (factsOf(basename(file))?.isReplacement ? "replacement" : "added");
  const access: CodeAccess = { faults, groupOf: (file) => groups[kindOf(file)], machineCount: surroundings.machineCount };
  const eventOf = createEventStandIns(access);

  // All files are imported in one child first: only then is it known which are replacements, and whether two of them clash.
  const first = newGroup();
  const failures = new Map<string, Error>();
  const disabledBefore = new Set(files.filter((file) => faults.of(file)?.is === "disabled"));
  let startError = files.length > 0 ? await handshake(first, surroundings) : undefined;
  for (const file of files) {
    if (startError) break;
    try {
      const disabled = await faults.whyDisabled(file);
      if (disabled !== undefined) throw new LightsoutError("LO_FUNCTION", `${file} is disabled, because ${disabled}`);
      described.set(basename(file), (await first.open(file)).description);
    } catch (error) {
      startError = first.startFailure();
      if (!startError) failures.set(file, error as Error);
    }
  }
  const loaded = files.filter((file) => described.has(basename(file)));
  const [kind, otherKind] = new Set(loaded.map(kindOf));
  if (startError) Object.assign(groups, { added: unusable(first, startError), replacement: unusable(first, startError) });
  else if (kind && !otherKind) groups[kind] = first;
  else await first.close();
  // A failure is noted as a fault, and the function's next run tries again.
  for (const file of loaded)
    access
      .groupOf(file)
      .open(file)
      .catch(() => undefined);

  const ids = new Set(described.values().map(({ options }) => options.id));
  for (const file of files.filter((one) => !described.has(basename(one)))) {
    const last = earlier.get(basename(file));
    if (!last || ids.has(last.options.id)) continue;
    ids.add(last.options.id);
    described.set(basename(file), { ...last, options: { ...last.options, file, digest: digests.get(basename(file)) } });
  }
  const known = files.flatMap((file) => described.get(basename(file)) ?? []);
  // Triggers first, because only their definitions have schedules and chat commands.
  for (const { on, options } of known) eventOf(on, options.file ?? "");
  const own = known.map((one) => functionStandIn(access, one, (event) => eventOf(event, one.options.file ?? "")));

  return {
    functions: withOwnFunctions(own),
    failures,
    unloaded: startError && { error: startError, startable: first.started },
    startFailure: () => groups.replacement.startFailure() ?? groups.added.startFailure(),
    wasDisabled: (file) => disabledBefore.has(file),
    async save() {
      const all = Object.fromEntries(described);
      await descriptionsRecord
        .change(store, (before = {}) => (isSameJson(before, all) ? undefined : all))
        .catch((error) => log.note("warn", `the site's functions could not be saved for the next start: ${explain(error)}`));
      await faults.save();
    },
    close: async () => void (await Promise.all(Object.values(groups).map((group) => group.close()))),
  };
}
