import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { systemClock } from "#events";
import { createRack } from "#test/lab/rack.ts";
import { memoryFolder } from "#test/memory-folder.ts";
import { smallRack, written } from "./lab.ts";

const main = fileURLToPath(import.meta.resolve("#config/main.ts"));

/** Stands in for the network: the kubelets and Talos APIs of the lab are on loopback, not at the addresses of their Nodes. */
const routing = (routes) => `
  import { Socket } from "node:net";
  const routes = ${JSON.stringify(routes)};
  const { connect } = Socket.prototype;
  Socket.prototype.connect = function (first, ...rest) {
    const options = Array.isArray(first) ? first[0] : first;
    Object.assign(options, routes[options.host + ":" + options.port]);
    return connect.call(this, first, ...rest);
  };`;

/** A small rack in real time, and the program `lightsout serve` with these files in its folder of functions. */
export async function createServed({ onTestFinished }, { files, store = "{ embedded: { path: ./lab.db } }", env = {}, more = {} }) {
  const folder = memoryFolder("lightsout-served-");
  const rack = await createRack({ machines: smallRack("dell", { bootMs: 5000 }), scale: 1, lostAfterMs: 25_000, clock: systemClock });
  const write = (name, text) => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text, { mode: 0o600 });
  };
  const routes = [...rack.hosts.keys()].flatMap((name, index) => {
    const { host, kubeletPort, talosPort } = rack.osAddress(name);
    return [
      [`10.0.0.${index + 11}:10250`, { host, port: kubeletPort }],
      [`10.0.0.${index + 11}:50000`, { host, port: talosPort }],
    ];
  });
  write("routing.mjs", routing(Object.fromEntries(routes)));
  write("kubeconfig", rack.kubeconfig);
  const keys = { cluster: { kubeconfig: "./kubeconfig" }, functions: "./own", ...more };
  write(
    "lightsout.yaml",
    written(rack, store, (config) => Object.assign(config, keys)),
  );
  for (const [name, text] of Object.entries(files)) write(`own/${name}`, text);

  let server: ReturnType<typeof spawn>;
  let said = "";
  let url = "";
  onTestFinished(async () => {
    server?.kill("SIGKILL");
    await rack.close();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });

  async function until(what, look) {
    for (const end = performance.now() + 240_000; performance.now() < end; await sleep(250)) {
      const seen = await look();
      if (seen) return seen;
    }
    throw new Error(`never came: ${what}\n${said.slice(-6000)}`);
  }

  return {
    rack,
    folder,
    write,
    until,
    /** What the present process has written. */
    said: () => said,
    async start() {
      said = "";
      server = spawn(process.execPath, ["--import", "./routing.mjs", main, "serve"], {
        cwd: folder,
        env: { ...process.env, ...rack.env, ...env },
      });
      for (const output of [server.stdout, server.stderr]) output.on("data", (chunk) => (said += chunk));
      url = await until("a server that listens", () => {
        if (server.exitCode !== null) throw new Error(`the server has ended:\n${said}`);
        return /serves at (\S+)/.exec(said)?.[1];
      });
    },
    /** Returns the exit code. */
    async stop(signal) {
      const gone = once(server, "exit");
      server.kill(signal);
      return (await gone)[0];
    },
    async call(method, path, body) {
      const answer = await fetch(`${url}${path}`, { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
      if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
      return answer.json();
    },
  };
}
