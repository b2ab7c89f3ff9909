import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { hourMs, minuteMs } from "#events";
import { addressOf, builtCheckout, positive, serve, startWorld, thisCheckout, untilRead, used } from "./fleet-rig.ts";

const machines = 7;
/** The first readings of identities, hardware and baselines are over by then. */
const settleMs = 3 * minuteMs;
/** Per hour. The last three are per machine. */
const goals = { commits: 160, "MB written": 5, "Talos handshakes": 8, "Talos calls": 430, "BMC logins": 20 };
type Counts = Readonly<Record<keyof typeof goals, number>>;
const names = Object.keys(goals) as (keyof Counts)[];

const options = { against: { type: "string" }, minutes: { type: "string", default: "60" } } as const;

/**
 * Counts what the built server writes, and what it asks of seven machines with IPMI and Talos, while nothing happens. The ratios compare
 * each count with its goal. With `--against <checkout>`, that checkout is counted afterwards.
 */
export async function quiet(): Promise<Record<string, number>> {
  const { values } = parseArgs({ args: process.argv.slice(3), options });
  const quietMs = positive(values.minutes) * minuteMs;
  const other = values.against && builtCheckout(values.against);
  const ours = await count(thisCheckout, quietMs);
  if (other) await count(other, quietMs);
  return Object.fromEntries(names.map((name) => [`${name}/goal`, Number((ours[name] / goals[name]).toFixed(2))]));
}

/** What the kernel has accounted to the process for writes to a disk. Sockets and pipes do not count. */
function bytesWritten(pid: number | undefined): number {
  const bytes = Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
  if (!bytes) throw new Error("the kernel has counted no writes: set TMPDIR to a folder on a disk");
  return bytes;
}

async function count(checkout: string, quietMs: number): Promise<Counts> {
  const world = await startWorld(machines, { talos: true });
  const program = serve(world.configure({}), checkout);
  const totals = async (): Promise<Counts> => {
    const [{ commits }, { calls, handshakes, logins }] = await Promise.all([used(program), world.requests()]);
    return {
      commits,
      "MB written": bytesWritten(program.pid) / 1e6,
      "Talos handshakes": handshakes / machines,
      "Talos calls": calls / machines,
      "BMC logins": logins / machines,
    };
  };
  try {
    await untilRead(await addressOf(program));
    await totals();
    await sleep(settleMs);
    const before = await totals();
    await sleep(quietMs);
    const after = await totals();
    const perHour = Object.fromEntries(names.map((name) => [name, ((after[name] - before[name]) * hourMs) / quietMs])) as Counts;
    const lines = names.map((name) => `  ${name}: ${perHour[name].toFixed(1)} (goal: at most ${goals[name]})\n`);
    process.stdout.write(`${checkout}, per hour, counted for ${quietMs / minuteMs} minutes; requests are per machine\n${lines.join("")}`);
    return perHour;
  } finally {
    program.kill("SIGKILL");
    await world.close();
  }
}
