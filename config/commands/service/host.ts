import { spawnSync } from "node:child_process";
import { Failure } from "#adapters/cli/mod.ts";
import { type Clock, commandText, program, systemClock } from "#events";
import { packageFolder } from "../../package-folder.ts";
import { checkAccessFor } from "../../schema/file-access.ts";
import type { Environment } from "../../schema/secret.ts";

/** An account of the host. */
export interface User {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

/** The host on which the service is installed. */
export interface Host {
  readonly env: Environment;
  readonly clock: Clock;
  readonly isRoot: boolean;
  readonly uid: number | undefined;
  /** The real paths of this Node and this package. */
  readonly node: string;
  readonly packageFolder: string;
  /** Where an absolute path of the host is found. Tests put it below a temporary folder. */
  at(path: string): string;
  /** The time of the host's monotonic clock, in which systemd reports when a process started. */
  monotonicMs(): number;
  /** Runs a program to its end. `output` is its error message if it fails. */
  run(...words: readonly string[]): { readonly ok: boolean; readonly output: string };
  /** Adds variables to the environment of this process. */
  setVariables(variables: Environment): void;
  /** Lets this process load a configuration that names this user's files. */
  trustUser(user: User): void;
  /** Gives up root's privileges for the rest of this process. */
  becomeUser(user: User): void;
}

/** One change of the host. */
export interface Change {
  readonly text: string;
  make(): Promise<unknown> | unknown;
}

/** The host of this process. */
export const thisHost = (env: Environment): Host => ({
  env,
  clock: systemClock,
  isRoot: process.getuid?.() === 0,
  uid: process.getuid?.(),
  node: process.execPath,
  packageFolder,
  at: (path) => path,
  monotonicMs: () => Number(process.hrtime.bigint() / 1_000_000n),
  run(name = "", ...args) {
    // After `su` without a dash, PATH lacks the folder of useradd.
    const child = spawnSync(name, args, {
      encoding: "utf8",
      env: { ...env, PATH: `${env.PATH}:/usr/sbin:/sbin` },
    });
    const ok = child.status === 0;
    return { ok, output: (child.error?.message ?? (ok ? child.stdout : child.stderr)).trim() };
  },
  setVariables: (variables) => void Object.assign(env, variables),
  trustUser: ({ uid }) => checkAccessFor(uid),
  becomeUser({ gid, name, uid }) {
    // The user may have no access to the current folder, where child processes would start.
    process.chdir("/");
    // Node's types lack initgroups.
    (process as { initgroups?(user: string, group: number): void }).initgroups?.(name, gid);
    process.setgid?.(gid);
    process.setuid?.(uid);
  },
});

/** Returns `undefined` if `read` throws. */
export function ifPossible<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Runs a program that must succeed, and returns its output. */
export function outputOf(host: Host, ...words: readonly string[]): string {
  const { ok, output } = host.run(...words);
  if (ok) return output;
  throw new Failure("failed", `${commandText(program(...words))} failed: ${output}`, {
    hint: "Fix the cause, and run `lightsout service install` again. It skips finished steps",
  });
}

/** A change that is one command. */
export const running = (host: Host, ...words: readonly string[]): Change => ({
  text: `Run ${commandText(program(...words))}`,
  make: () => outputOf(host, ...words),
});
