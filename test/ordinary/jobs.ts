// Each main job with slow devices. Its run must end ok, and the fake world must agree.
import type { Conditions } from "#test/functions/slow-devices.ts";
import { minutes, type OrdinaryRig, onCall, runToEnd, type Setup, serves, tickMs, withRig } from "./rig.ts";
import { brokenAmong, defineTable, inMinutes, type Outcome } from "./table.ts";

export interface Job extends Setup {
  /** Runs while the devices are still quick. */
  before?(rig: OrdinaryRig): unknown;
  /** Returns `ok`, or what went wrong. */
  run(rig: OrdinaryRig): Promise<string>;
  isDone(rig: OrdinaryRig): boolean;
}

export const allServe = ({ world }: OrdinaryRig): boolean => world.machines().every(serves);
const byCommand = (functionId: string, command: string) => (rig: OrdinaryRig) => runToEnd(rig, functionId, `${command} ${rig.box.name}`);
const setGpuPods = ({ world }: OrdinaryRig, replicas: number) => world.workloads.set("job", { replicas, gpus: 1 });
const sleeper: Setup = {
  targetKeys: { pool: "gpu", gpus: 2 },
  siteKeys: { pools: { control: {}, general: {}, gpu: { scale: { min: 0 } } } },
};
export const newVersion = "v1.13.10";

async function startAfterBlackout(rig: OrdinaryRig): Promise<string> {
  const machines = rig.world.machines();
  for (const { host } of machines) host.whenMainsReturn = "off";
  for (const hasMains of [false, true]) {
    for (const machine of machines) machine.feed(hasMains);
    await rig.clock.sleep(5 * minutes);
  }
  return runToEnd(rig, "cold-start", "cold-start");
}

async function stayQuiet({ clock, phones }: OrdinaryRig): Promise<string> {
  const olderMessages = phones.all.length;
  await clock.sleep(120 * minutes);
  const messages = phones.of(onCall).slice(olderMessages);
  const alarm = messages.find(({ severity }) => severity !== "news");
  return alarm ? `alarm: ${alarm.text}` : "ok";
}

const rows: Record<string, Job> = {
  drill: { run: byCommand("drill", "drill"), isDone: allServe },
  "power cycle": { run: byCommand("power-cycle", "power cycle"), isDone: (rig) => allServe(rig) && rig.box.uptimeMs() < rig.elapsed() },
  sleep: {
    ...sleeper,
    before: (rig) => setGpuPods(rig, 1),
    run: (rig) => runToEnd(rig, "sleep", () => setGpuPods(rig, 0)),
    isDone: ({ box }) => box.power() === "off",
  },
  wake: {
    ...sleeper,
    before: byCommand("sleep", "sleep"),
    run: (rig) => runToEnd(rig, "wake", () => setGpuPods(rig, 1)),
    isDone: ({ world }) => world.workloads.running("job").length === 1,
  },
  upgrade: {
    before: ({ box, world }) => world.configs.declare(box.name, { version: newVersion }),
    run: byCommand("upgrade", "upgrade"),
    isDone: (rig) => allServe(rig) && rig.box.system.running?.version === newVersion,
  },
  rebuild: { run: byCommand("rebuild", "rebuild"), isDone: (rig) => allServe(rig) && rig.box.did.install === 1 },
  "GPU repair": {
    targetKeys: { gpus: 2, gpuFaults: { upTo: "cold-cycle", soak: "5m" } },
    run: (rig) => runToEnd(rig, "gpu-repair", () => rig.box.gpus.fail()),
    isDone: (rig) => allServe(rig) && rig.box.gpus.failed() === 0,
  },
  "cold-start": { run: startAfterBlackout, isDone: allServe },
  recovery: { run: (rig) => runToEnd(rig, "node-lost", () => rig.box.hang()), isDone: allServe },
  "two quiet hours": { run: stayQuiet, isDone: allServe },
};

export async function playJob(rig: OrdinaryRig, job: Job, conditions: Conditions): Promise<Outcome> {
  await job.before?.(rig);
  rig.devices.set(conditions);
  await rig.clock.sleep(5 * minutes);
  rig.begin();
  const end = await job.run(rig);
  const tookMs = rig.elapsed();
  await rig.clock.sleep(tickMs);
  const violations = rig.world.violations();
  return {
    text: end === "ok" ? inMinutes(tookMs) : "fails",
    broken: brokenAmong({ "not ok": end !== "ok", "not done": !job.isDone(rig), "unsafe act": violations.length > 0 }),
    details: [`${end} after ${inMinutes(tookMs, 1)} min`, ...violations].join("; "),
  };
}

export const jobs = defineTable<Job, Conditions>({
  name: "jobs",
  caption: "Minutes until a job ends ok. Sleep and cold-start include ten minutes of waiting.",
  rows,
  columns: {
    quick: {},
    "BMC 2.5 s": { requestMs: 2500 },
    "BMC 6 s": { requestMs: 6000 },
    lossy: { misses: 0.1 },
    "APIs 2 s": { apiMs: 2000 },
  },
  play: (job, conditions, story) => withRig({ ...job, story }, (rig) => playJob(rig, job, conditions)),
});
