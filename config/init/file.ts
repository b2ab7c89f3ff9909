import { chmod, chown, realpath, rename, rm, stat } from "node:fs/promises";
import { dirname, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { decodeText } from "#adapters/files/decode.ts";
import { type FileError, isAbsent } from "#adapters/files/error.ts";
import type { FileKind } from "#adapters/files/kinds.ts";
import { readBytes } from "#adapters/files/read.ts";
import { writeFresh } from "#adapters/private-file.ts";
import { LightsoutError } from "#events";
import { parseConfig } from "../load.ts";
import { withMachineCsv } from "../schema/machines-csv.ts";
import type { Config } from "../schema/schema.ts";
import { absolute, type Environment } from "../schema/secret.ts";
import { type Entry, parseWritten, withEntry } from "./edit.ts";

/** A configuration that is being written. It is valid after every change. */
export interface Draft {
  /** The CSV file with the machines, if the configuration names one. Entries go there. */
  readonly csv: string | undefined;
  /** `undefined` while a new file has no machine. Environment variables may be missing: they may only be set where Lightsout is started. */
  readonly config: Config | undefined;
  /** Throws `ConfigError` with the lines that refer to a missing environment variable. */
  requireSecrets(): void;
  /** Throws `ConfigError`, and changes nothing, if the result would not be valid. */
  enter(entry: Entry): void;
  /** Returns a function that undoes all later entries. */
  mark(): () => void;
  /** Writes the file, if something was entered. Refuses if somebody else has changed it meanwhile. */
  save(): Promise<void>;
}

/** Throws `LO_INIT_EXISTS` if the file exists without `add`, `LO_INIT_ABSENT` if it is missing with `add`, and `ConfigError`. */
export async function openDraft(file: string, add: boolean, env: Environment): Promise<Draft> {
  const before = await readIfThere(file, "configuration");
  if (before && !add) {
    throw new LightsoutError("LO_INIT_EXISTS", `${file} exists already and is not overwritten`, {
      hint: "Add a machine to it with --add, or name another file with --out",
    });
  }
  if (!before && add) {
    throw new LightsoutError("LO_INIT_ABSENT", `${file} does not exist, so nothing can be added to it`, {
      hint: "Leave out --add to create it",
    });
  }
  const from = { file, folder: dirname(file), env };
  let config = before && parseConfig(before, { ...from, unset: true });
  const listed = before && parseWritten(textOf(before)).get("machines");
  const csv = typeof listed === "string" && listed !== "" ? absolute(listed, from) : undefined;
  const parse = (bytes: Buffer, unset: boolean) =>
    csv === undefined ? parseConfig(bytes, { ...from, unset }) : parseConfig(before ?? "", { ...from, unset, csv: bytes });
  let saved = csv === undefined ? before : await readIfThere(csv, "inventory");
  let content = saved ?? Buffer.from(head(file));
  return {
    csv,
    get config() {
      return config;
    },
    requireSecrets: () => void parse(content, false),
    enter(entry) {
      const next = Buffer.from(csv === undefined ? withEntry(textOf(content), entry) : withMachineCsv(content, entry.name, entry.keys));
      config = parse(next, true);
      content = next;
    },
    mark() {
      const marked = { config, content };
      return () => {
        ({ config, content } = marked);
      };
    },
    async save() {
      if (!config || content === saved) return;
      const target = csv ?? file;
      if ((await readIfThere(target, csv === undefined ? "configuration" : "inventory"))?.toString() !== saved?.toString()) {
        throw new LightsoutError("LO_INIT_FILE", `${target} was changed while init ran, and is not overwritten`, {
          hint: "Run it again, with --add",
        });
      }
      await replaceFile(target, content);
      saved = content;
    },
  };
}

/**
 * The text of a new file without machines. Its first line tells editors where the JSON Schema is, which is part of the program: a relative
 * path if it is below the file's folder, else a URL.
 */
const head = (file: string) => `# yaml-language-server: $schema=${schemaFrom(file)}
# Written by \`lightsout init\`. With it Lightsout only observes, and shows what it would have done.
# Check it, then run \`lightsout doctor\`, then \`lightsout serve\`. config/example.yaml has every key.

site: default                    # part of every subject and id: change it now, not later

trust: observe                   # observe: only show; ask: a person decides; auto: act

# cluster:                       # without it Lightsout does not see which machines are lost
#   kubeconfig: ~/.kube/config   # for the account in deploy/kubernetes/rbac.yaml

# A machine may also have: role: control-plane (default: worker), pool, gpus, rack, and node (its Kubernetes Node, if that has another name).
machines:
`;

function schemaFrom(file: string): string {
  const schema = new URL("../lightsout.schema.json", import.meta.url);
  const way = relative(dirname(resolve(file)), fileURLToPath(schema));
  return /^\.\.|\s/.test(way) ? schema.href : `./${way}`;
}

const textOf = (bytes: Uint8Array): string => decodeText(bytes, "configuration").text;

const readIfThere = (file: string, kind: FileKind): Promise<Buffer | undefined> =>
  readBytes(file, kind).catch((error: FileError) => {
    if (isAbsent(error)) return undefined;
    const hint = error.systemCode ? "Name another file with --out" : error.hint;
    throw new LightsoutError("LO_INIT_FILE", error.message, { hint, cause: error });
  });

/** Replaces a file atomically: readers see either the old or the new text. Mode and owner are kept. Only this user can read a new file. */
async function replaceFile(file: string, text: Uint8Array): Promise<void> {
  const target = await realpath(file).catch(() => file);
  const before = await stat(target).catch(() => undefined);
  const fresh = `${target}.new-${process.pid}`;
  try {
    await writeFresh(fresh, text);
    if (before) {
      await chmod(fresh, before.mode & 0o7777);
      // Only root may change the owner. Any other user already owned the file, or could not write to the folder.
      await chown(fresh, before.uid, before.gid).catch(() => undefined);
    }
    await rename(fresh, target);
  } catch (cause) {
    await rm(fresh, { force: true });
    const code = (cause as NodeJS.ErrnoException).code ?? String(cause);
    throw new LightsoutError("LO_INIT_FILE", `${file} cannot be written (${code})`, {
      hint: "Name a file in a folder where this user may write",
      cause,
    });
  }
}
