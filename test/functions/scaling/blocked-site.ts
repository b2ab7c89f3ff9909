import type { FakeWorld } from "#functions/testing/mod.ts";

export const needsRare = { replicas: 1, gpus: 1, nodeSelector: { model: "rare" } };

/** Gives a machine the only rare GPUs, and starts the Deployment `web` there, whose pods accept any GPU. */
export function fillRare(world: FakeWorld, machine: string, web = {}) {
  const others = world.machines().filter(({ name, node }) => name !== machine && !node.unschedulable);
  world.machine(machine).node.labels.model = "rare";
  for (const { node } of others) node.unschedulable = true;
  world.workloads.set("web", { replicas: world.machine(machine).facts.gpus, gpus: 1, ...web });
  for (const { node } of others) node.unschedulable = false;
}

/** Also starts `train`, which stays pending behind `web`. */
export async function blockPod(world: FakeWorld, machine: string) {
  await world.ports.scheduling.watch(() => undefined);
  fillRare(world, machine);
  world.workloads.set("train", needsRare);
}

/** The data of the event `pod-blocked` after `blockPod`, without the machine. */
export const move = { pod: "default/train-0", evicts: ["default/web-0"] };
