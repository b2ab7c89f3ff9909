import { createReadStream } from "node:fs";
import { mkdir, open, readdir, rename, rm, stat, statfs } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Clock } from "#events";
import type { Snapshots } from "./port.ts";
import type { Keep } from "./retention.ts";
import { createSnapshots, failed, type SnapshotStorage } from "./snapshots.ts";

/** Snapshots in a local folder, created when missing. A snapshot is synced to disk before it is listed, and only its owner can read it. */
export function createFolderSnapshots(options: { folder: string; keep: Keep; clock: Clock; site?: string; maxBytes?: number }): Snapshots {
  return createSnapshots(folderStorage(resolve(options.folder)), options);
}

function folderStorage(folder: string): SnapshotStorage {
  const storage: SnapshotStorage = {
    where: folder,
    async write(name, bytes) {
      const part = join(folder, `.${name}.part`);
      try {
        await mkdir(folder, { recursive: true, mode: 0o700 });
        // A crash may have left this file, and opening with `wx` fails if it exists.
        await rm(part, { force: true });
        const file = await open(part, "wx", 0o600);
        try {
          for await (const chunk of bytes) await file.writeFile(chunk);
          await file.sync();
        } finally {
          await file.close();
        }
        await rename(part, join(folder, name));
        await syncFolder(folder);
      } catch (error) {
        await rm(part, { force: true });
        throw await explained(error);
      }
    },
    async *read(name, signal) {
      try {
        yield* createReadStream(join(folder, name), { signal }) as AsyncIterable<Buffer>;
      } catch (error) {
        throw await explained(error);
      }
    },
    async list() {
      const entries = await readdir(folder, { withFileTypes: true }).catch(async (error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") return [];
        throw await explained(error);
      });
      const files = entries.filter((entry) => entry.isFile() && !entry.name.startsWith("."));
      const found = await Promise.all(
        files.map(async ({ name }) => {
          const file = await stat(join(folder, name)).catch(() => undefined);
          return file ? [{ name, bytes: file.size, at: Math.round(file.mtimeMs) }] : [];
        }),
      );
      return found.flat();
    },
    async remove(name) {
      await rm(join(folder, name), { force: true }).catch(async (error: unknown) => {
        throw await explained(error);
      });
    },
  };
  /** Turns a file system error into a `DeviceError`. Returns any other error unchanged. */
  const explained = async (error: unknown) => {
    const { code, message, syscall } = error as NodeJS.ErrnoException;
    if (code === undefined || syscall === undefined) return error;
    const free = code === "ENOSPC" || code === "EDQUOT" ? `; ${await freeSpace(folder)}` : "";
    return failed(storage, message + free, hints[code] ?? "Check the disk and the kernel log", error);
  };
  return storage;
}

const hints: Readonly<Record<string, string>> = {
  ENOSPC: "Free up space, or keep fewer snapshots (snapshots.keep)",
  EDQUOT: "Free up space, or keep fewer snapshots (snapshots.keep)",
  EACCES: "Give the user that runs Lightsout write access to the folder",
  EPERM: "Give the user that runs Lightsout write access to the folder",
  EROFS: "The file system is read-only: check the disk and the kernel log",
  ENOENT: "It was removed meanwhile",
};

async function freeSpace(folder: string): Promise<string> {
  const { bavail, bsize } = await statfs(folder);
  return `${Math.floor((bavail * bsize) / 2 ** 20)} MiB are free there`;
}

/** A rename is durable only after its folder is synced. */
async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
