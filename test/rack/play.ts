import { join } from "node:path";
import { benchmark } from "./benchmark.ts";
import { gateway, makeCredentials, startControlPlane } from "./control-plane.ts";
import type { Figures } from "./figures.ts";
import { startLightsout } from "./lightsout.ts";
import { run, say, until } from "./programs.ts";
import { begin, deploy, type Rack, serves, workerOf } from "./scene.ts";
import { stories } from "./stories.ts";
import { startWorker } from "./worker.ts";

// `play.ts <built> <folder> <story>...` is the first process in the namespaces that run.ts makes.

async function startRack(built: string): Promise<Rack> {
  const network = ["link set lo up", "link add rack type bridge", `addr add ${gateway}/24 dev rack`];
  // Without an address of its own, the bridge changes it when a worker goes off.
  for (const args of [...network, "link set rack address 52:54:00:77:00:01 up"]) await run("ip", args.split(" "));
  const names = ["w1", "w2"];
  await makeCredentials(names);
  const workers = await Promise.all(names.map((name, index) => startWorker(name, index + 1, built)));
  const cluster = await startControlPlane(join(built, "bin"));
  say("the API answers");
  for (const worker of workers) await until(`${worker.name} serves`, () => serves(cluster, worker));
  say("the Nodes are Ready");
  return { cluster, workers, lightsout: await startLightsout(cluster, workers) };
}

/** Lightsout may act by itself only on machines that have passed a drill. */
async function drill(rack: Rack): Promise<void> {
  const { lightsout } = rack;
  await lightsout.command("trust", "pool", "gpu", "ask");
  for (const worker of rack.workers) {
    const scene = await begin(rack, worker);
    await lightsout.command("drill", worker.name);
    await lightsout.command("approve", (await scene.see("its drill asks", () => scene.run("drill", "asking"))).run, "--yes");
    await scene.returns("button", "on");
  }
  await lightsout.command("trust", "pool", "gpu", "auto");
}

let measured: Figures | undefined;

/** Each story has its own StatefulSet: Lightsout suspects a pod whose new machine is lost soon after it has moved, and would ask about it. */
async function play(rack: Rack, app: string): Promise<Record<string, number>> {
  const pod = `${app}-0`;
  await deploy(rack, app);
  const scene = await begin(rack, await until(`${pod} runs`, () => workerOf(rack, pod)));
  const setting = { rack, scene, app, pod };
  if (app === "benchmark") measured = await benchmark(setting);
  else await stories[app]?.(setting);
  rack.lightsout.configure({});
  await rack.cluster.kubectl("delete", "deployments,replicasets,statefulsets,pods", "--all");
  return scene.figures;
}

const [built = "", folder = "", ...names] = process.argv.slice(2);
process.chdir(folder);
const seconds: Record<string, Record<string, number>> = {};
let [rack, playing]: [Rack | undefined, string] = [undefined, "the start"];
try {
  rack = await startRack(built);
  await drill(rack);
  for (playing of names) {
    say(playing);
    seconds[playing] = await play(rack, playing);
    say(`${playing} has passed`);
  }
  console.log(JSON.stringify({ ok: true, seconds, benchmark: measured }));
  process.exit(0);
} catch (error) {
  // The rack is in an unknown state now, so the other stories would prove nothing.
  say(`${playing} has failed: ${error instanceof Error ? error.message : error}`);
  for (const { name } of rack?.workers ?? []) console.log(await rack?.lightsout.command("why", name).catch(String));
  console.log(JSON.stringify({ ok: false, failed: playing, seconds, benchmark: measured }));
  process.exit(1);
}
