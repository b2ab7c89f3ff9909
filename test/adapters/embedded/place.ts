import { rm } from "node:fs/promises";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { memoryFolder } from "#test/memory-folder.ts";

/** The path for a store in a new folder, which is removed when the test ends. */
export async function newPlace(atEnd = onTestFinished): Promise<string> {
  const folder = memoryFolder("lightsout-");
  atEnd(() => rm(folder, { recursive: true, force: true }));
  return join(folder, "store.db");
}
