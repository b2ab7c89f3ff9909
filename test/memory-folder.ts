import { mkdtempSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const memory = "/dev/shm";

/**
 * Creates a temporary folder for a database: in memory where the system has 1 GiB for that, because a sync to a disk costs twenty
 * times the processor time. A store refuses events below 64 MiB of free space, which is all that a container gets by default.
 */
export function memoryFolder(prefix: string): string {
  try {
    const { bavail, bsize } = statfsSync(memory);
    if (bavail * bsize >= 2 ** 30) return mkdtempSync(join(memory, prefix));
  } catch {
    // This system has no such folder, or does not let us write to it.
  }
  return mkdtempSync(join(tmpdir(), prefix));
}
