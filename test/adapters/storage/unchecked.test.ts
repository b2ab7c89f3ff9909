import { expect, test } from "vitest";
import { createStorage } from "#adapters/storage/mod.ts";
import { systemClock } from "#events";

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
