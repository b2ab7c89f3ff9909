import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { nkeys } from "@nats-io/transport-node";
import type { NatsAddress } from "#adapters/nats/mod.ts";

export const deploy = fileURLToPath(new URL("../../deploy/nats/", import.meta.url));
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

export type Auth = NonNullable<NatsAddress["auth"]>;

/** A server with the users of `deploy/nats`, and how to log in as them. */
export interface Users {
  readonly config: (dataFolder: string) => string;
  readonly worker: Auth;
  readonly door: Auth;
  readonly subscriber: Auth;
}

/** The configuration file, with a key for each user. */
export function fromFile() {
  const [worker, door] = [nkeys.createUser(), nkeys.createUser()];
  const subscriber = nkeys.createUser();
  const filled = readFileSync(join(deploy, "nats-server.conf"), "utf8")
    .replace("PUBLIC_KEY_OF_THE_WORKERS", worker.getPublicKey())
    .replace("PUBLIC_KEY_OF_A_DOOR", door.getPublicKey())
    .replace("PUBLIC_KEY_OF_A_SUBSCRIBER", subscriber.getPublicKey());
  return {
    config: (folder: string) => filled.replace("/var/lib/nats", folder),
    worker: { nkeySeed: text(worker.getSeed()) },
    door: { nkeySeed: text(door.getSeed()) },
    subscriber: { nkeySeed: text(subscriber.getSeed()) },
  };
}

/** What the script of nsc commands writes. */
export function fromNsc(nsc: string): Users {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-nsc-"));
  try {
    const env = { PATH: `${dirname(nsc)}:${process.env.PATH}`, HOME: folder, XDG_DATA_HOME: folder, XDG_CONFIG_HOME: folder };
    execFileSync("sh", [join(deploy, "nsc.sh")], { cwd: folder, env, stdio: "pipe" });
    const written = (name: string) => readFileSync(join(folder, name), "utf8");
    const trusted = written("lightsout.conf");
    return {
      config: (folder) => `jetstream { store_dir: "${folder}" }\n${trusted}`,
      worker: { creds: written("worker.creds") },
      door: { creds: written("door.creds") },
      subscriber: { creds: written("subscriber.creds") },
    };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
