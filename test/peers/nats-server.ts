import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { memoryFolder } from "#test/memory-folder.ts";
import { isRunning, kill } from "./child.ts";
import { freePort } from "./free-port.ts";

export interface NatsServer {
  readonly url: string;
  /** Where its configuration and its data are. */
  readonly folder: string;
  /** Ends it as a power cut would. */
  kill(): Promise<void>;
  /** Starts it again, on the same port and data, unless it runs. */
  start(): Promise<void>;
  /** Ends it and removes its data. */
  close(): Promise<void>;
}

/** Starts servers that are one cluster: each stream and bucket may live on all of them. */
export async function startNatsCluster(program: string, size = 3): Promise<NatsServer[]> {
  const routes = await Promise.all(Array.from({ length: size }, () => freePort()));
  const known = routes.map((port) => `"nats://127.0.0.1:${port}"`).join(", ");
  return Promise.all(
    routes.map((port, index) =>
      startNatsServer(program, `server_name: "lab-${index + 1}"\ncluster { name: lab, listen: "127.0.0.1:${port}", routes: [${known}] }`),
    ),
  );
}

/**
 * Starts a real nats-server with JetStream in a new folder, on a free port. `config` is added to its configuration.
 * @param fileStore how much JetStream may keep, as nats-server writes it; default what the disk has
 */
export async function startNatsServer(program: string, config = "", fileStore?: string): Promise<NatsServer> {
  const limit = fileStore === undefined ? "" : `, max_file_store: ${fileStore}`;
  return startConfiguredNats(program, (data) => `jetstream { store_dir: "${data}"${limit} }\n${config}\n`);
}

/** Starts a real nats-server with this configuration, listening on a free port of loopback, whatever it says of that. */
export async function startConfiguredNats(program: string, config: (dataFolder: string) => string): Promise<NatsServer> {
  // Benchmarks and long runs need a real disk.
  const folder = process.env.VITEST ? memoryFolder("lightsout-nats-") : mkdtempSync(join(tmpdir(), "lightsout-nats-"));
  const port = await freePort();
  const file = join(folder, "nats.conf");
  await writeFile(file, config(join(folder, "data")));
  let child: ReturnType<typeof spawn> | undefined;

  const server: NatsServer = {
    url: `127.0.0.1:${port}`,
    folder,
    async start() {
      // A second server could not listen, and the first would keep running after the test.
      if (!isRunning(child)) child = spawn(program, ["-c", file, "-a", "127.0.0.1", "-p", String(port)], { stdio: "ignore" });
      for (let tries = 0; !(await answers(port)); tries += 1) {
        if (tries === 4000) throw new Error(`${program} does not answer on port ${port}`);
        await pause(15);
      }
    },
    kill: () => kill(child),
    async close() {
      await server.kill();
      await rm(folder, { recursive: true, force: true });
    },
  };
  await server.start();
  return server;
}

async function answers(port: number): Promise<boolean> {
  const socket = createConnection(port, "127.0.0.1");
  try {
    await once(socket, "data");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
