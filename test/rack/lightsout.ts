import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parse, stringify } from "yaml";
import type { AttentionEntry, Entry, RunSummary } from "#events";
import { kill } from "#test/peers/child.ts";
import type { ControlPlane } from "./control-plane.ts";
import { run, runAgreeing, start, until } from "./programs.ts";
import { bmcAccount, bmcSubnet, type Worker } from "./worker.ts";

const checkout = join(import.meta.dirname, "../..");
const main = join(checkout, "config/main.ts");
const url = "http://127.0.0.1:7480";
const file = "site/lightsout.yaml";

const get = async <Body>(path: string): Promise<Body> => (await (await fetch(`${url}/v1/${path}`)).json()) as Body;

/** Shorter waits and larger budgets than the defaults, so that one story can follow another. */
const settings = {
  patience: "30s",
  grace: "30s",
  // The stories are about pods that wait for a fence.
  evictAfter: "never",
  pools: { gpu: { gpus: 1, recordConsole: true } },
  guards: { storm: { window: "1m", cooldown: "1m" }, budget: { perMachine: ["9/6h"], fleet: "20/24h" } },
};

/** The Lightsout of this checkout, as its owner uses it. */
export interface Lightsout {
  /** Runs the command `lightsout`, and returns what it has printed. */
  command(...args: string[]): Promise<string>;
  /** Runs `init --cluster` with a scan again, and says yes to all. Returns whether the file has changed. */
  initAgain(): Promise<boolean>;
  /** The runs on a machine that have started since a time, newest first. */
  runs(machine: string, since: number): Promise<RunSummary[]>;
  journal(run: string): Promise<readonly Entry[]>;
  attention(): Promise<readonly AttentionEntry[]>;
  /** Writes the file with these keys over the rack's settings; `undefined` removes one. Lightsout reloads by itself. */
  configure(keys: object): void;
  /** Sends SIGKILL, and starts it again. */
  crash(): Promise<void>;
}

/** Sets Lightsout up as docs/getting-started/first-rack.md says, and starts it. */
export async function startLightsout(cluster: ControlPlane, workers: readonly Worker[]): Promise<Lightsout> {
  // The owner's own settings and logins must not reach the rack.
  for (const name of Object.keys(process.env)) if (name.startsWith("LIGHTSOUT_")) delete process.env[name];
  Object.assign(process.env, {
    BMC_PASSWORD: bmcAccount.password,
    XDG_CONFIG_HOME: resolve("xdg"),
    KUBECONFIG: resolve("admin.kubeconfig"),
  });
  const command = (...args: string[]): Promise<string> => run(process.execPath, [main, ...args], "site");

  mkdirSync("site");
  const login = ["--user", bmcAccount.user, "--password-env", "BMC_PASSWORD"];
  const init = (): Promise<string> => runAgreeing(process.execPath, [main, "init", "--cluster", "--scan", bmcSubnet, ...login], "site");
  console.log(await init());
  const written = parse(readFileSync(file, "utf8"));
  assert.deepEqual(
    workers.map(({ name }) => written.machines[name]?.bmc.address),
    workers.map(({ bmcAddress }) => bmcAddress),
  );
  assert.deepEqual([written.cluster, written.pools], [{ kubeconfig: "./lightsout.kubeconfig" }, { gpu: { gpus: 1 } }]);
  await cluster.kubectl("apply", "-f", join(checkout, "deploy/kubernetes/rbac-scale.yaml"));
  const configure = (keys: object): void => writeFileSync(file, stringify({ ...written, ...settings, ...keys }));
  configure({});
  await command("doctor");

  const serve = async (): Promise<ChildProcess> => {
    const child = start("lightsout", process.execPath, [main, "serve"], "site");
    await until("Lightsout answers", async () => (await fetch(`${url}/healthz`)).ok, 3);
    return child;
  };
  let server = await serve();
  return {
    command,
    async initAgain() {
      const before = readFileSync(file, "utf8");
      console.log(await init());
      return readFileSync(file, "utf8") !== before;
    },
    async runs(machine, since) {
      const { runs } = await get<{ runs: RunSummary[] }>(`runs?machine=${machine}`);
      return runs.filter(({ startedAt }) => Date.parse(startedAt) >= since);
    },
    journal: async (id) => (await get<{ journal: Entry[] }>(`runs/${id}`)).journal,
    attention: async () => (await get<{ attention: AttentionEntry[] }>("attention")).attention,
    configure,
    async crash() {
      await kill(server);
      server = await serve();
    },
  };
}
