import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { stringify } from "yaml";
import type { MachineRow } from "#adapters/operator/port.ts";

/** What `fleet-probe.ts` answers. */
interface Used {
  readonly stallMs: number;
  readonly cpu: NodeJS.CpuUsage;
  readonly rss: number;
  /** Processor time of the event loop's thread: since the start, and the most between two ticks of a timer of 20 ms. */
  readonly loopMs: number;
  readonly busyMs: number;
  /** Commits of the embedded store since the start. */
  readonly commits: number;
  /** The ports of the BMCs that were asked. */
  readonly asked: readonly number[];
}

export const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? Number.NaN;
export const ratio = (one: number, other: number): number => Math.round((one / other) * 100) / 100;
export const millis = (ms: number) => `${Math.round(ms)} ms`;
export const percent = (share: number) => `${(share * 100).toFixed(1)} %`;
export const cpuMs = ({ cpu }: Used) => (cpu.user + cpu.system) / 1000;

interface World {
  /** Writes a configuration for these machines, and returns its file. */
  configure(more: Readonly<Record<string, unknown>>): string;
  /** Stops the kubelets of this many machines. */
  lose(count: number): void;
  /** Gives a machine the pods of `addTypicalPods`. */
  addPods(machine: string): void;
  /** What all machines together have been asked so far. */
  requests(): Promise<Readonly<Record<"handshakes" | "calls" | "logins", number>>>;
  close(): Promise<void>;
}

export async function startWorld(size: number, { talos = false } = {}): Promise<World> {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-fleet-"));
  const script = fileURLToPath(new URL("fleet-world.ts", import.meta.url));
  const world = spawn(process.execPath, [script, String(size), ...(talos ? ["talos"] : [])], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const lines = createInterface(world.stdout);
  const line = await new Promise<string>((resolve, reject) => {
    lines.once("line", resolve);
    world.once("exit", (code) => reject(new Error(`the simulated machines exited with ${code}`)));
  });
  return {
    configure: (more) => configure(folder, JSON.parse(line), more),
    lose: (count) => void world.stdin.write(`lose ${count}\n`),
    addPods: (machine) => void world.stdin.write(`pods ${machine}\n`),
    async requests() {
      world.stdin.write("requests\n");
      return JSON.parse((await once(lines, "line"))[0]);
    },
    async close() {
      world.stdin.end();
      if (world.exitCode === null) await once(world, "exit");
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** The probe as JavaScript. As TypeScript it would load Node's compiler into the program, and its memory would count as Lightsout's. */
function probe(): string {
  const source = readFileSync(new URL("fleet-probe.ts", import.meta.url), "utf8");
  return `data:text/javascript,${encodeURIComponent(stripTypeScriptTypes(source))}`;
}

export const thisCheckout = fileURLToPath(new URL("../..", import.meta.url));
export const programOf = (checkout: string): string => join(checkout, "dist/config/main.js");

/** Resolves the value of `--against`. */
export function builtCheckout(path: string): string {
  const checkout = resolve(process.env.INIT_CWD ?? "", path);
  if (!existsSync(programOf(checkout))) throw new Error(`${checkout} is not built: run "npm run build" there`);
  return checkout;
}

export function positive(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`"${text}" is not a positive whole number`);
  return Number(text);
}

/** Starts Lightsout with a configuration, as `npm run build` has made it for the package. */
export const serve = (file: string, checkout = thisCheckout): ChildProcess =>
  fork(programOf(checkout), ["serve", "--config", file], {
    execArgv: ["--import", probe()],
    stdio: ["ignore", "pipe", "inherit", "ipc"],
    cwd: dirname(file),
  });

/** Waits until every machine shows as on. It polls a short page, because full lists would delay the readings. */
export async function untilRead(url: string): Promise<void> {
  for (let after = ""; ; ) {
    const rows = await list(url, `?limit=100${after}`);
    if (rows.length === 0) return;
    if (rows.every(({ powerState }) => powerState === "on")) after = `&after=${rows.at(-1)?.name}`;
    else await sleep(1000);
  }
}

/** What `fleet-world.ts` writes. */
interface Described {
  readonly kubeconfig: string;
  readonly talosconfig?: string;
  readonly machines: readonly { name: string; uuid: string; port: number }[];
}

function configure(folder: string, { kubeconfig, machines, talosconfig }: Described, more: Readonly<Record<string, unknown>>): string {
  writeFileSync(join(folder, "kubeconfig"), kubeconfig, { mode: 0o600 });
  writeFileSync(join(folder, "password"), "secret", { mode: 0o600 });
  if (talosconfig) writeFileSync(join(folder, "talosconfig"), talosconfig, { mode: 0o600 });
  const rows = machines.map(({ name, port, uuid }) => `${name},${uuid},${port}\n`);
  writeFileSync(join(folder, "machines.csv"), `name,uuid,bmc.port\n${rows.join("")}`, { mode: 0o600 });
  const file = join(folder, "lightsout.yaml");
  const config = {
    site: "bench",
    http: { listen: "127.0.0.1:0" },
    cluster: { kubeconfig: "./kubeconfig" },
    ...(talosconfig && { talos: { talosconfig: "./talosconfig" } }),
    grace: "20s",
    // biome-ignore lint/suspicious/noTemplateCurlyInString: a reference of the configuration
    defaults: { bmc: { kind: "ipmi", address: "127.0.0.1", user: "admin", password: "${file:./password}" } },
    machines: "./machines.csv",
    ...more,
  };
  writeFileSync(file, stringify(config), { mode: 0o600 });
  return file;
}

/** The address that the program says it serves at. Its output is read to the end, because a full pipe would stop the program. */
export function addressOf(program: ChildProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    program.stdout?.on("data", (text) => {
      const [url] = /http:\/\/127[\d.:]+/.exec(String(text)) ?? [];
      if (url !== undefined) resolve(url);
    });
    program.once("exit", (code) => reject(new Error(`the program ended with ${code} before it served`)));
  });
}

export async function list(url: string, query = ""): Promise<readonly MachineRow[]> {
  const response = await fetch(`${url}/v1/machines${query}`);
  if (!response.ok) throw new Error(`the list of machines: ${response.status} ${await response.text()}`);
  return ((await response.json()) as { machines: [] }).machines;
}

export async function used(program: ChildProcess): Promise<Used> {
  const answer = once(program, "message");
  program.send("used");
  return (await answer)[0] as Used;
}
