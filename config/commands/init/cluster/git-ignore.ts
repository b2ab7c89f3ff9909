import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { isAbsent } from "#adapters/files/error.ts";
import { readBytes } from "#adapters/files/read.ts";

/** Adds a pattern to a folder's `.gitignore`, unless it is there. Call it before the secret is written, so that no crash leaves one exposed. */
export async function ignoreInGit(folder: string, pattern: string): Promise<void> {
  const file = join(folder, ".gitignore");
  // git decodes nothing, so a pattern in UTF-16 does not count.
  const before = await readBytes(file, "other").then(String, (error: unknown) => {
    if (isAbsent(error)) return "";
    throw error;
  });
  if (before.split(/\r?\n/).includes(pattern)) return;
  await appendFile(file, `${before === "" || before.endsWith("\n") ? "" : "\n"}${pattern}\n`);
}
