import { dirname, resolve } from "node:path";
import { type InventoryFile, readInventory, type WrittenInventory } from "./inventory-file.ts";
import { isRawMap, type Raw, readDocument } from "./schema/document.ts";
import { findDuplicates } from "./schema/duplicates.ts";
import { readTrusted } from "./schema/file-access.ts";
import { findings } from "./schema/findings.ts";
import { imageUrls } from "./schema/firmware.ts";
import type { Readings } from "./schema/machines-csv.ts";
import type { MachineConfig } from "./schema/merge.ts";
import { foreignPrograms } from "./schema/outlet-programs.ts";
import { contentProblems, fileProblems, withPaths } from "./schema/paths.ts";
import { ConfigError, type ConfigFinding, type FileProblem } from "./schema/problem.ts";
import { type Config, configSchema } from "./schema/schema.ts";
import { absolute, type Environment, isReference, readReference, referredFile, Secret } from "./schema/secret.ts";
import { createTexts } from "./schema/texts.ts";

export { ConfigError } from "./schema/problem.ts";

// The maximum number of reported problems. Nobody reads more, and locating each one takes longer in a larger file.
const most = 200;

/** The value of a missing environment variable, if that is allowed with `unset`. */
export const notSetHere = "not set here";

/** Stands for every secret in an offline check. Its length and form suit all devices, also as the password of Wake-on-LAN. */
const anySecret = "00:00:00:00";

/** A valid configuration. */
export interface LoadedConfig {
  /** The absolute path of the file. */
  readonly file: string;
  /** All defaults are applied, and all paths are absolute. */
  readonly config: Config;
  readonly inventory: InventoryFile;
  /** The files from which secrets were read. */
  readonly secretFiles: ReadonlySet<string>;
  /** What was read, but may not be meant. */
  readonly warnings: readonly FileProblem[];
  /** The columns of the CSV file that are not read. */
  readonly unread: readonly string[];
}

interface LoadOptions {
  /** Where `${env:NAME}` is looked up. */
  readonly env: Environment;
  /** Whether environment variables may be missing, because they are only set where Lightsout is started. */
  readonly unset?: boolean;
  /** Only to check the text on another host: no reference is read, named files may be absent, and anybody may own the files. */
  readonly offline?: { onReference(text: string): void };
  /** Called with each file that the configuration consists of, before it is read. */
  readonly onFile?: (file: string) => void;
  /** Replaces the machines in the file. The file's own pools take precedence over the pools given here. */
  readonly instead?: WrittenInventory;
  /** The content of the CSV file with the machines; default: what is in the file. */
  readonly csv?: Uint8Array;
  /** The secrets of files that are not written yet, by their absolute paths. */
  readonly unsaved?: ReadonlyMap<string, string>;
}

/**
 * Reads a configuration file. Throws `ConfigError` (`LO_CONFIG`) with every problem found, each with line, column and fix. Refuses the file
 * if others can change it, or any file that it names: whoever can write it controls the power of every machine.
 */
export function loadConfig(path: string, options: LoadOptions): LoadedConfig {
  const file = resolve(path);
  options.onFile?.(file);
  const read = readTrusted(file, {
    kind: "configuration",
    name: path,
    anyOwner: options.offline !== undefined,
    whenAbsent: "Create it with lightsout init, or specify another file with --config",
  });
  if ("message" in read) throw new ConfigError(path, [{ file: path, line: 1, column: 1, path: "", ...read }]);
  return { file, ...parse(read.bytes, { ...options, file: path, folder: dirname(file) }) };
}

/**
 * Parses the text of a configuration. Throws `ConfigError` as `loadConfig` does.
 *
 * @param from.file the file name in messages; @param from.folder the base of relative paths. Files that Lightsout writes are relative to
 * `from.env.STATE_DIRECTORY` instead, if that is set
 */
export const parseConfig = (text: Uint8Array | string, from: Source): Config =>
  parse(typeof text === "string" ? Buffer.from(text) : text, from).config;

type Source = LoadOptions & { readonly file: string; readonly folder: string };

/**
 * 0.5.0 skipped some CSV columns, such as those of `firmware`. If a configuration is valid only without them, the columns of as few keys as
 * possible are skipped again, and the errors become warnings.
 */
function parse(bytes: Uint8Array, from: Source): Omit<LoadedConfig, "file"> {
  const newColumns = new Map<string, string | undefined>();
  try {
    return parseMarkers(bytes, from, ({ name, path }) => {
      newColumns.set(name, path[0]);
      return false;
    });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const keys = [...new Set(newColumns.values())];
    for (const skipped of [...keys.map((key) => [key]), ...(keys.length > 1 ? [keys] : [])]) {
      const loaded = unlessInvalid(() => parseMarkers(bytes, from, ({ path }) => skipped.includes(path[0])));
      if (!loaded) continue;
      const names = [...newColumns].flatMap(([name, key]) => (skipped.includes(key) ? name : []));
      const effect = `Until this is fixed, these columns are not read for any machine: ${names.join(", ")}`;
      const warnings = error.problems.slice(0, 20).map((problem) => ({ ...problem, message: `${problem.message}. ${effect}` }));
      return { ...loaded, warnings: [...warnings, ...loaded.warnings] };
    }
    throw error;
  }
}

function unlessInvalid<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof ConfigError) return undefined;
    throw error;
  }
}

/**
 * 0.4.0 read a pool `tbd` in a CSV file as empty, so its machines may depend on the default pool. If a configuration is valid only with
 * such markers as empty cells, it is read that way, and the warnings say so.
 */
function parseMarkers(bytes: Uint8Array, from: Source, skips: Readings["skips"]): Omit<LoadedConfig, "file"> {
  let hasKeptMarker = false;
  const mayKeepMarker = () => {
    hasKeptMarker = true;
    return true;
  };
  try {
    return parseWith(bytes, from, { mayKeepMarker, skips });
  } catch (error) {
    if (!hasKeptMarker || !(error instanceof ConfigError)) throw error;
    const loaded = unlessInvalid(() => parseWith(bytes, from, { mayKeepMarker: () => false, skips }));
    if (loaded) return loaded;
    throw error;
  }
}

function parseWith(bytes: Uint8Array, from: Source, readings: Readings): Omit<LoadedConfig, "file"> {
  const document = readDocument(from.file, bytes);
  if (document.value === undefined) throw new ConfigError(from.file, document.problems);
  const written = from.instead ? { ...document, value: withInventory(document.value, from.instead) } : document;
  const { inventory, locate, machines, problems: inMachines, unread, warnings } = readInventory(written, bytes, { ...from, readings });
  const found: ConfigFinding[] = [];
  const secretFiles = new Set<string>();
  const refer = (text: string) => {
    if (from.offline && isReference(text)) {
      from.offline.onReference(text.trim());
      return { secret: new Secret(anySecret) };
    }
    const file = referredFile(text, from);
    if (file !== undefined) secretFiles.add(file);
    const unsaved = file === undefined ? undefined : from.unsaved?.get(file);
    if (unsaved !== undefined) return { secret: new Secret(unsaved) };
    const secret = readReference(text, from);
    const isUnset = from.unset && secret && !("secret" in secret) && file === undefined;
    return isUnset ? { secret: new Secret(notSetHere) } : secret;
  };
  const texts = createTexts(isRawMap(written.value) ? { ...written.value, machines } : written.value, refer, found);
  const merged: MachineConfig[] = [];
  const elsewhere = from.instead !== undefined || inventory.file !== from.file;
  if (elsewhere) found.push(...foreignPrograms(document.value, { ...(isRawMap(written.value) && written.value), machines }));
  const parsed = configSchema({
    elsewhere,
    inherited: texts.inherited,
    onMerged(machine, index) {
      merged[index] = machine;
      texts.settle(machine, index);
    },
  }).safeParse(texts.revealed);
  if (!parsed.success) found.push(...findings(parsed.error));
  found.push(...findDuplicates(texts.machines, merged, (path) => locate({ path, message: "", fix: "" }).line));
  const config = parsed.success
    ? withPaths(parsed.data, {
        given: (path) => absolute(path, from),
        kept: (path) => absolute(path, { ...from, folder: stateFolder(from) }),
      })
    : undefined;
  if (config) found.push(...(from.offline ? contentProblems : fileProblems)(config));

  const problems = [...document.problems, ...inMachines];
  const taken = new Set(problems.map(place));
  for (const problem of found.slice(0, most).map(locate)) if (!taken.has(place(problem))) problems.push(problem);
  if (!config || problems.length > 0) throw new ConfigError(from.file, problems);
  const urls = imageUrls({ ...(isRawMap(written.value) && written.value), machines }).map(locate);
  return { config, inventory, secretFiles, warnings: [...warnings, ...urls], unread };
}

function withInventory(value: Raw, { machines, pools }: WrittenInventory): Raw {
  if (!isRawMap(value)) return value;
  const byName = Object.fromEntries(machines.map((machine) => [String(isRawMap(machine) && machine.name), machine]));
  return { ...value, machines: byName, pools: { ...(isRawMap(pools) && pools), ...(isRawMap(value.pools) && value.pools) } };
}

/**
 * The folder for files that Lightsout writes: the one that systemd created for it (`StateDirectory=`, systemd.exec(5)), or else the folder
 * of the configuration.
 */
export const stateFolder = ({ env, folder }: { env: Environment; folder: string }): string => env.STATE_DIRECTORY?.split(":")[0] || folder;

const place = ({ column, file, line, path }: FileProblem) => `${file}:${line}:${column} ${path}`;
