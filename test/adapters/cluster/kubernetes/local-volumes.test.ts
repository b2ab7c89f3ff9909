import { expect, test } from "vitest";
import { createRack, owner } from "./rack.ts";

const term = (key: string, operator: string, ...values: string[]) => ({ matchExpressions: [{ key, operator, values }] });
const local = {
  "driver-label": [term("lvm.example/node", "In", "id-1")],
  hostname: [term("kubernetes.io/hostname", "In", "w1")],
  "node-name": [{ matchFields: [{ key: "metadata.name", operator: "In", values: ["w1"] }] }],
  "other-node-is-gone": [term("lvm.example/node", "In", "id-1", "id-9"), {}],
  exclusion: [term("lvm.example/node", "NotIn", "id-2")],
  comparison: [term("slot", "Lt", "2")],
};
const movable = {
  zone: [term("zone", "In", "a")],
  replicas: [term("lvm.example/node", "In", "id-1"), term("lvm.example/node", "In", "id-2")],
  "any-slot": [term("slot", "Gt", "0")],
  released: local.hostname,
  anywhere: undefined,
};

test("a CSI volume is local if its node affinity fits no other Node", async () => {
  const { api, cluster } = await createRack();
  for (const slot of ["1", "2"]) {
    const node = api.object("nodes", `w${slot}`);
    Object.assign(node.metadata.labels, { "lvm.example/node": `id-${slot}`, zone: "a", slot });
    api.put("nodes", node);
  }
  await cluster.cordon("m1", owner("r1"));
  for (const [name, nodeSelectorTerms] of Object.entries({ ...local, ...movable })) {
    const nodeAffinity = nodeSelectorTerms && { required: { nodeSelectorTerms } };
    const spec = { csi: { driver: "lvm.example" }, claimRef: { namespace: "default", name }, nodeAffinity };
    const status = { phase: name === "released" ? "Released" : "Bound" };
    api.put("persistentvolumes", { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec, status });
    api.addPod({ name, node: "w1", volumes: [{ name, persistentVolumeClaim: { claimName: name } }] });
  }
  const marked = (await cluster.pods("m1")).filter((pod) => pod.irreplaceable === "local-volume");
  expect(marked.map(({ name }) => name)).toEqual(Object.keys(local));
  const { evicted, irreplaceable } = await cluster.drain("m1", { deadlineMs: 3_600_000 });
  expect([irreplaceable, evicted]).toEqual([local, movable].map((pods) => Object.keys(pods).map((name) => `default/${name}`)));
});
