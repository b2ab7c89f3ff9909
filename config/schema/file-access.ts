import { accessSync, constants, type Dirent, lstatSync, readdirSync, readFileSync, readlinkSync, type Stats } from "node:fs";
import { join, resolve } from "node:path";
import { FileError, orFileError } from "#adapters/files/error.ts";
import type { FileKind } from "#adapters/files/kinds.ts";
import { readBytesSync } from "#adapters/files/read.ts";
import { shellWord } from "#events";

/** What is wrong with the permissions of a file, and the command that fixes it. */
export interface AccessTrouble {
  readonly message: string;
  readonly fix: string;
}

/** The user that this process runs as, and the accounts of this host. */
export interface Host {
  readonly uid: number;
  accounts(): Accounts;
}

/** Users and groups from /etc/passwd and /etc/group. */
export interface Accounts {
  readonly users: readonly { readonly name: string; readonly uid: number; readonly gid: number }[];
  readonly groups: readonly { readonly name: string; readonly gid: number; readonly members: readonly string[] }[];
}

/**
 * Reads a file that configures Lightsout. Returns the reason if it cannot be read, or if another user could change it.
 *
 * @param about.name the file as the user named it; @param about.whenAbsent what to do if there is no such file
 * @param about.anyOwner for a file that is only checked, and controls nothing
 */
export function readTrusted(
  file: string,
  about: { kind: FileKind; name: string; whenAbsent: string; anyOwner?: boolean },
): { readonly bytes: Uint8Array } | AccessTrouble {
  const { name, whenAbsent } = about;
  const bytes = orFileError(() => readBytesSync(file, about.kind));
  if (!(bytes instanceof FileError)) return about.anyOwner ? { bytes } : (writableByOthers(file) ?? { bytes });
  if (bytes.systemCode === "ENOENT") return { message: "The file does not exist", fix: whenAbsent };
  if (bytes.systemCode === "EISDIR") return { message: "This is a folder", fix: whenAbsent };
  const word = shellWord(name, "path");
  const letRead = `Grant read access to a group that Lightsout's user belongs to: chgrp <group> ${word} && chmod g+r ${word}`;
  return { message: `The file ${bytes.reason}`, fix: bytes.systemCode === "EACCES" ? letRead : bytes.hint };
}

/** Whether reading a file could wait forever, until another program writes into it. */
export const isPipe = (path: string): boolean => entriesOnPath(resolve(path), undefined).at(-1)?.found?.isFIFO() ?? false;

/**
 * Checks whether another user could change or replace a file or folder. Returns `undefined` if nobody can, or if the system has no file
 * owners. Only root and the user of this process are trusted.
 *
 * Parent folders and symbolic links are checked too, because a user who can write to a folder can replace what is in it. Folders with the
 * sticky bit, such as `/tmp`, are an exception: everybody may add files there, but nobody may change another user's files.
 */
export function writableByOthers(path: string, host: Host | undefined = thisHost()): AccessTrouble | undefined {
  if (host === undefined) return undefined;
  const file = resolve(path);
  const name = (uid: number) => host.accounts().users.find((user) => user.uid === uid)?.name ?? String(uid);
  for (const { entry, found, last, open, writers } of entriesOnPath(file, host)) {
    const about = entry === file ? entry : `${entry}, in the path to ${file},`;
    if (!found) {
      if (!open) return undefined;
      return {
        message: `${entry} does not exist yet, and every user of this host can create it`,
        fix: "Use a file in a folder that you own",
      };
    }
    // The owner of a symbolic link can only replace it if others may add files to its folder.
    if (found.uid !== 0 && found.uid !== host.uid && (open || !found.isSymbolicLink())) {
      const [owner, me] = [name(found.uid), name(host.uid)];
      return {
        message: `${about} belongs to user ${owner} (mode ${modeOf(found)}), who can change it; Lightsout runs as user ${me}`,
        fix: `chown ${shellWord(me)} ${shellWord(entry, "path")}  (or run Lightsout as ${owner})`,
      };
    }
    if (!writers || (isSticky(found) && !last)) continue;
    return {
      message: `${about} can be changed by ${writers.who} (mode ${modeOf(found)}, owner ${name(found.uid)})`,
      // A sticky folder is meant to be writable by everybody.
      fix: isSticky(found) ? "Use a folder that you own" : `chmod ${writers.take} ${shellWord(entry, "path")}`,
    };
  }
  return undefined;
}

/** Checks a folder and everything in it as `writableByOthers` does. Returns the first problem. */
export function writableInside(folder: string, host: Host | undefined = thisHost()): AccessTrouble | undefined {
  const trouble = writableByOthers(folder, host);
  if (trouble) return trouble;
  for (const entry of entriesOf(folder)) {
    const path = join(folder, entry.name);
    const inside = (entry.isDirectory() ? writableInside : writableByOthers)(path, host);
    if (inside) return inside;
  }
  return undefined;
}

/** Returns nothing if this user cannot read the folder. Then nothing in it can be used either. */
function entriesOf(folder: string): readonly Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch {
    return [];
  }
}

/** Reports a file that every user of this host can read. Returns `undefined` if its own mode or that of a parent folder prevents this. */
export function readableByAll(path: string): AccessTrouble | undefined {
  const entries = entriesOnPath(resolve(path), thisHost()).flatMap(({ found }) => (found?.isSymbolicLink() ? [] : [found]));
  const file = entries.pop();
  const reached = entries.every((folder) => folder && (folder.mode & 0o001) !== 0);
  if (!file || !reached || (file.mode & 0o004) === 0) return undefined;
  return { message: `${path} can be read by every user of this host (mode ${modeOf(file)})`, fix: `chmod o-r ${shellWord(path, "path")}` };
}

interface Passed {
  readonly entry: string;
  /** `undefined` if it does not exist or cannot be seen by this user. */
  readonly found: Stats | undefined;
  /** Whether this is the file or folder itself, after following links. */
  readonly last: boolean;
  /** Whether others may add files to the parent folder. */
  readonly open: boolean;
  readonly writers: Writers | undefined;
}

/** Linux follows at most 40 links (path_resolution(7)). Beyond that, opening the file fails by itself. */
const maxLinks = 40;

/** Lists everything that is visited on the way to a file: each folder from the root, each link and its target, and the file itself. */
function entriesOnPath(path: string, host: Host | undefined): readonly Passed[] {
  const passed: Passed[] = [];
  const ahead = ["/", ...path.split("/").filter(Boolean)];
  let folder: { entry: string; found?: Stats; writers?: Writers | undefined } = { entry: "/" };
  for (let links = 0; links <= maxLinks; ) {
    const name = ahead.shift();
    if (name === undefined) break;
    const entry = name === "/" ? name : join(folder.entry, name);
    const found = lstat(entry);
    const link = found?.isSymbolicLink() ?? false;
    // Data that is written to a device or a pipe is not kept there, so its writers do not matter.
    const keeps = found && (found.isFile() || found.isDirectory()) && !isReadOnlyMount(entry, found, folder.found);
    const writers = keeps && host ? writersOf(found, host) : undefined;
    passed.push({ entry, found, last: ahead.length === 0 && !link, open: folder.writers !== undefined, writers });
    if (!found) break;
    if (link) {
      links += 1;
      const target = readlinkSync(entry);
      ahead.unshift(...(target.startsWith("/") ? ["/"] : []), ...target.split("/").filter(Boolean));
    } else folder = { entry, found, writers };
  }
  return passed;
}

/** Also returns `undefined` if this user may not see the file. Reading the file then fails with its own error. */
function lstat(entry: string): Stats | undefined {
  try {
    return lstatSync(entry, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

/**
 * Whether a folder is a read-only mount. Kubernetes mounts ConfigMaps this way, with mode 0777. The folder must be a mount of its own: a
 * service confined by systemd sees the whole host as read-only, but other users can still write there.
 */
function isReadOnlyMount(entry: string, found: Stats, folder: Stats | undefined): boolean {
  // On an overlay file system, the device number of a file does not identify its mount.
  if (!found.isDirectory() || found.dev === folder?.dev) return false;
  try {
    accessSync(entry, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EROFS";
  }
}

/** The users, other than root and this one, who may write to a file or folder. */
interface Writers {
  /** Completes the sentence "can be changed by …". */
  readonly who: string;
  /** The chmod mode that removes their write access. */
  readonly take: string;
}

function writersOf({ gid, mode }: Stats, { accounts, uid }: Host): Writers | undefined {
  const all = (mode & 0o002) !== 0;
  const group = (mode & 0o020) !== 0 && !isPrivateGroup(gid, uid, accounts());
  if (!all && !group) return undefined;
  return {
    who: all ? "every user of this host" : `the group ${accounts().groups.find((one) => one.gid === gid)?.name ?? gid}`,
    take: `${group ? "g" : ""}${all ? "o" : ""}-w`,
  };
}

/**
 * Whether root and this user are the only members of a group. With a umask of 002, usual on Debian and Fedora, every file that a person
 * creates is writable for the person's private group. A user who is missing from /etc/passwd, as in a container, is assumed to have a
 * private group with the same number. Returns false in doubt, because a directory service may have added members to other groups.
 */
function isPrivateGroup(gid: number, uid: number, { groups, users }: Accounts): boolean {
  const names = new Set(groups.filter((group) => group.gid === gid).flatMap(({ members }) => members));
  const inside = users.filter((user) => user.gid === gid || names.has(user.name));
  const hasUnknownUsers = [...names].some((name) => !users.some((user) => user.name === name));
  if (hasUnknownUsers || inside.some((user) => user.uid !== 0 && user.uid !== uid)) return false;
  return inside.length > 0 || (gid === uid && !users.some((user) => user.uid === uid));
}

let checkedUid: number | undefined;

/** Makes all later checks trust this user instead of the user of this process. Root needs that to load the service's configuration. */
export function checkAccessFor(uid: number): void {
  checkedUid = uid;
}

function thisHost(): Host | undefined {
  const uid = checkedUid ?? process.geteuid?.();
  return uid === undefined ? undefined : { uid, accounts };
}

let known: { readonly accounts: Accounts; readonly at: number } | undefined;

/** The accounts as they were at most a second ago: a configuration may name thousands of files. */
function accounts(): Accounts {
  if (known === undefined || performance.now() - known.at > 1000) known = { accounts: readAccounts(), at: performance.now() };
  return known.accounts;
}

function readAccounts(): Accounts {
  const users = rows("/etc/passwd").map(([name = "", , uid, gid]) => ({ name, uid: Number(uid), gid: Number(gid) }));
  const groups = rows("/etc/group").map(([name = "", , gid, members = ""]) => ({
    name,
    gid: Number(gid),
    members: members.split(",").filter(Boolean),
  }));
  return { users, groups };
}

function rows(file: string): string[][] {
  try {
    return readFileSync(file, "utf8")
      .split("\n")
      .filter(Boolean)
      .map((line) => line.split(":"));
  } catch {
    return [];
  }
}

const isSticky = ({ mode }: Stats): boolean => (mode & 0o1000) !== 0;
const modeOf = ({ mode }: Stats): string => (mode & 0o7777).toString(8).padStart(4, "0");
