import { appendFile, readFile } from "node:fs/promises";
import { join } from "node:path";

/** Adds a pattern to a folder's `.gitignore`, unless it is there. Call it before the secret is written, so that no crash leaves one exposed. */
export async function ignoreInGit(folder: string, pattern: string): Promise<void> {
  const file = join(folder, ".gitignore");
  const before = await readFile(file, "utf8").catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return "";
    throw error;
  });
  if (before.split(/\r?\n/).includes(pattern)) return;
  await appendFile(file, `${before === "" || before.endsWith("\n") ? "" : "\n"}${pattern}\n`);
}
