import { execFile } from "node:child_process";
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

const machines = Array.from({ length: rounds * Object.keys(ways).length }, (_, index) => `m${index + 1}`);

/**
 * `lightsout why` and its HTTP request in a fleet of 10,000 machines, from this checkout and then from `--against <checkout>`. Two such
 * servers at once would overload two cores. A server is never asked twice about a machine. Only those machines have pods, because the
 * simulated API has no index of pods by Node.
 */
export async function why(): Promise<Record<string, number>> {
  const { positionals, values } = parseArgs({
    args: process.argv.slice(3),
    options: { against: { type: "string" } },
    allowPositionals: true,
  });
  if (!values.against) throw new Error("name a built checkout to compare with: --against <folder>");
  const other = builtCheckout(values.against);
  const size = positive(positionals[0] ?? "10000");
  if (size < machines.length) throw new Error(`the size is ${size}, but must be at least ${machines.length}`);
  const world = await startWorld(size);
  const site = (name: string): string =>
    world.configure({ store: { embedded: { path: `./${name}.db` } }, trust: "auto", evictAfter: "30s" });
  try {
    for (const machine of machines) world.addPods(machine);
    const ourTimes = await measure(thisCheckout, site("ours"));
    const theirTimes = await measure(other, site("theirs"));
    const ratios: Record<string, number> = {};
    for (const [index, way] of Object.keys(ways).entries()) {
      const [ours = 0, theirs = 0] = [ourTimes[index], theirTimes[index]];
      process.stdout.write(`${size} machines, the ${way}: ${millis(ours)} against ${millis(theirs)}\n`);
      ratios[way] = ratio(ours, theirs);
    }
    return ratios;
  } finally {
    await world.close();
  }
}

/** The median time of each way, with a new server of the checkout. */
async function measure(checkout: string, file: string): Promise<number[]> {
  const program = serve(file, checkout);
  try {
    const server = { checkout, url: await addressOf(program) };
    await untilRead(server.url);
    const unasked = [...machines];
    const medians: number[] = [];
    for (const ask of Object.values(ways)) {
      const taken: number[] = [];
      for (const machine of unasked.splice(0, rounds)) {
        const started = performance.now();
        await ask(server, machine);
        taken.push(performance.now() - started);
      }
      medians.push(median(taken));
    }
    return medians;
  } finally {
    program.kill("SIGKILL");
  }
}
