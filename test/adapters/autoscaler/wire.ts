import { join } from "node:path";
import { onTestFinished } from "vitest";
import { serveGroups } from "#adapters/autoscaler/serve.ts";
import { RefusedError } from "#events";

/** What grpcio has sent with cluster-autoscaler's own protos, and how it has read our answers. `test/peers/externalgrpc.test.ts` writes it. */
export const recording = join(import.meta.dirname, "wire.jsonl");

const template = {
  node: "gpu",
  labels: { zone: "a" },
  taints: [{ key: "dedicated", value: "gpu", effect: "NoSchedule" }],
  allocatable: { cpu: 7.5, "nvidia.com/gpu": 2 },
};
const group = {
  id: "big",
  min: 1,
  max: 5,
  target: 2,
  instances: [
    { id: "id-1", state: "running" },
    { id: "id-2", state: "creating", failure: "it did not boot" },
    { id: "id-3", state: "deleting" },
  ],
  unneededMs: 7_200_000,
  provisionMs: 600_000,
  templates: [template],
  next: () => template,
};

/** Serves a group that never changes, so that the same request always gets the same bytes. `orders` collects what it is told to do. */
export async function serveFixedGroup(tls?) {
  const orders: unknown[] = [];
  const groups = {
    refresh: () => void orders.push(["refresh"]),
    view: async () => ({ groups: new Map([[group.id, group]]), groupOf: ({ providerId }) => (providerId === "id-1" ? group : undefined) }),
    increase: async (id, count) => void orders.push(["increase", id, count]),
    async decrease(id, count) {
      if (count > 1) throw new RefusedError("only one wake can be cancelled");
      orders.push(["decrease", id, count]);
    },
    remove: async (id, nodes) => void orders.push(["remove", id, nodes.map(({ name, providerId }) => [name, providerId])]),
  };
  const listen = { host: "127.0.0.1", port: 0 };
  const { close, port } = await serveGroups(groups, { listen, tls, gpuLabel: "nvidia.com/gpu.present" }, new Map());
  onTestFinished(close);
  return { address: `127.0.0.1:${port}`, orders };
}
