import { open } from "node:fs/promises";
import { explain, harmless } from "#events";
import type { Misfit } from "../../driver.ts";

/** Linux reads no more of a script to find its interpreter. */
const firstLineBytes = 256;

/** Explains why a program could not be started. The system reports a missing interpreter as if the script itself were missing. */
export async function whyNotStarted(program: string, error: unknown): Promise<Omit<Misfit, "key">> {
  const isMissing = (error as NodeJS.ErrnoException).code === "ENOENT";
  const interpreter = isMissing ? await readInterpreter(program).catch(() => undefined) : undefined;
  if (interpreter === undefined)
    return { message: explain(error), fix: "Check that the program exists, and that Lightsout's user can run it and its interpreter" };
  if (interpreter.endsWith("\r")) return { message: "it has Windows line endings", fix: "Save it with Unix line endings (LF)" };
  return { message: `its interpreter ${harmless(interpreter)} does not exist`, fix: "Install it, or correct the script's first line" };
}

async function readInterpreter(script: string): Promise<string | undefined> {
  const file = await open(script);
  try {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(firstLineBytes) });
    return /^#![ \t]*([^ \t\n]+)/.exec(buffer.toString("utf8", 0, bytesRead))?.[1];
  } finally {
    await file.close();
  }
}
