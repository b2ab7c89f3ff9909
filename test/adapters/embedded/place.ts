import { rm } from "node:fs/promises";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { memoryFolder } from "#test/memory-folder.ts";

/** The path for a store in a new folder, which is removed when the test ends. */
export async function newPlace(): Promise<string> {
  const folder = memoryFolder("lightsout-");
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return join(folder, "store.db");
}
