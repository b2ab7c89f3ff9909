import { setTimeout as sleep } from "node:timers/promises";
import { startNatsServer } from "#test/peers/nats-server.ts";
import { peer } from "#test/peers/peer.ts";
import { addressOf, cpuMs, percent, serve, startWorld, untilRead, used } from "./fleet-rig.ts";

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
