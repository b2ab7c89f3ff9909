// The setup folder is the folder from which the service was installed. Its files stay there, but the service uses copies of them.
import { createHash } from "node:crypto";
import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { chmod } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { z } from "zod";
import type { Advice, ConfigRequest } from "#adapters/cli/config-hooks.ts";
import { readBytesSync, readTextSync } from "#adapters/files/read.ts";
import { writePrivate } from "#adapters/private-file.ts";
import { listed, shellWord } from "#events";
import { type LoadedConfig, loadConfig } from "../../load.ts";
import { isRawMap, readDocument } from "../../schema/document.ts";
import { namedFiles } from "../../schema/paths.ts";
import type { Config } from "../../schema/schema.ts";
import { type Environment, referredFile } from "../../schema/secret.ts";
import { isInside } from "../copy-functions.ts";
import { type Change, type Host, ifPossible } from "./host.ts";
import { service } from "./paths.ts";

const recordSchema = z.object({ site: z.string(), file: z.string(), folderId: z.string(), sha256: z.string() });

/** What can be read of a configuration that may be invalid, unreadable or absent. */
export interface SiteFiles {
  readonly file: string;
  readonly site: string | undefined;
  readonly config: Config | undefined;
  /** The configuration, and the files and folders that it reads. */
  readonly inputs: readonly string[];
}

export function readSiteFiles(file: string, env: Environment): SiteFiles {
  const inputs = [file];
  const onReference = (text: string): void => void inputs.push(referredFile(text, { env, folder: dirname(file) }) ?? file);
  const onFile = (path: string): void => void inputs.push(path);
  const config = ifPossible(() => loadConfig(file, { env, offline: { onReference }, onFile }).config);
  if (!config) return { file, site: ifPossible(() => writtenSite(file)), config, inputs };
  const named = namedFiles(config).filter(({ needed, path }) => needed !== "made" || path === config.cluster?.kubeconfig);
  return { file, site: config.site, config, inputs: [...inputs, ...named.map(({ path }) => path)] };
}

function writtenSite(file: string): string | undefined {
  const { value } = readDocument(file, readBytesSync(file, "configuration"));
  return isRawMap(value) ? String(value.site ?? "default") : undefined;
}

const digestOf = (file: string): string | undefined =>
  ifPossible(() => createHash("sha256").update(readBytesSync(file, "other")).digest("hex"));

/** Identifies a folder even after it is renamed. The birth time is needed because inodes are reused. */
function folderIdOf(file: string): string | undefined {
  const found = ifPossible(() => statSync(dirname(file)));
  return found && `${found.ino} ${found.birthtimeMs}`;
}

const realPlace = (file: string): string => ifPossible(() => join(realpathSync(dirname(file)), basename(file))) ?? file;

/** The step of an installation that records the setup folder. */
export const recordSetup = (host: Host, { config, file }: LoadedConfig): Change => ({
  text: `Record the setup folder in ${service.setupRecord}`,
  async make() {
    const record = { site: config.site, file: realPlace(file), folderId: folderIdOf(file), sha256: digestOf(file) };
    await writePrivate(host.at(service.setupRecord), `${JSON.stringify(record)}\n`);
    await chmod(host.at(service.setupRecord), 0o644);
  },
});

const readRecord = (host: Host): z.infer<typeof recordSchema> | undefined =>
  ifPossible(() => recordSchema.parse(JSON.parse(readTextSync(host.at(service.setupRecord), "other"))));

/** `copy` is another configuration with the service's site name, such as one in a Git checkout. */
type Relation = "setup" | "copy" | "unrelated";

/** How a configuration is related to the installed service. */
export async function relationToService(host: Host, local: SiteFiles, servedSite: ConfigRequest["servedSite"]): Promise<Relation> {
  const { file, site } = local;
  const record = readRecord(host);
  if (!record) return existsSync(file) && (await mayBeSetup(host, local, servedSite)) ? "setup" : "unrelated";
  const isInFolder = folderIdOf(file) === record.folderId && (basename(file) === basename(record.file) || !existsSync(file));
  if (isInFolder || (realPlace(file) === record.file && !differ(site, record.site))) return "setup";
  return site === record.site ? "copy" : "unrelated";
}

const differ = (one: string | undefined, other: string | undefined): boolean => one !== undefined && other !== undefined && one !== other;

/** Up to 0.8.0, an installation left no record. A folder then counts as the setup folder unless there is evidence against it. */
async function mayBeSetup(host: Host, local: SiteFiles, servedSite: ConfigRequest["servedSite"]): Promise<boolean> {
  const installed = readSiteFiles(host.at(service.config), host.env);
  if (installed.site !== undefined && local.site !== undefined)
    return installed.site === local.site && !haveOtherMachines(local, installed);
  return createdAt(dirname(local.file)) <= installedAt(host) && !differ(local.site, await servedSite());
}

function haveOtherMachines(one: SiteFiles, other: SiteFiles): boolean {
  const names = new Set(one.config?.machines.map(({ name }) => name));
  const others = other.config?.machines ?? [];
  return names.size > 0 && others.length > 0 && !others.some(({ name }) => names.has(name));
}

/** 0 if the path is absent, or if its file system keeps no birth times. */
const createdAt = (path: string): number => ifPossible(() => statSync(path).birthtimeMs) ?? 0;
const modifiedAt = (path: string): number => ifPossible(() => statSync(path).mtimeMs) ?? 0;

/** Every user can see the times of the service's folders. The unit comes last, because an upgrade may replace it. */
const installedAt = ({ at }: Host): number =>
  modifiedAt(at(service.setupRecord)) ||
  Math.max(createdAt(at(service.configFolder)), createdAt(at(service.stateFolder))) ||
  modifiedAt(at(service.unit));

/** Warnings about edits and a STOP file in the setup folder, which the service does not see. */
export function ineffectiveFiles(host: Host, local: SiteFiles): Advice[] {
  const folder = dirname(local.file);
  const warnings: Advice[] = [];
  const edited = editedFiles(host, local);
  if (edited.length > 0) {
    warnings.push({
      message: `Your edits of ${listed(edited)} have no effect, because the service reads its own copy in ${service.configFolder}`,
      fix: `Make the changes in ${service.configFolder} with sudo. To end this warning, move the edited files out of ${folder}`,
    });
  }
  const stopFile = local.config?.stopFile ?? join(folder, "STOP");
  if (isInside(folder, stopFile) && existsSync(stopFile)) {
    const effective = join(service.stateFolder, relative(folder, stopFile));
    warnings.push({
      message: `${stopFile} has no effect on the service`,
      fix: `To stop all actions, run: sudo touch ${shellWord(effective, "path")}`,
    });
  }
  return warnings;
}

function editedFiles(host: Host, { file, inputs }: SiteFiles): string[] {
  const folder = dirname(file);
  const since = installedAt(host);
  const original = readRecord(host)?.sha256;
  const copyOf = (path: string): string => join(host.at(service.configFolder), relative(folder, path));
  const isEdited = (path: string): boolean => {
    const found = ifPossible(() => statSync(path));
    if (!found?.isFile() || found.mtimeMs <= since) return false;
    return ![original, digestOf(copyOf(path))].includes(digestOf(path));
  };
  const paths = [...new Set(inputs)].filter((path) => isInside(folder, path)).flatMap(withContents);
  // Files that were copied after the installation, such as a first function, are named only in the service's configuration.
  const copiedLater = (ifPossible(() => readdirSync(host.at(service.configFolder))) ?? [])
    .filter(isSiteFile)
    .flatMap((name) => withContents(join(folder, name)))
    .filter((path) => modifiedAt(path) > modifiedAt(copyOf(path)));
  return [...new Set([...paths, ...copiedLater])].filter(isEdited);
}

const isSiteFile = (name: string): boolean => name !== "node_modules" && !name.startsWith(".");

/** A file, or the files in a folder without its npm packages. */
function withContents(path: string): string[] {
  const entries = ifPossible(() => readdirSync(path, { withFileTypes: true }));
  if (!entries) return [path];
  return entries
    .filter(({ name }) => isSiteFile(name))
    .flatMap((entry) => (entry.isDirectory() ? withContents(join(path, entry.name)) : join(path, entry.name)));
}
