import { approvalRequested, createMemoryStore } from "#events";
import type { MaxUnavailable } from "#functions/shared/rules/policy.ts";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import rolloutFunction from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { assemble } from "#test/functions/assemble.ts";

/** Upgrades this many fake workers in fake time, with every guard. Returns how long that took, and the real time for each machine. */
async function measure(count: number, maxUnavailable: MaxUnavailable) {
  const clock = createFakeTime({ turns: 0 }).clock();
  const uuid = (at: number) => `4c4c4544-0033-4a10-8051-c7c04f${at.toString(16).padStart(6, "0")}`;
  const world = createFakeWorld(clock, { machines: Array.from({ length: count }, (_, at) => ({ name: `worker-${at}`, uuid: uuid(at) })) });
  world.policy.upgrade = { ...world.policy.upgrade, maxUnavailable };
  const store = createMemoryStore({ clock });
  const { worker } = assemble({ functions: [rolloutFunction, upgrade], store, clock, world, stopFile: () => undefined });
  await worker.start();
  const [begun, cpu] = [clock.now(), process.cpuUsage()];
  const order = { type: "rollout-requested", data: { version: "v1.14.0" }, origin: "operator", source: "bench", actor: "bench" } as const;
  const [run = ""] = (await worker.accept(order)).runs;
  await clock.sleep(10_000);
  for (const { event } of await worker.runtime.bus.since(approvalRequested, run, 0)) {
    const { digest, nonce, step } = event.data;
    await worker.accept({ ...order, type: "approval-decided", data: { run, step, nonce, digest, approve: true } });
  }
  do await clock.sleep(10_000);
  while (await worker.runs.unfinished(run));
  const [minutes, cpuMs] = [(clock.now() - begun) / 60_000, process.cpuUsage(cpu).user / 1000 / count];
  const upgraded = world.machines().filter(({ did }) => did.upgrade === 1).length;
  const reason = (await worker.runs.get(run))?.reason;
  await worker.stop();
  clock.kill();
  if (upgraded !== count || world.violations().length > 0)
    throw new Error(`${upgraded} of ${count} were upgraded: ${reason} ${world.violations()}`);
  const pace = typeof maxUnavailable === "number" ? maxUnavailable : `${maxUnavailable.percent} %`;
  process.stdout.write(`${count} workers, ${pace} at a time: ${Math.round(minutes)} min, ${cpuMs.toFixed(1)} ms of CPU for each\n`);
  return { minutes, cpuMs };
}

/** `time`: a rollout at 10 % beside one by one. `cpuPerMachine`: five times the machines beside 200, which is 5 for quadratic work. */
export async function rollout(): Promise<Record<string, number>> {
  const oneByOne = await measure(200, 1);
  const tenth = await measure(200, { percent: 10 });
  const large = await measure(1000, { percent: 10 });
  return { time: Number((tenth.minutes / oneByOne.minutes).toFixed(3)), cpuPerMachine: Number((large.cpuMs / tenth.cpuMs).toFixed(2)) };
}
