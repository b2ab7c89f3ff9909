import { type ChildProcess, spawn } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isRunning, kill } from "./child.ts";
import { freePort } from "./free-port.ts";

export interface Alertmanager {
  /** Such as `http://127.0.0.1:41234`. */
  readonly url: string;
  /** Ends it as a power cut would. It loses its alerts and silences. */
  kill(): Promise<void>;
  /** Starts it again on the same port, unless it runs. */
  start(): Promise<void>;
  /** Ends it and removes its data. */
  close(): Promise<void>;
}

const tellsNobody = { route: { receiver: "nobody" }, receivers: [{ name: "nobody" }] };

/**
 * Starts a real Alertmanager in a new folder, on a free port.
 *
 * @param program what `peer("prometheus-alertmanager")` has found
 * @param config the content of its `alertmanager.yml`
 * @param web the content of its `--web.config.file`, for TLS and passwords
 */
export async function startAlertmanager(program: string, config: object = tellsNobody, web: object = {}): Promise<Alertmanager> {
  const folder = await mkdtemp(join(tmpdir(), "lightsout-alertmanager-"));
  const address = `127.0.0.1:${await freePort()}`;
  await writeFile(join(folder, "alertmanager.yml"), JSON.stringify(config));
  await writeFile(join(folder, "web.yml"), JSON.stringify(web));
  const files = ["--config.file=alertmanager.yml", "--web.config.file=web.yml", "--storage.path=data"];
  let child: ChildProcess | undefined;

  const server: Alertmanager = {
    url: `${"tls_server_config" in web ? "https" : "http"}://${address}`,
    async start() {
      if (isRunning(child)) return;
      child = spawn(program, [...files, `--web.listen-address=${address}`, "--cluster.listen-address="], { cwd: folder });
      await listening(child);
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

function listening(child: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = "";
    child.stderr?.on("data", (chunk) => {
      log += chunk;
      if (log.includes("Listening on")) resolve();
    });
    child.once("error", reject).once("close", () => reject(new Error(`Alertmanager has ended:\n${log}`)));
  });
}
