import { type ChildProcess, execFile } from "node:child_process";
import { parseArgs, promisify } from "node:util";
import type { Why } from "#adapters/operator/port.ts";
import {
  addressOf,
  builtCheckout,
  median,
  millis,
  positive,
  programOf,
  ratio,
  serve,
  startWorld,
  thisCheckout,
  untilRead,
} from "./fleet-rig.ts";

const rounds = 21;

interface Server {
  readonly checkout: string;
  readonly url: string;
}

const ways = {
  async command({ checkout, url }: Server, machine: string): Promise<void> {
    await promisify(execFile)(process.execPath, [programOf(checkout), "why", machine], { env: { ...process.env, LIGHTSOUT_URL: url } });
  },
  async request({ checkout, url }: Server, machine: string): Promise<void> {
    const response = await fetch(`${url}/v1/machines/${machine}/why`);
    if (!response.ok) throw new Error(`why ${machine}: ${response.status} ${await response.text()}`);
    const { forecast } = (await response.json()) as Why;
    if (checkout === thisCheckout && !forecast?.workloads.length) throw new Error(`why ${machine} has no forecast`);
  },
};

/**
 * `lightsout why` and its HTTP request in a fleet of 10,000 machines, from this checkout and from `--against <checkout>` alternately. A server
 * is never asked twice about a machine. Only those machines have pods, because the simulated API has no index of pods by Node.
 */
export async function why(): Promise<Record<string, number>> {
  const { positionals, values } = parseArgs({
    args: process.argv.slice(3),
    options: { against: { type: "string" } },
    allowPositionals: true,
  });
  if (!values.against) throw new Error("name a built checkout to compare with: --against <folder>");
  const checkouts = [thisCheckout, builtCheckout(values.against)];
  const size = positive(positionals[0] ?? "10000");
  const machines = Array.from({ length: rounds * Object.keys(ways).length }, (_, index) => `m${index + 1}`);
  if (size < machines.length) throw new Error(`the size is ${size}, but must be at least ${machines.length}`);
  const world = await startWorld(size);
  const programs: ChildProcess[] = [];
  try {
    for (const machine of machines) world.addPods(machine);
    const servers: Server[] = [];
    const sites = checkouts.map((checkout, index) => {
      const store = { embedded: { path: `./${index}.db` } };
      return { checkout, file: world.configure({ store, trust: "auto", evictAfter: "30s" }, `${index}.yaml`) };
    });
    for (const { checkout, file } of sites) {
      const program = serve(file, checkout);
      programs.push(program);
      servers.push({ checkout, url: await addressOf(program) });
    }
    for (const { url } of servers) await untilRead(url);
    const ratios: Record<string, number> = {};
    for (const [way, ask] of Object.entries(ways)) {
      const [ours = 0, theirs = 0] = await timeEach(servers, machines.splice(0, rounds), ask);
      process.stdout.write(`${size} machines, the ${way}: ${millis(ours)} against ${millis(theirs)}\n`);
      ratios[way] = ratio(ours, theirs);
    }
    return ratios;
  } finally {
    for (const program of programs) program.kill("SIGKILL");
    await world.close();
  }
}

/** The median time of each server. */
async function timeEach(servers: readonly Server[], machines: readonly string[], ask: typeof ways.request): Promise<number[]> {
  const samples = servers.map((server) => ({ server, taken: [] as number[] }));
  for (const machine of machines) {
    for (const { server, taken } of samples) {
      const started = performance.now();
      await ask(server, machine);
      taken.push(performance.now() - started);
    }
  }
  return samples.map(({ taken }) => median(taken));
}
