import type { Stats } from "node:fs";
import { type FileHandle, mkdir, open, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";

/**
 * Replaces a file atomically, and keeps its owner, group and mode. A new file and missing folders are private to this user. A file that
 * every user could access also becomes private, unless `mayStayPublic` is set.
 */
export async function writePrivate(file: string, text: string | Uint8Array, { mayStayPublic = false } = {}): Promise<void> {
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  const fresh = `${file}.new`;
  // An earlier attempt may have left this file behind, and `writeFresh` only creates new files.
  await rm(fresh, { force: true });
  const before = await stat(file).catch(() => undefined);
  const isPublic = before !== undefined && (before.mode & 0o007) !== 0;
  await writeFresh(fresh, text, isPublic && !mayStayPublic ? undefined : before);
  await rename(fresh, file);
}

/**
 * Creates a file, and resolves when its content is synced to the disk. Rejects if the file already exists. The file gets the owner, group
 * and mode of `like`. By default, only this user can read it.
 */
export async function writeFresh(file: string, text: string | Uint8Array, like?: Stats): Promise<void> {
  const handle = await open(file, "wx", 0o600);
  try {
    await handle.writeFile(text);
    if (like) await setAccess(handle, like);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

async function setAccess(handle: FileHandle, { gid, mode, uid }: Stats): Promise<void> {
  // Only root may change the owner, but any member of a group may set the group.
  await handle.chown(-1, gid).catch(() => undefined);
  const created = await handle.stat();
  // Another group than before gets only the access that all users had.
  const wanted = created.gid === gid ? mode & 0o7777 : (mode & 0o707) | ((mode & 0o007) << 3);
  if ((created.mode & 0o7777) !== wanted) await handle.chmod(wanted);
  await handle.chown(uid, -1).catch(() => undefined);
}
