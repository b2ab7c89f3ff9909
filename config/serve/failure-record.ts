import { lstatSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { z } from "zod";
import { stableId } from "#events";
import { stateFolder } from "../load.ts";
import type { Environment } from "../schema/secret.ts";

const schema = z.object({ incident: z.string(), sent: z.record(z.string(), z.object({ id: z.string(), reference: z.string() })) });
type Failure = z.output<typeof schema>;

/** Remembers across restarts who was notified that Lightsout cannot run. It is a file, because the store may be the cause. */
export interface FailureRecord {
  read(): Failure | undefined;
  /** Returns false if no folder can be written. */
  write(failure: Failure): boolean;
  clear(): void;
}

/** The record for one configuration file. If the state folder is full or read-only, it uses a temporary folder. */
export function openFailureRecord(configFile: string, env: Environment): FailureRecord {
  const file = resolve(configFile);
  const folders = [stateFolder({ env, folder: dirname(file) }), env.RUNTIME_DIRECTORY?.split(":")[0], env.TMPDIR || tmpdir()];
  const paths = folders.flatMap((folder) => (folder ? join(folder, `.lightsout-failed-${stableId(file).slice(0, 8)}.json`) : []));
  const clear = (except?: string): void => {
    for (const path of paths) if (path !== except) attempt(() => rmSync(path, { force: true }));
  };
  return {
    // A later folder is only used when the earlier ones cannot be written, so its record is the newer one.
    read: () => paths.map((path) => attempt(() => readOwn(path))).findLast((failure) => failure !== undefined),
    write(failure): boolean {
      const written = paths.find((path) => attempt(() => replace(path, JSON.stringify(failure))));
      if (written !== undefined) clear(written);
      return written !== undefined;
    },
    clear,
  };
}

/** In a shared folder, another user's file must not suppress the notification. */
function readOwn(path: string): Failure | undefined {
  const { uid } = lstatSync(path);
  return uid === (process.getuid?.() ?? uid) ? schema.parse(JSON.parse(readFileSync(path, "utf8"))) : undefined;
}

function replace(path: string, text: string): true {
  const draft = `${path}.${process.pid}`;
  try {
    writeFileSync(draft, text, { flag: "wx", mode: 0o600 });
    renameSync(draft, path);
    return true;
  } finally {
    rmSync(draft, { force: true });
  }
}

/** Any of the files may be absent, damaged or on a broken disk. */
function attempt<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
