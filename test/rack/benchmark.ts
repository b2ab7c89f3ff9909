import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { type Figures, figuresOf, linesOf } from "./figures.ts";
import { say, until } from "./programs.ts";
import { begin, deploy, type Rack, type Scene, workerOf, workersOf } from "./scene.ts";
import { panic, type Setting } from "./stories.ts";

/** A new configuration begins a grace period, which must not be measured. */
const graceMs = 120_000;

/** Measures how soon a pod runs again after a panic, with Lightsout's default waits and without Lightsout. */
export async function benchmark({ app, pod, rack, scene }: Setting): Promise<Figures> {
  const { cluster, lightsout } = rack;
  lightsout.configure({ patience: undefined, grace: undefined });
  await pause(graceMs);

  const failedAt = await crash(scene);
  const isUnknown = async () =>
    (await cluster.node(scene.worker.name))?.status.conditions?.some(({ status, type }) => type === "Ready" && status === "Unknown");
  await scene.see("its Node is Unknown", isUnknown);
  const unknownAt = Date.now();
  await scene.see("its pod runs elsewhere", async () => ((await workerOf(rack, pod)) ?? scene.worker) !== scene.worker);
  const movedAt = Date.now();
  await scene.returns("cut", "on");
  const recovery = await scene.run("node-lost", "finished");
  assert.equal(recovery?.reason, "ok");
  const journal = await lightsout.journal(recovery.run);

  // Its pod has only just moved, so the next recovery would ask about it.
  await cluster.kubectl("delete", "statefulset", app);
  await until(`${pod} is gone`, async () => !(await cluster.pod(pod)));
  const figures = figuresOf({ failedAt, unknownAt, movedAt, journal, aloneMs: await withoutLightsout(rack) });
  for (const line of linesOf(figures)) say(line);
  assert(figures.patience >= 90, "the recovery did not use the default patience");
  return figures;
}

/** Returns when the kernel has panicked. */
async function crash({ worker }: Scene): Promise<number> {
  // The shell pauses for a second before each command.
  const at = Date.now() + 1000;
  await worker.type(panic(0));
  return at;
}

/** How long Kubernetes needs to replace a Deployment's pod. Lightsout is frozen meanwhile, because its taint would move that pod too. */
async function withoutLightsout(rack: Rack): Promise<number> {
  const { cluster, lightsout } = rack;
  const app = "alone";
  await deploy(rack, app, { kind: "Deployment" });
  const scene = await begin(rack, await until(`the pod of ${app} runs`, async () => (await workersOf(rack, app))[0]));
  await lightsout.command("freeze", "--reason", "Kubernetes is measured alone");
  const failedAt = await crash(scene);
  await scene.see("a Deployment's pod runs elsewhere", async () => (await workersOf(rack, app)).some((one) => one !== scene.worker));
  const tookMs = Date.now() - failedAt;
  const taints = (await cluster.node(scene.worker.name))?.spec.taints ?? [];
  assert(!taints.some(({ key }) => key.endsWith("out-of-service")), "a taint has helped Kubernetes");
  assert.deepEqual(scene.acts(), []);
  await lightsout.command("unfreeze");
  await scene.returns("cut", "on");
  return tookMs;
}
