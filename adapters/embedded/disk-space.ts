import { randomBytes } from "node:crypto";
import { closeSync, existsSync, fsyncSync, openSync, rmSync, statfsSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { LightsoutError, RefusedError, type StoreSpace } from "#events";

/** File systems on which SQLite's locks or its log cannot be trusted. Numbers: statfs(2) and linux/magic.h. */
const SHARED_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, "NFS"],
  [0x517b, "SMB"],
  [0xff534d42, "CIFS"],
  [0xfe534d42, "SMB2"],
  [0x01021997, "9p"],
  [0x65735546, "FUSE"],
  [0x00c36400, "CephFS"],
  [0x5346414f, "AFS"],
  [0x73757245, "Coda"],
  [0x7461636f, "OCFS2"],
  [0x01161970, "GFS2"],
  [0x0bd00bd0, "Lustre"],
  [0x19830326, "BeeGFS"],
]);

/** The name of a file system that several machines may write to, by its statfs number. `undefined` for a local one. */
export function sharedFileSystem(type: number): string | undefined {
  return SHARED_FILE_SYSTEMS.get(type >>> 0);
}

/** Throws `LO_STORE_PLACE` when the folder of `path` is on a network file system. */
export function checkFileSystem(path: string): void {
  const shared = sharedFileSystem(statfsSync(dirname(path)).type);
  if (shared === undefined) return;
  throw new LightsoutError("LO_STORE_PLACE", `${path} is on a ${shared} file system, where file locks and syncs are not reliable`, {
    hint: "Put the store on a local disk of this machine (ext4, xfs, zfs, btrfs)",
  });
}

export interface DiskSpaceOptions {
  /** With fewer free bytes than this, everything except outcomes is refused. Default 64 MiB. */
  readonly floor?: number;
  /** Size of a file next to the store. It is deleted when the disk is full, so that outcomes can still be written. Default 16 MiB. */
  readonly reserve?: number;
}

/** The free disk space for a store, and a reserve for what must be written even on a full disk. */
export interface DiskSpace {
  /** Whether ordinary writes must be refused. */
  low(): boolean;
  free(): number;
  /** Reports `low` well before writes are refused. */
  level(): StoreSpace;
  /** Deletes the reserve to free its space. Returns false if it was already deleted. */
  release(): boolean;
  /** Creates the reserve again if there is enough free space. */
  restore(): void;
  full(what: string): RefusedError;
}

const MiB = 2 ** 20;

/** Space is low this far above the floor: a quarter of a small volume, and at most 1 GiB. */
const warningMargin = (diskBytes: number): number => Math.min(1024 * MiB, diskBytes / 4);

/** Checks the free space at `path` and keeps the reserve in `<path>.reserve`. */
export function createDiskSpace(path: string, { floor = 64 * 2 ** 20, reserve = 16 * 2 ** 20 }: DiskSpaceOptions = {}): DiskSpace {
  const file = `${path}.reserve`;
  const free = () => {
    const { bavail, bsize } = statfsSync(dirname(path));
    return bavail * bsize;
  };
  let wasLow = false;
  return {
    free,
    level() {
      const { bavail, blocks, bsize } = statfsSync(dirname(path));
      const freeBytes = bavail * bsize;
      // The warning ends higher than it begins, so that a disk at the threshold does not notify repeatedly.
      wasLow = freeBytes < floor + warningMargin(blocks * bsize) * (wasLow ? 1.2 : 1);
      if (!wasLow) return { is: "enough" };
      const amounts = `${Math.floor(freeBytes / MiB)} MiB free, and writes are refused below ${Math.floor(floor / MiB)} MiB`;
      const is = freeBytes < floor ? "full" : "low";
      return {
        is,
        detail: `The disk of ${path} is ${is === "full" ? "full" : "almost full"}: ${amounts}`,
        fix: `Free space on ${dirname(path)}`,
      };
    },
    low: () => free() < floor,
    release() {
      if (!existsSync(file)) return false;
      rmSync(file);
      return true;
    },
    restore() {
      if (reserve === 0 || existsSync(file) || free() < floor + 2 * reserve) return;
      const descriptor = openSync(file, "wx", 0o600);
      try {
        // Random data, so that a file system with compression really allocates the space.
        for (let left = reserve; left > 0; ) left -= writeSync(descriptor, randomBytes(Math.min(left, 2 ** 20)));
        fsyncSync(descriptor);
      } finally {
        closeSync(descriptor);
      }
    },
    full: (what) =>
      new RefusedError(`${path}: the disk is full (${Math.floor(free() / 2 ** 20)} MiB free): ${what} was not written`, {
        code: "LO_STORE_FULL",
        hint: `Free space on ${dirname(path)}; running work can still record its outcomes`,
      }),
  };
}
