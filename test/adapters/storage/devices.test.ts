import { expect, onTestFinished, test } from "vitest";
import { createKubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import { createStorage } from "#adapters/storage/mod.ts";
import { systemClock as clock } from "#events";
import { createKubeApi } from "#test/lab/kube-api.ts";

const ready = (status: string) => ({ conditions: [{ type: "Ready", status }] });
const storageWith = (objects: unknown[], kind = "auto") => createStorage({ readObjects: async () => objects, kind, clock });

test("a Longhorn disk is ready only if its Node is too", async () => {
  const record = (name: string, node: string, disk: string) => ({
    metadata: { name },
    spec: { disks: { d: { path: "/var/mnt/d" } } },
    status: { ...ready(node), diskStatus: { d: ready(disk) } },
  });
  const storage = storageWith([record("a", "True", "True"), record("b", "True", "False"), record("c", "False", "True"), null]);
  expect(await storage.devices("longhorn")).toMatchObject([
    { node: "a", name: "/var/mnt/d", isReady: true },
    { isReady: false },
    { isReady: false },
  ]);
});

test("each OSD counts once, and a portable one not at all", async () => {
  const pod = (id: string, status: string, portable = "false") => ({
    metadata: { namespace: "rook", labels: { ceph_daemon_id: id, portable } },
    spec: { nodeName: "a" },
    status: ready(status),
  });
  const pods = [pod("0", "True"), pod("0", "False"), pod("1", "False"), pod("2", "True", "true")];
  expect(await storageWith(pods).devices("ceph", "a")).toMatchObject([
    { name: "osd.0", isReady: true },
    { name: "osd.1", isReady: false },
  ]);
  expect(await storageWith(pods, "none").devices("ceph")).toBeUndefined();
});

test("without the permission, Longhorn's disks are unknown only where Longhorn is installed", async () => {
  const api = await createKubeApi({ hosts: [], clock });
  const cluster = createKubernetesCluster({ kubeconfig: { text: api.kubeconfig }, site: "lab", nodeOf: String, machineOf: String, clock });
  onTestFinished(() => cluster.close().then(api.close));
  let isInstalled = false;
  api.intercept(({ path }) => {
    if (path.includes("v1beta2/nodes")) return { code: 403, body: { kind: "Status", reason: "Forbidden" } };
    return isInstalled ? { code: 200, body: { items: [] } } : undefined;
  });
  const storage = createStorage({ readObjects: cluster.readObjects, kind: "auto", clock });
  expect([await storage.devices("longhorn"), await storage.devices("ceph", "a")]).toEqual([[], []]);
  isInstalled = true;
  await expect(storage.devices("longhorn")).rejects.toThrow("may not list nodes.longhorn.io");
});
