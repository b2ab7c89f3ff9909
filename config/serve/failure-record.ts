import { lstatSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import type { z } from "zod";
import { stableId } from "#events";
import { stateFolder } from "../load.ts";
import type { Environment } from "../schema/secret.ts";

/** What one process tells the next about failures. It is a file, because the store may be their cause. */
export interface StateRecord<Value> {
  read(): Value | undefined;
  /** Returns false if no folder can be written. */
  write(value: Value): boolean;
  clear(): void;
}

/** The record for one configuration file. If the state folder is full or read-only, it uses a temporary folder. */
export function openStateRecord<Value>(name: string, schema: z.ZodType<Value>, configFile: string, env: Environment): StateRecord<Value> {
  const file = resolve(configFile);
  const folders = [stateFolder({ env, folder: dirname(file) }), env.RUNTIME_DIRECTORY?.split(":")[0], env.TMPDIR || tmpdir()];
  const paths = folders.flatMap((folder) => (folder ? join(folder, `.lightsout-${name}-${stableId(file).slice(0, 8)}.json`) : []));
  const clear = (except?: string): void => {
    for (const path of paths) if (path !== except) attempt(() => rmSync(path, { force: true }));
  };
  return {
    // A later folder is only used when the earlier ones cannot be written, so its record is the newer one.
    read: () => paths.map((path) => attempt(() => readOwn(path, schema))).findLast((value) => value !== undefined),
    write(value): boolean {
      const written = paths.find((path) => attempt(() => replace(path, JSON.stringify(value))));
      if (written !== undefined) clear(written);
      return written !== undefined;
    },
    clear,
  };
}

/** In a shared folder, another user's file must not suppress the notification. */
function readOwn<Value>(path: string, schema: z.ZodType<Value>): Value | undefined {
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
