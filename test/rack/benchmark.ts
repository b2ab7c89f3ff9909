import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { causeOf, evictsEarly, type Failure, type Measurement, postTimes } from "./figures.ts";
import { hasRunTwice, heartbeatContainer, recordHeartbeats } from "./heartbeats.ts";
import { startLightsout } from "./lightsout.ts";
import { say, until } from "./programs.ts";
import { begin, deploy, serves, servingMs } from "./scene.ts";
import { drill, startCluster } from "./setup.ts";
import { startStorage } from "./storage.ts";
import { panic, showsPanic } from "./stories.ts";
import { playWithVolumes } from "./volume-scene.ts";
import { hang, powerLoss } from "./volume-stories.ts";
import type { Worker } from "./worker.ts";

// `benchmark.ts <built> <folder> <part> <cases>` measures one part in a rack of its own: "lightsout", or Kubernetes "alone". The cases are
// "all" those without a volume, "early-eviction" or "volumes".

const [built = "", folder = "", part = "", cases = ""] = process.argv.slice(2);
const isComplete = cases === "all";
const hasVolumes = cases === "volumes";

/** A new configuration begins a grace period, which must not be measured. */
const graceMs = 125_000;
/** Four workers that boot at once starve each other on two cores. The rack with Lightsout mostly waits after this time. */
const staggerMs = (isComplete ? 20 : 3) * 60_000;

process.chdir(folder);
// The only baseline of the cases with volumes is measured while the other rack is still set up and drilled.
if (part === "alone" && !hasVolumes) await pause(staggerMs);
const { cluster, workers } = await startCluster(built);
const [victim, spare] = workers as [Worker, Worker];
const lifetimes = recordHeartbeats();
const measurements: Measurement[] = [];

/** Returns the time of the failure. */
async function cause(failure: ReturnType<typeof causeOf>): Promise<number> {
  const now = Date.now();
  if (failure === "power-loss" || failure === "hang") {
    victim.monitor(failure === "hang" ? "stop" : "quit");
    return now;
  }
  // Talos also restarts ten seconds after a panic. The shell pauses for a second before each command.
  await victim.type(panic(10));
  return now + 1000;
}

/**
 * Starts a pod on the victim, causes the failure, and waits until the pod runs again.
 * `restore` waits until the victim serves. The last measurement of a rack needs none.
 */
async function measure(about: Pick<Measurement, "side" | "failure" | "post">, restore?: () => Promise<unknown>): Promise<void> {
  const app = `${about.failure}-${measurements.length}`;
  // Kubernetes alone never replaces a StatefulSet's pod.
  const kind = about.side === "lightsout" && !evictsEarly(about.failure) ? "StatefulSet" : "Deployment";
  const containers = (): typeof lifetimes => lifetimes.filter((lifetime) => lifetime.app === app);
  await cluster.kubectl("cordon", spare.name);
  await deploy({ cluster }, app, { kind, container: heartbeatContainer(app) });
  await until(`${app} runs`, () => containers()[0]);
  await cluster.kubectl("uncordon", spare.name);
  await pause(servingMs);
  const [original] = await cluster.pods(app);

  const failedAt = await cause(causeOf(about.failure));
  const secondsUntil = (time: number): number => Math.round((time - failedAt) / 1000);
  let deleted: Pick<Measurement, "podDeleted"> | undefined;
  const next = await until(`${app} runs again`, async () => {
    const exists = (await cluster.pods(app)).some(({ metadata }) => metadata.uid === original?.metadata.uid);
    if (!exists) deleted ??= { podDeleted: secondsUntil(Date.now()) };
    return containers()[1];
  });
  assert(next.from > failedAt, `${app} has restarted before the failure`);
  if (about.failure !== "panic") assert.equal(next.worker, spare.name);
  measurements.push({ ...about, ...deleted, podRuns: secondsUntil(next.from) });
  say(JSON.stringify(measurements.at(-1)));

  if (!restore) return;
  await restore();
  if (kind === "StatefulSet") assert(!hasRunTwice(lifetimes, app), `${app} has run twice: ${JSON.stringify(containers())}`);
  await cluster.kubectl("delete", kind, app);
  await until(`${app} is gone`, async () => (await cluster.pods(app)).length === 0);
}

/** QEMU translates code when it first runs, which slows a worker's first pod. */
async function warmUpSpare(): Promise<void> {
  await cluster.kubectl("cordon", victim.name);
  await deploy({ cluster }, "warm-up", { container: heartbeatContainer("warm-up") });
  await until("the first pod runs", () => lifetimes[0]);
  await cluster.kubectl("delete", "statefulset", "warm-up");
  await cluster.kubectl("uncordon", victim.name);
}

async function measureKubernetesAlone(): Promise<void> {
  const side = "kubernetes";
  if (hasVolumes) return await measure({ side, failure: "hang" });
  const returns = (): Promise<boolean> => until("the worker serves", () => serves(cluster, victim));
  const powerCycle = async (): Promise<void> => {
    victim.monitor("quit");
    await pause(3000);
    await victim.powerOn();
    await returns();
  };
  if (isComplete) await measure({ side, failure: "power-loss" }, powerCycle);
  await measure({ side, failure: "hang" }, powerCycle);
  for (const post of isComplete ? postTimes : [postTimes[1]]) {
    victim.firmware.postSeconds = post;
    await measure({ side, failure: "panic", post }, returns);
  }
}

async function measureLightsout(): Promise<void> {
  const lightsout = await startLightsout(cluster, workers);
  const rack = { cluster, workers, lightsout };
  const configure = (keys: object): void =>
    lightsout.configure({ patience: undefined, grace: undefined, pools: { gpu: { gpus: 1, recordConsole: true, ...keys } } });
  configure(isComplete ? {} : { evictAfter: "30s" });
  victim.firmware.postSeconds = postTimes[0];
  await drill(rack, [victim], { learnsBootSignal: true });

  const acts = { "power-loss": ["on"], hang: ["cut", "on"], panic: [] } as const;
  const play = async (failure: Failure, post: number): Promise<void> => {
    victim.firmware.postSeconds = post;
    const scene = await begin(rack, victim);
    await measure({ side: "lightsout", failure, post }, async () => {
      if (failure === "power-loss")
        await lightsout.command("approve", (await scene.see("Lightsout asks", () => scene.run("node-lost", "asking"))).run, "--yes");
      await scene.returns(...acts[failure === "panic-cut-early" ? "hang" : causeOf(failure)]);
      if (failure === "panic") await showsPanic({ rack, scene });
    });
  };
  // The boot after the first failure teaches Lightsout the patience for each POST time.
  if (isComplete) {
    for (const post of postTimes) for (const failure of ["power-loss", "hang", "panic"] as const) await play(failure, post);
    configure({ evictAfter: "30s" });
    await pause(graceMs - servingMs);
  }
  for (const failure of ["hang-evict-early", "panic-evict-early"] as const) await play(failure, postTimes[1]);
  if (!isComplete) return;
  configure({ cutRestarting: true });
  await pause(graceMs - servingMs);
  await play("panic-cut-early", postTimes[1]);
}

/** The pod moves while the victim is off, so a long POST would only prolong the benchmark. */
async function measureWithVolumes(): Promise<void> {
  const post = 10;
  const rack = { cluster, workers, lightsout: await startLightsout(cluster, workers), storage: await startStorage(cluster) };
  rack.lightsout.configure({ patience: undefined, grace: undefined });
  victim.firmware.postSeconds = post;
  await drill(rack, [victim], { learnsBootSignal: true });
  for (const failure of ["power-loss-volume", "hang-volume", "power-loss-volume", "hang-volume"] as const) {
    const story = failure === "hang-volume" ? hang : powerLoss;
    const figures = await playWithVolumes(rack, `${failure}-${measurements.length}`, { ...story, workloads: ["set-csi"] });
    const podRuns = figures["set-csi writes elsewhere"];
    assert(podRuns);
    measurements.push({ side: "lightsout", failure, post, podRuns });
  }
}

await warmUpSpare();
if (part === "alone") await measureKubernetesAlone();
else if (hasVolumes) await measureWithVolumes();
else await measureLightsout();
writeFileSync("result.json", JSON.stringify(measurements));
process.exit(0);
