import { accessSync, constants, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { TestContext } from "vitest";
import { partsOf } from "../runner/selection.ts";

const folders = [...(process.env.PATH ?? "").split(delimiter), "/usr/sbin", "/usr/local/sbin"];

/** Throws in a test file without the module tag. Otherwise `npm test` would depend on which peers are installed. */
function requireModuleTag(name: string): void {
  // Benchmarks and the chaos command use peers too, and cannot import Vitest.
  const file = (globalThis as { __vitest_worker__?: { filepath: string } }).__vitest_worker__?.filepath;
  if (file === undefined || !partsOf(readFileSync(file, "utf8")).includes("withoutPeers")) return;
  throw new Error(`${file} uses the peer ${name}, but lacks the module tag "peer". See "Tests with peers" in docs/contributing/tests.md`);
}

function find(program: string, install: string): string | undefined {
  const found = folders.map((folder) => join(folder, program)).find(isExecutable);
  return found ?? reportMissing(program, install.includes(" ") ? install : `Debian: apt-get install ${install}`);
}

function reportMissing(program: string, how: string): undefined {
  if (process.env.PEERS_REQUIRED === "1") throw new Error(`The peer ${program} is not installed. ${how}`);
  console.warn(`The peer ${program} is not installed, so its tests are skipped. ${how}`);
  return undefined;
}

/**
 * The path of a program that this project did not write, or `undefined` where it is not installed: then the report names it and how to
 * install it. With `PEERS_REQUIRED=1` that is an error. Only for files with the module tag `peer`.
 *
 * @param install the Debian package, or, with a space in it, the command
 */
export function peer(program: string, install = program): string | undefined {
  requireModuleTag(program);
  return find(program, install);
}

/** Like `peer`, for one test in a file that also has tests without peers. The test needs the tag, and is skipped if the peer is missing. */
export function peerFor({ skip, task }: Pick<TestContext, "skip" | "task">, program: string, install = program): string {
  if (!task.tags?.includes("peer")) throw new Error(`This test uses the peer ${program}. Give it the option { tags: "peer" }`);
  return find(program, install) ?? skip(`${program} is not installed`);
}

/** The path of a peer or its recordings, from an environment variable. Only for files with the module tag `peer`. */
export function namedPeer(variable: string): string | undefined {
  requireModuleTag(variable);
  return process.env[variable];
}

/** Says that a peer is not there and how to get it. With `PEERS_REQUIRED=1` that is an error. */
export function missing(program: string, how: string): undefined {
  requireModuleTag(program);
  return reportMissing(program, how);
}

/**
 * The Python with grpcio-tools, if a developer has named checkouts of other projects in `variable`. Nobody has to, even with
 * `PEERS_REQUIRED=1`: what these tests show is recorded for tests that always run.
 */
export function withCheckouts(variable: string): string | undefined {
  if (!namedPeer(variable)) return undefined;
  return process.env.GRPC_PYTHON || void console.warn(`${variable} is not used. Name a Python with grpcio-tools (PyPI) in GRPC_PYTHON`);
}

/** Every nats-server that there is, by name: Debian's, and the newest. */
export const natsServers = (): Readonly<Record<string, string | undefined>> => ({
  "nats-server": peer("nats-server"),
  NATS_SERVER_NEW:
    namedPeer("NATS_SERVER_NEW") ??
    missing("nats-server 2.15.2", "Go: go install github.com/nats-io/nats-server/v2@v2.15.2, and name it in NATS_SERVER_NEW"),
});

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
