import { rmSync } from "node:fs";
import { vi } from "vitest";
import { memoryFolder } from "#test/memory-folder.ts";

/** For `beforeAll`: the demo keeps its database in the temporary folder, where each sync to a disk would block all labs of this process. */
export function keepLabsInMemory(): () => void {
  const folder = memoryFolder("lightsout-labs-");
  vi.stubEnv("TMPDIR", folder);
  return () => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true, force: true });
  };
}
