import { dirname, resolve } from "node:path";
import { FileError, orFileError } from "#adapters/files/error.ts";
import { readTextSync } from "#adapters/files/read.ts";
import { hidden } from "#adapters/machineconfig/arguments.ts";
import { parseDocuments } from "#adapters/machineconfig/documents.ts";
import { copiesIn } from "#adapters/machineconfig/followed.ts";
import { shownDocuments } from "#adapters/machineconfig/hide.ts";
import { isObject } from "#events";
import { ConfigError, loadConfig, notSetHere } from "../../load.ts";
import { readDocument } from "../../schema/document.ts";
import { namedFiles } from "../../schema/paths.ts";
import type { FileProblem } from "../../schema/problem.ts";
import type { Config } from "../../schema/schema.ts";
import { absolute, type Environment, readReference, referredFile, Secret } from "../../schema/secret.ts";
import { type Scrubber, stringsIn } from "../../scrubber.ts";
import { maskConfig } from "./mask-config.ts";

export interface ConfigurationPart {
  /** Absent if the file is invalid. */
  readonly config?: Config;
  /** References that cannot be read here, so the scrubber does not know their secrets. */
  readonly unread: readonly string[];
  readonly shown: { readonly written: unknown; readonly problems: readonly FileProblem[] };
}

/** Reads a configuration, even an invalid one, and teaches the scrubber every secret to which it leads. */
export function readConfiguration(file: string, env: Environment, scrubber: Scrubber): ConfigurationPart {
  const text = readTextSync(file, "configuration");
  const written = maskConfig(readDocument(file, Buffer.from(text)).value, scrubber);
  const from = { env, folder: dirname(resolve(file)) };
  const unread = addReferences(text, from, scrubber);
  try {
    const { config, warnings } = loadConfig(file, { env, unset: true });
    addSecrets(config, scrubber);
    for (const { at, path, secret } of namedFiles(config)) if (secret && at[1] !== "embedded") addFile(path, scrubber);
    for (const { talos } of config.machines) for (const path of talos?.copies ? copiesIn(talos.copies) : []) addFile(path, scrubber);
    // Loading has resolved the references with placeholders.
    const unset = unread.filter((reference) => !reference.includes("<"));
    return { config, unread: unset, shown: { written, problems: warnings.map(withoutValues) } };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    // Without a valid configuration, credential files can only be told by their names.
    const paths = text.split(/[\s,"'[\]{}]+/).filter((word) => /(config|\.ya?ml|\.key|\.pem)$/.test(word));
    for (const path of new Set(paths.map((word) => absolute(word, from)))) if (path !== resolve(file)) addFile(path, scrubber);
    return { unread, shown: { written, problems: error.problems.map(withoutValues) } };
  }
}

/** A rejected value can be a password in the wrong place, such as the wrong column of a CSV file. */
const withoutValues = (problem: FileProblem): FileProblem => ({ ...problem, message: problem.message.replace(/".*"/s, hidden) });

/** Searches the text, which need not be YAML. Returns the references that cannot be read. */
function addReferences(text: string, from: { env: Environment; folder: string }, scrubber: Scrubber): string[] {
  const unread: string[] = [];
  for (const reference of new Set(text.replace(/^ *#.*/gm, "").match(/\$\{(env|file):[^}\n]*\}/g))) {
    const path = referredFile(reference, from);
    // A file with unsafe permissions is refused as a reference, but still holds a secret.
    if (path !== undefined) scrubber.add(readIfPossible(path).trim());
    const found = readReference(reference, from);
    if (found && "secret" in found) scrubber.add(found.secret.reveal());
    else unread.push(reference);
  }
  return unread;
}

function addSecrets(value: unknown, scrubber: Scrubber): void {
  if (value instanceof Secret) {
    if (value.reveal() !== notSetHere) scrubber.add(value.reveal());
  } else if (typeof value === "object" && value !== null) {
    for (const item of Object.values(value)) addSecrets(item, scrubber);
  }
}

function readIfPossible(path: string): string {
  const text = orFileError(() => readTextSync(path, "login"));
  return text instanceof FileError ? "" : text;
}

/** Learns what `config show` would hide in a kubeconfig, talosconfig or machine configuration, and all of any other file. */
function addFile(path: string, scrubber: Scrubber): void {
  const text = readIfPossible(path);
  try {
    const documents = parseDocuments(text);
    // A kubeconfig has its credentials below `users`.
    const shown = new Set(stringsIn(shownDocuments(documents.filter(isObject).map((document) => ({ ...document, users: [] })))));
    for (const value of stringsIn(documents)) if (!shown.has(value)) scrubber.addText(value);
  } catch {
    scrubber.add(text);
  }
}
