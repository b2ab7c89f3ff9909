import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import type { Audit } from "./audit.ts";
import type { Lifetime } from "./heartbeats.ts";
import { say, until } from "./programs.ts";
import { begin, deploy, type Rack, type Scene, servingMs } from "./scene.ts";
import type { Storage } from "./storage.ts";
import type { Worker } from "./worker.ts";
import { writing } from "./writer.ts";

/** Each workload has one pod and its own ReadWriteOnce volume. */
const workloads = {
  "set-csi": { kind: "StatefulSet", driver: "csi" },
  "set-in-tree": { kind: "StatefulSet", driver: "in-tree" },
  "deployment-csi": { kind: "Deployment", driver: "csi" },
} as const;

interface Volume {
  readonly workload: keyof typeof workloads;
  /** The containers that have written to the volume, oldest first. */
  writers(): Lifetime[];
}

/** A scene on a worker whose pods write to their volumes. */
export interface VolumeSetting {
  readonly rack: Rack;
  readonly scene: Scene;
  readonly volumes: readonly Volume[];
}

/** A story whose volumes are audited at its end. */
export interface VolumeStory {
  readonly workloads: readonly Volume["workload"][];
  /** The story must damage every volume, to show that the audit finds damage. */
  readonly isControl?: true;
  /** The worker's drill must have found its boot signal, and `patience` must not be set. */
  readonly needsBootSignal?: true;
  play(setting: VolumeSetting): Promise<void>;
}

/** Starts the story's writers on the first worker, plays the story, and audits the volumes. `name` must be new in this rack. */
export async function playWithVolumes(rack: Rack & { storage: Storage }, name: string, story: VolumeStory): Promise<Scene["figures"]> {
  const { cluster, storage } = rack;
  const [victim, spare] = rack.workers as [Worker, Worker];
  const volumes = story.workloads.map((workload) => {
    const app = `${name}-${workload}`;
    return { ...workloads[workload], workload, app, writers: () => storage.writers(app) };
  });
  await cluster.kubectl("cordon", spare.name);
  for (const { app, driver, kind } of volumes) {
    await storage.provision(app, driver);
    await deploy(rack, app, { kind, ...writing(app) });
  }
  for (const { app, writers } of volumes) await until(`${app} writes`, () => writers()[0]);
  await cluster.kubectl("uncordon", spare.name);
  await pause(story.needsBootSignal ? servingMs : 5000);

  say(`  ${victim.name}: its pods write`);
  const scene = await begin(rack, victim);
  await story.play({ rack, scene, volumes });

  await cluster.kubectl("delete", "deployments,replicasets,statefulsets,pods", "--all");
  for (const worker of rack.workers)
    await until(`${worker.name} has unmounted its volumes`, async () => (await volumesInUse(rack, worker)).length === 0);
  for (const { app } of volumes) checkAudit(app, storage.audit(app), story);
  return scene.figures;
}

function checkAudit(app: string, audit: Audit, { isControl }: VolumeStory): void {
  say(`  ${app}: ${JSON.stringify(audit)}`);
  const { hadTwoWriters, isFsckClean, lost } = audit;
  if (isControl) assert(lost > 0 && hadTwoWriters, `the control has not damaged ${app}, so the other audits prove nothing`);
  else assert(lost === 0 && !hadTwoWriters && isFsckClean, `${app} has failed its audit: see audit.log`);
}

/** The volumes that a worker's kubelet has last reported as mounted. Kubernetes detaches these only by force. */
export async function volumesInUse({ cluster }: Rack, { name }: Worker): Promise<readonly string[]> {
  const node = await cluster.read<{ status: { volumesInUse?: string[] } }>(`/api/v1/nodes/${name}`);
  assert(node, `the Node ${name} does not exist`);
  return node.status.volumesInUse ?? [];
}
