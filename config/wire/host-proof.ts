import { chmod, lstat, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { readText } from "#adapters/files/read.ts";
import { createToken, tokenDigest } from "#adapters/http/token.ts";
import { writeFresh } from "#adapters/private-file.ts";
import { explain, LightsoutError } from "#events";
import type { Config } from "../schema/schema.ts";

// A caller proves who they are by owning a file. The user of a connection proves nothing, because a proxy that runs as root forwards
// everybody's requests.

type Folders = Pick<Config, "stopFile" | "store">;

/** A proof expires after this time, because a command that is killed leaves its file behind. */
const validMs = 60_000;

function fileOf({ stopFile, store }: Folders, person: string, proof: string) {
  const digest = tokenDigest(JSON.stringify([person, proof]));
  return { digest, path: join(dirname(store.kind === "embedded" ? store.path : stopFile), `lightsout-login-${digest}`) };
}

/** Calls `use` with a random proof, while a file of this user in Lightsout's folder holds its digest. */
export async function withProof<Result>(config: Folders, person: string, use: (proof: string) => Promise<Result>): Promise<Result> {
  const { token: proof } = createToken();
  const { digest, path } = fileOf(config, person, proof);
  await writeFresh(path, digest).catch((error: unknown) => {
    throw new LightsoutError("LO_LOGIN_PROOF", `No file can be created in ${dirname(path)}: ${explain(error)}`, {
      hint: "Run this as root or as the user that runs Lightsout, with the same STATE_DIRECTORY",
    });
  });
  try {
    // The service must be able to read root's file.
    await chmod(path, 0o644);
    return await use(proof);
  } finally {
    await rm(path, { force: true });
  }
}

/** Whether root or the user of this process has just made this proof for this person. */
export async function isFromHost(config: Folders, person: string, proof: string): Promise<boolean> {
  const { digest, path } = fileOf(config, person, proof);
  const file = await lstat(path).catch(() => undefined);
  if (!file?.isFile() || ![0, process.getuid?.()].includes(file.uid) || (file.mode & 0o022) !== 0) return false;
  return Date.now() - file.mtimeMs < validMs && (await readText(path, "secret").catch(() => "")) === digest;
}
