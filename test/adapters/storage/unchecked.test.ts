import { expect, test } from "vitest";
import { createStorage } from "#adapters/storage/mod.ts";
import { DeviceError, systemClock } from "#events";

function storageWith(driver: string, kind = "auto") {
  const objects = {
    "/api/v1/persistentvolumes": [{ spec: { csi: { driver } } }],
    "/api/v1/nodes": [{ metadata: { name: "a", labels: { "openebs.io/engine": "mayastor" } } }, { metadata: { name: "b" } }],
  };
  return createStorage({ kind, clock: systemClock, readObjects: async (path) => objects[path] });
}

test.each([
  ["Piraeus", "linstor.csi.linbit.com", ["a", "b"]],
  ["Mayastor", "io.openebs.csi-mayastor", ["a"]],
])("%s counts as replicated storage that cannot be checked", async (name, driver, nodes) => {
  const storage = storageWith(driver);
  expect(await storage.health()).toEqual({ healthy: true, unchecked: true, why: expect.stringContaining(name) });
  expect([...(await storage.nodes()).keys()]).toEqual(nodes);
  expect((await storage.nodes(undefined, { onlyKnown: true })).size).toBe(0);
  expect(await storage.removalEffects("a")).toEqual([{ what: expect.stringContaining(name), atRisk: [] }]);
});

test.each([
  ["linstor.csi.linbit.com", "none"],
  ["nfs.csi.k8s.io", "auto"],
])("%s with storage: %s needs no precautions", async (driver, kind) => {
  const storage = storageWith(driver, kind);
  expect([(await storage.health()).none, (await storage.nodes()).size, await storage.wipeWarning()]).toEqual([true, 0, undefined]);
});

test("periodic callers do not list the volumes again, but a sleep does", async () => {
  const paths: string[] = [];
  const storage = createStorage({ kind: "auto", clock: systemClock, readObjects: async (path) => void paths.push(path) });
  for (const isFresh of [false, false, false, true]) await storage.nodes(undefined, { onlyKnown: false, isFresh });
  expect(paths.filter((path) => path.endsWith("persistentvolumes"))).toHaveLength(2);
});

test("a health check that need not be fresh lists the volumes once an hour, and knows what a fresh one has found", async () => {
  const volumes: object[] = [];
  let now = 0;
  const readObjects = async (path: string) => (path.endsWith("persistentvolumes") ? volumes : undefined);
  const storage = createStorage({ kind: "auto", clock: { ...systemClock, now: () => now }, readObjects });
  const isNone = async (isFresh: boolean) => (await storage.health(undefined, { isFresh })).none === true;
  expect(await isNone(false)).toBe(true);
  volumes.push({ spec: { csi: { driver: "linstor.csi.linbit.com" } } });
  expect([await isNone(false), await isNone(true), await isNone(false)]).toEqual([true, false, false]);
  volumes.pop();
  now += 3_600_000;
  expect(await isNone(false)).toBe(true);
});

test("an API that is down does not stop a wipe", async () => {
  const down = new DeviceError("LO_CLUSTER_UNREACHABLE", { target: "API", operation: "list", effect: "none" }, "refused");
  const storage = createStorage({ kind: "auto", clock: systemClock, readObjects: () => Promise.reject(down) });
  expect(await storage.wipeWarning()).toBeUndefined();
});

/** A cluster with the Nodes a, b and c, whose storage agents run on `hosts`. */
function clusterWithAgents(driver: string, selector: string) {
  const state = { now: 0, hosts: ["a", "b"], labelsOfB: {} };
  const readObjects = async (path: string) =>
    ({
      "/api/v1/persistentvolumes": [{ spec: { csi: { driver } } }],
      "/api/v1/nodes": ["a", "b", "c"].map((name) => ({ metadata: { name, labels: name === "b" ? state.labelsOfB : {} } })),
      [`/api/v1/pods?labelSelector=${selector}`]: state.hosts.map((nodeName) => ({ spec: { nodeName } })),
    })[decodeURIComponent(path)];
  const storage = createStorage({ kind: "auto", clock: { ...systemClock, mono: () => state.now }, readObjects });
  return async (change = {}) => {
    Object.assign(state, change);
    return [...(await storage.nodes()).keys()];
  };
}

test.each([
  ["linstor.csi.linbit.com", "app.kubernetes.io/component=linstor-satellite"],
  ["cstor.csi.openebs.io", "app=cstor-pool"],
  ["jiva.csi.openebs.io", "openebs.io/component=jiva-replica"],
  ["pxd.portworx.com", "name=portworx"],
])("with %s, a Node stores no replicas if it has had no agent for an hour", async (driver, selector) => {
  const holders = clusterWithAgents(driver, selector);
  expect(await holders()).toEqual(["a", "b"]);
  expect(await holders({ now: 600_000, hosts: ["a"] })).toEqual(["a", "b"]);
  expect(await holders({ now: 3_600_000 })).toEqual(["a"]);
});

test("missing or unscheduled agents are no evidence, but an operator's label is", async () => {
  const holders = clusterWithAgents("pxd.portworx.com", "name=portworx");
  expect(await holders({ hosts: [] })).toEqual(["a", "b", "c"]);
  expect(await holders({ hosts: ["a", undefined] })).toEqual(["a", "b", "c"]);
  expect(await holders({ hosts: ["a", "b"], labelsOfB: { "lightsout.dev/no-replicas": "false" } })).toEqual(["a", "b"]);
  expect(await holders({ labelsOfB: { "lightsout.dev/no-replicas": "true" } })).toEqual(["a"]);
});
