import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { addressOf, list, serve, startWorld, thisCheckout, untilRead } from "./fleet-rig.ts";

const machines = 7;
const minutes = 5;

/** The peak resident memory (`VmHWM`) or the private memory (`RssAnon`) of a process and of each of its children, in MiB. */
function memoryOf(pid: number | string | undefined, field: "VmHWM" | "RssAnon"): number[] {
  const own = Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
  return [Math.round(own), ...children.flatMap((child) => memoryOf(child, field))];
}

async function measure(hasFunction: boolean): Promise<number> {
  const world = await startWorld(machines, { talos: true });
  const file = world.configure(hasFunction ? { functions: "./own" } : {});
  mkdirSync(join(dirname(file), "own"));
  copyFileSync(join(thisCheckout, "deploy/functions/nic-stuck.ts"), join(dirname(file), "own/nic-stuck.ts"));
  const program = serve(file);
  try {
    const url = await addressOf(program);
    await untilRead(url);
    world.lose(1);
    for (let round = 0; round < minutes * 6; round += 1) {
      await Promise.all([list(url), fetch(url).then((page) => page.text()), fetch(`${url}/screen/first`).then((board) => board.text())]);
      await sleep(10_000);
    }
    const peaks = memoryOf(program.pid, "VmHWM");
    const atEnd = memoryOf(program.pid, "RssAnon").join(" + ");
    process.stdout.write(
      `${hasFunction ? "with" : "without"} a function: ${peaks.join(" + ")} MiB at the peak, ${atEnd} MiB private at the end\n`,
    );
    return peaks.reduce((sum, peak) => sum + peak);
  } finally {
    program.kill();
    if (program.exitCode === null) await once(program, "exit");
    await world.close();
  }
}

/** The memory of a small site, without and with a function of its own, while one machine is lost and the dashboard is loaded. */
export async function memory(): Promise<Record<string, number>> {
  const without = await measure(false);
  return { "with a function": (await measure(true)) / without };
}
