import { expect, test } from "vitest";
import { RefusedError } from "#events";
import type { SimPod } from "#test/lab/kube-objects.ts";
import { createRack, permitFor, until } from "./rack.ts";

const proven = async (): Promise<void> => undefined;

/** A tainted Node that says Ready, so pod GC does nothing. Its kubelet never ends the pod db-0. */
async function tainted({ unevictable = false } = {}) {
  const { api, cluster } = await createRack({ gpus: 0 });
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet", sticky: true, unevictable });
  api.addPod({ name: "agent", node: "w1", owner: "DaemonSet", tolerations: [{ operator: "Exists" }] });
  await cluster.taintOutOfService("m1", permitFor("m1"), proven);
  const db = (): SimPod => api.object("pods", "db-0", "default") as SimPod;
  await until(() => expect(db().metadata.deletionTimestamp).toBeDefined());
  const names = async (): Promise<string[]> => (await cluster.pods("m1")).map(({ name }) => name);
  return { api, cluster, db, names };
}

test("removes only terminating pods, while the Node says Ready, and can be repeated", async () => {
  const { cluster, names } = await tainted();
  expect(await cluster.removeTerminatingPods?.("m1", proven)).toEqual({ removed: ["default/db-0"], left: [] });
  expect([await names(), (await cluster.node("m1"))?.ready]).toEqual([["agent"], "true"]);
  expect(await cluster.removeTerminatingPods?.("m1", proven)).toEqual({ removed: [], left: [] });
});

test("removes nothing without the proof, or without the taint", async () => {
  const { cluster, names } = await tainted();
  const refused = new RefusedError("m1 reads On");
  await expect(cluster.removeTerminatingPods?.("m1", () => Promise.reject(refused))).rejects.toBe(refused);
  await cluster.untaintOutOfService("m1");
  expect(await cluster.removeTerminatingPods?.("m1", proven)).toEqual({ removed: [], left: [] });
  expect(await names()).toContain("db-0");
});

test("spares a successor that has taken the pod's name", async () => {
  const { api, cluster, db } = await tainted();
  let successor: string | undefined;
  await cluster.removeTerminatingPods?.("m1", async () => {
    api.remove("pods", "db-0", "default");
    api.addPod({ name: "db-0", node: "w2", owner: "StatefulSet" });
    successor = db().metadata.uid;
  });
  expect([db().metadata.uid, db().metadata.deletionTimestamp]).toEqual([successor, undefined]);
});

test("names a pod whose eviction is denied", async () => {
  const { cluster } = await tainted({ unevictable: true });
  const left = [{ pod: "default/db-0", why: expect.stringContaining("admission webhook") }];
  expect(await cluster.removeTerminatingPods?.("m1", proven)).toEqual({ removed: [], left });
});

test("a volume stays attached if any of its pods tolerates the taint without a time limit", async () => {
  const { api, cluster } = await createRack();
  const mounts = (...names: string[]) => names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  const briefly = { operator: "Exists", effect: "NoExecute", tolerationSeconds: 60 } as const;
  api.addPod({ name: "always", node: "w1", tolerations: [{ operator: "Exists" }], volumes: mounts("own", "shared") });
  api.addPod({ name: "briefly", node: "w1", tolerations: [briefly], volumes: mounts("later") });
  api.addPod({ name: "never", node: "w1", owner: "DaemonSet", volumes: mounts("shared", "now") });
  for (const name of ["own", "shared", "later", "now"]) {
    api.addLocalVolume({ name, claim: name });
    api.addVolumeAttachment({ node: "w1", volume: name });
  }
  expect((await cluster.attachments("m1", undefined, { exceptTolerating: true })).sort()).toEqual(["later", "now"]);
});
