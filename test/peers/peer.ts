import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";

const folders = [...(process.env.PATH ?? "").split(delimiter), "/usr/sbin", "/usr/local/sbin"];

/**
 * The path of a program that this project did not write, or `undefined` where it is not installed: then the report names it and how to
 * install it. With `PEERS_REQUIRED=1` that is an error.
 *
 * @param install the Debian package, or, with a space in it, the command
 */
export function peer(program: string, install = program): string | undefined {
  const found = folders.map((folder) => join(folder, program)).find(isExecutable);
  return found ?? missing(program, install.includes(" ") ? install : `Debian: apt-get install ${install}`);
}

/** Says that a peer is not there and how to get it. With `PEERS_REQUIRED=1` that is an error. */
export function missing(program: string, how: string): undefined {
  if (process.env.PEERS_REQUIRED === "1") throw new Error(`The peer ${program} is not installed. ${how}`);
  console.warn(`The peer ${program} is not installed: what it would judge is skipped. ${how}`);
  return undefined;
}

/**
 * The Python with grpcio-tools, if a developer has named checkouts of other projects in `variable`. Nobody has to, even with
 * `PEERS_REQUIRED=1`: what these tests show is recorded for tests that always run.
 */
export function withCheckouts(variable: string): string | undefined {
  if (!process.env[variable]) return undefined;
  return process.env.GRPC_PYTHON || void console.warn(`${variable} is not used. Name a Python with grpcio-tools (PyPI) in GRPC_PYTHON`);
}

/** Every nats-server that there is, by name: Debian's, and the newest. */
export const natsServers = (): Readonly<Record<string, string | undefined>> => ({
  "nats-server": peer("nats-server"),
  NATS_SERVER_NEW:
    process.env.NATS_SERVER_NEW ??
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
