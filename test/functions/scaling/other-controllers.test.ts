import { expect, test } from "vitest";
import { createStorage } from "#adapters/storage/mod.ts";
import { alike, minutes, startSite } from "./site.ts";

const label = "nvidia.com/gpu.deploy.driver";

test("a Node is kept for a GPU operator label that someone has set, but not for the operator's own values", async () => {
  const values = ["false", "true", "pre-installed", "paused-for-mig-change", ""];
  const site = await startSite({ machines: alike(values.length) });
  const machines = site.world.machines();
  for (const [at, { node }] of machines.entries()) node.labels[label] = values[at];
  await site.clock.sleep(40 * minutes);
  expect(site.on()).toEqual([]);
  expect(machines.map(({ node }) => node.exists)).toEqual([true, false, false, false, false]);
  expect(await site.worker.runs.since(0, "gpu-1")).toMatchObject([{ reason: expect.stringContaining(`${label}=false`) }]);
  expect(await site.ended(await site.say("wake-requested", { machine: "gpu-1" }))).toBe("ok");
  expect(machines[0].node).toMatchObject({ unschedulable: false, labels: { [label]: "false" } });
});

test("with cluster-autoscaler, a machine with such a label still sleeps, without its Node", async () => {
  const site = await startSite({ machines: alike(1), scale: { by: "autoscaler" } });
  const machine = site.world.machine("gpu-1");
  machine.node.labels[label] = "false";
  await site.clock.sleep(minutes);
  expect(await site.ended(await site.say("sleep-requested", { machine: "gpu-1" }))).toBe("ok");
  expect(machine.node.exists).toBe(false);
});

test("with Piraeus, only the machine with a satellite stays awake", async () => {
  const site = await startSite({ machines: alike(2) });
  const objects = {
    "/api/v1/persistentvolumes": [{ spec: { csi: { driver: "linstor.csi.linbit.com" } } }],
    "/api/v1/nodes": alike(2).map(({ name }) => ({ metadata: { name } })),
    "/api/v1/pods?labelSelector=app.kubernetes.io%2Fcomponent%3Dlinstor-satellite": [{ spec: { nodeName: "gpu-1" } }],
  };
  Object.assign(site.ports.storage, createStorage({ kind: "auto", clock: site.clock, readObjects: async (path) => objects[path] }));
  await site.clock.sleep(30 * minutes);
  expect(site.on()).toEqual(["gpu-1"]);
});
