import { type Stats, statSync } from "node:fs";
import { homedir } from "node:os";
import { resolve } from "node:path";
import { bareValue } from "#adapters/files/decode.ts";
import { FileError, orFileError } from "#adapters/files/error.ts";
import { readTextSync } from "#adapters/files/read.ts";
import { type Reread, Secret } from "#adapters/values.ts";
import { type AccessTrouble, writableByOthers } from "./file-access.ts";

export { Secret } from "#adapters/values.ts";

/** The result of reading a reference: its secret, or why it could not be read. */
export type Referenced = { readonly secret: Secret } | { readonly message: string; readonly fix: string };

const reference = /^\$\{(env|file):([^}]*)\}$/;

/** Whether a text refers to a secret. */
export const isReference = (text: string): boolean => reference.test(text.trim());

/**
 * Reads the secret for `${env:NAME}` or `${file:path}`. Returns `undefined` for any other text. A byte order mark and one line break at the
 * end are not part of the secret.
 *
 * @param from.env where NAME is looked up; @param from.folder the base of a relative path (`~/` is the home folder)
 */
export function readReference(text: string, from: { env: Environment; folder: string }): Referenced | undefined {
  const match = reference.exec(text.trim());
  if (!match) return undefined;
  const name = (match[2] ?? "").trim();
  const path = match[1] === "file" ? absolute(name, from) : undefined;
  const found = path === undefined ? fromEnvironment(name, from.env) : fromFile(path);
  if (typeof found !== "string") return found;
  const value = bareValue(found);
  if (value !== "") return { secret: new Secret(value, path === undefined ? undefined : () => reread(path)) };
  return { message: `${describe(match[1], name)} is empty`, fix: "Write the secret into it" };
}

/** The absolute path of the file in `${file:path}`. `undefined` for any other text. */
export function referredFile(text: string, from: { env: Environment; folder: string }): string | undefined {
  const name = /^\$\{file:([^}]*)\}$/.exec(text.trim())?.[1];
  return name === undefined ? undefined : absolute(name.trim(), from);
}

/** The variables of a process, as in `process.env`. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** Makes a path in the configuration absolute. Relative paths start at `from.folder`, and `~/` is the home folder. */
export function absolute(path: string, from: { env: Environment; folder: string }): string {
  return path.startsWith("~/") ? resolve(from.env.HOME ?? homedir(), path.slice(2)) : resolve(from.folder, path);
}

const describe = (kind: string | undefined, name: string) => (kind === "env" ? `The environment variable ${name}` : `The file ${name}`);

function fromEnvironment(name: string, env: Environment): string | Referenced {
  const value = Object.hasOwn(env, name) ? env[name] : undefined;
  // Node puts this character in place of bytes that are not UTF-8.
  if (value?.includes("\uFFFD"))
    return { message: `The environment variable ${name} is not UTF-8`, fix: "Save the file that sets it as UTF-8" };
  if (value !== undefined) return value;
  return {
    message: `The environment variable ${name} is not set`,
    fix: `Set ${name} before you start Lightsout (for the service: in secrets.env, then restart), or refer to a file: \${file:path}`,
  };
}

/** A file that has changed within this time may be half written. */
const settleMs = 2000;

/** Opens the path again, so a symbolic link that Kubernetes has swapped leads to the new file. */
function reread(path: string): Reread | undefined {
  // A pipe can be read only once.
  if (statOf(path)?.isFile() === false) return undefined;
  const found = fromFile(path);
  if (typeof found !== "string") return { problem: `${found.message}. ${found.fix}` };
  // Checked after the read, so that a write during it shows.
  const changedAt = statOf(path)?.mtimeMs ?? Date.now();
  if (Math.abs(Date.now() - changedAt) < settleMs) return { problem: `The file ${path} has just changed, and will be reloaded shortly` };
  const value = bareValue(found);
  return value === "" ? { problem: `The file ${path} is empty. Write the secret into it` } : { value };
}

function statOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

function fromFile(path: string): string | AccessTrouble {
  const text = orFileError(() => readTextSync(path, "secret"));
  if (!(text instanceof FileError)) return writableByOthers(path) ?? text;
  const why = text.systemCode === "ENOENT" ? "does not exist" : text.systemCode === "EISDIR" ? "is a folder" : text.reason;
  const create = "Create it with the secret as its only content, readable by Lightsout alone (chmod 600)";
  return { message: `The file ${path} ${why}`, fix: text.systemCode ? create : text.hint };
}
