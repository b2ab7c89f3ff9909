import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { loadavg, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { stringify } from "yaml";
import { startNatsServer } from "#test/peers/nats-server.ts";
import { peer } from "#test/peers/peer.ts";

const sizes = [100, 1000, 10_000];
const quietMs = 60_000;

/** What `fleet-probe.ts` answers. */
interface Used {
  readonly stallMs: number;
  readonly cpu: NodeJS.CpuUsage;
  readonly rss: number;
  /** Processor time of the event loop's thread: since the start, and the most between two ticks of a timer of 20 ms. */
  readonly loopMs: number;
  readonly busyMs: number;
  /** The ports of the BMCs that were asked. */
  readonly asked: readonly number[];
}

/**
 * Lightsout itself with 100, 1,000 and 10,000 machines, each with an IPMI BMC and a Node whose lease is renewed: how soon it serves and has
 * read every BMC, how long the list of machines takes, what it uses while nothing happens, and how long its event loop stands still, also
 * while 2 % of the machines are lost at once. The ratios compare the processor time for one machine with that of the size before.
 */
export async function fleet(): Promise<Record<string, number>> {
  const chosen = process.argv.slice(3).map(Number);
  const ratios: Record<string, number> = {};
  let before: { readonly size: number; readonly cost: number } | undefined;
  for (const size of chosen.length > 0 ? chosen : sizes) {
    const cost = (await measure(size)) / size;
    if (before) ratios[`${size}/${before.size}`] = Math.round((cost / before.cost) * 100) / 100;
    before = { size, cost };
  }
  return ratios;
}

const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
export const millis = (ms: number) => `${Math.round(ms)} ms`;
const percent = (share: number) => `${(share * 100).toFixed(1)} %`;
export const cpuMs = ({ cpu }: Used) => (cpu.user + cpu.system) / 1000;

/** Prints the figures of one size, and returns the share of a core that is used while nothing happens. */
async function measure(size: number): Promise<number> {
  const world = await startWorld(size);
  const started = performance.now();
  const program = serve(world.configure({}));
  try {
    const url = await addressOf(program);
    await list(url);
    const readyMs = performance.now() - started;
    const ready = await used(program);
    await untilRead(url);
    const readMs = performance.now() - started;
    const first = await timeLists(program, `${url}/v1/machines`);
    const page = await timeLists(program, `${url}/v1/machines?pool=default&after=m${Math.ceil(size / 2)}&limit=100`);

    const before = await used(program);
    await sleep(quietMs);
    const after = await used(program);
    const cpu = (cpuMs(after) - cpuMs(before)) / quietMs;
    // A quiet process gives memory back, which can make the next lists slower.
    const later = await timeLists(program, `${url}/v1/machines`);

    const lost = Math.ceil(size / 50);
    world.lose(lost);
    while ((await list(url)).filter(({ incident }) => incident !== undefined).length < lost) await sleep(2000);
    // The recoveries begin after the incidents are open.
    await sleep(10_000);
    const loss = await used(program);
    process.stdout.write(
      `${size} machines: ready after ${seconds(readyMs)}, all BMCs read after ${seconds(readMs)}; ` +
        `list ${millis(first.ms)}, later ${millis(later.ms)}, a page ${millis(page.ms)}; ` +
        `quiet ${percent(cpu)} of a core, ${Math.round(after.rss / 2 ** 20)} MiB, ` +
        `longest stall ${millis(after.stallMs)}, ${millis(loss.stallMs)} while 2 % are lost\n` +
        `  processor time of the event loop: ready ${seconds(ready.loopMs)}; list ${millis(first.loopMs)}, later ${millis(later.loopMs)}; ` +
        `longest stall ${millis(after.busyMs)}, ${millis(loss.busyMs)} while 2 % are lost; load average ${loadavg()[0]?.toFixed(1)}\n`,
    );
    return cpu;
  } finally {
    program.kill("SIGKILL");
    await world.close();
  }
}

const workerSize = 600;
/** A worker that starts first reads all BMCs once. After this time it has done so, and has closed its sessions. */
const settleMs = 25_000;
/** Longer than the longest time between two readings of a BMC. */
const roundMs = 70_000;

/** One, two and three workers on one store of NATS: which share of the BMCs each of them reads, and how much processor time it uses. */
export async function workers(): Promise<Record<string, number>> {
  const ratios: Record<string, number> = {};
  const natsServer = peer("nats-server");
  if (!natsServer) throw new Error("nats-server is not installed");
  for (const count of [1, 2, 3]) {
    const [world, nats] = await Promise.all([startWorld(workerSize), startNatsServer(natsServer)]);
    const programs = Array.from({ length: count }, () => serve(world.configure({ store: `nats://${nats.url}` })));
    try {
      for (const url of await Promise.all(programs.map(addressOf))) await untilRead(url);
      await sleep(settleMs);
      const before = (await Promise.all(programs.map(used))).map(cpuMs);
      await sleep(roundMs);
      const after = await Promise.all(programs.map(used));
      const asked = after.flatMap((one) => one.asked);
      const read = new Set(asked).size;
      const shares = after.map((one) => Math.round((one.asked.length / workerSize) * 100) / 100);
      const cpu = after.map((one, index) => percent((cpuMs(one) - (before[index] ?? 0)) / roundMs));
      process.stdout.write(
        `${count} workers: ${read} of ${workerSize} BMCs read, ${asked.length - read} by a second worker; ` +
          `shares ${shares.join(", ")}; ${cpu.join(", ")} of a core\n`,
      );
      ratios[`largest share of ${count}`] = Math.max(...shares);
    } finally {
      for (const program of programs) program.kill("SIGKILL");
      await Promise.all([world.close(), nats.close()]);
    }
  }
  return ratios;
}

interface World {
  /** Writes a configuration for these machines, and returns its file. */
  configure(more: Readonly<Record<string, unknown>>): string;
  /** Stops the kubelets of this many machines. */
  lose(count: number): void;
  close(): Promise<void>;
}

export async function startWorld(size: number): Promise<World> {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-fleet-"));
  const world = spawn(process.execPath, [fileURLToPath(new URL("fleet-world.ts", import.meta.url)), String(size)], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [line] = (await once(createInterface(world.stdout), "line")) as [string];
  return {
    configure: (more) => configure(folder, JSON.parse(line), more),
    lose: (count) => void world.stdin.write(`lose ${count}\n`),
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

/** Starts Lightsout with a configuration, as `npm run build` has made it for the package. */
export const serve = (file: string): ChildProcess =>
  fork(fileURLToPath(new URL("../../dist/config/main.js", import.meta.url)), ["serve", "--config", file], {
    execArgv: ["--import", probe()],
    stdio: ["ignore", "pipe", "inherit", "ipc"],
    cwd: dirname(file),
  });

export async function untilRead(url: string): Promise<void> {
  while ((await list(url)).some(({ powerState }) => powerState !== "on")) await sleep(1000);
}

function configure(
  folder: string,
  { kubeconfig, machines }: { kubeconfig: string; machines: readonly { name: string; uuid: string; port: number }[] },
  more: Readonly<Record<string, unknown>>,
): string {
  writeFileSync(join(folder, "kubeconfig"), kubeconfig, { mode: 0o600 });
  writeFileSync(join(folder, "password"), "secret", { mode: 0o600 });
  const rows = machines.map(({ name, port, uuid }) => `${name},${uuid},${port}\n`);
  writeFileSync(join(folder, "machines.csv"), `name,uuid,bmc.port\n${rows.join("")}`, { mode: 0o600 });
  const file = join(folder, "lightsout.yaml");
  const config = {
    site: "bench",
    http: { listen: "127.0.0.1:0" },
    cluster: { kubeconfig: "./kubeconfig" },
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

export async function list(url: string): Promise<readonly { readonly powerState: string; readonly incident?: string }[]> {
  const response = await fetch(`${url}/v1/machines`);
  if (!response.ok) throw new Error(`the list of machines: ${response.status} ${await response.text()}`);
  return ((await response.json()) as { machines: [] }).machines;
}

export async function used(program: ChildProcess): Promise<Used> {
  const answer = once(program, "message");
  program.send("used");
  return (await answer)[0] as Used;
}

/** The median time until the last byte of five lists, and the mean processor time of the event loop during one. */
async function timeLists(program: ChildProcess, url: string): Promise<{ readonly ms: number; readonly loopMs: number }> {
  const rounds = 5;
  const before = await used(program);
  const taken: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const started = performance.now();
    const response = await fetch(url);
    if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
    await response.body?.pipeTo(new WritableStream());
    taken.push(performance.now() - started);
  }
  const loopMs = ((await used(program)).loopMs - before.loopMs) / rounds;
  return { ms: taken.toSorted((a, b) => a - b)[Math.floor(rounds / 2)] ?? 0, loopMs };
}
