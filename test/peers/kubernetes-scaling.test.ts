import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { labSpeed, startLab } from "#config/demo/lab.ts";
import { scalingRack, skipIdleTime } from "#config/demo/scale.ts";
import { readyOf } from "#test/lab/kube-node.ts";
import type { SimNode, SimPod } from "#test/lab/kube-objects.ts";
import type { Rack } from "#test/lab/rack.ts";
import { hasKubernetes, type Kubernetes, startKubernetes } from "./kubernetes.ts";

const soon = <T>(read: () => T) => expect.poll(read, { timeout: 60_000, interval: 200 });
/** No kubelet may set this label. */
const labels = { "node-role.kubernetes.io/training": "" };
const taint = { key: "dedicated", value: "training", effect: "NoSchedule" };

const workload = (kind: string, name: string, limits: object, spec: object = {}) => ({
  apiVersion: "apps/v1",
  kind,
  metadata: { name, namespace: "default" },
  spec: {
    selector: { matchLabels: { name } },
    template: {
      metadata: { labels: { name } },
      spec: { containers: [{ name, image: name, resources: { limits } }], tolerations: [taint], ...spec },
    },
  },
});

/** Starts Lightsout and a rack whose machines are Nodes of a real control plane. */
async function start() {
  const warnings: string[] = [];
  const started = Promise.withResolvers<Kubernetes>();
  const cluster = async ({ hosts }: Rack) => {
    const kube = await startKubernetes([...hosts.values()].map((host) => ({ host })));
    onTestFinished(kube.close);
    started.resolve(kube);
    return kube.accountKubeconfig;
  };
  const log = { fact: () => undefined, note: (level: string, text: string) => void (level === "info" || warnings.push(text)) };
  const lab = await startLab({ ...scalingRack, log, cluster, scale: 1 });
  onTestFinished(lab.close);
  onTestFailed(() => console.warn(warnings));
  return { kube: await started.promise, lab, warnings };
}

test.skipIf(!hasKubernetes)("a Deployment on a real control plane wakes a machine, which sleeps again", { timeout: 400_000 }, async () => {
  const { kube, lab, warnings } = await start();
  const { worker } = lab.lightsout;
  const sleepers = ["gpu-01", "gpu-02", "gpu-03"];
  const host = lab.rack.host("gpu-01");
  const list = async <T>(path: string) => ((await kube.call("GET", `/api/v1/${path}`)) as { items: T[] }).items;
  const nodes = async () => (await list<SimNode>("nodes")).map(({ metadata }) => metadata.name);
  const node = async () => (await kube.call("GET", "/api/v1/nodes/gpu-01")) as SimNode;
  const running = async (name: string) =>
    (await list<SimPod>(`pods?labelSelector=name=${name}&fieldSelector=status.phase=Running`)).map(({ spec }) => spec.nodeName);
  const untilAsleep = async (machines: string[]) => {
    await skipIdleTime(lab, machines);
    // The control plane answers in real time, and must do so within the limits of a step.
    lab.clock.speed(10);
    await soon(nodes).toEqual(["cp-01"]);
    await soon(worker.runs.open).toEqual([]);
    expect(sleepers.map((name) => lab.rack.host(name).power())).toEqual(["off", "off", "off"]);
  };

  await kube.apply(workload("DaemonSet", "agent", { cpu: "2" }));
  await soon(() => running("agent")).toHaveLength(4);
  await soon(async () => (await node()).spec.taints).toBeUndefined();
  await kube.call("PATCH", "/api/v1/nodes/gpu-01", { metadata: { labels }, spec: { taints: [taint] } });
  await untilAsleep(sleepers);
  expect((await lab.lightsout.ports.capacity.of("gpu-01")).learned.template?.room.amounts.cpu).toBe(30);

  // Without the label, gpu-03 would fit best.
  await kube.apply(workload("Deployment", "train", { "nvidia.com/gpu": "1" }, { nodeSelector: labels }));
  await soon(host.power).toBe("on");
  lab.clock.speed(1);
  await soon(async () => readyOf(await node())).toBe("Unknown");
  expect(await node()).toMatchObject({ metadata: { labels }, spec: { unschedulable: true } });
  // The rest of the boot is longer than the patience with a lost Node.
  lab.clock.speed(labSpeed);
  await soon(host.osUp).toBe(true);
  lab.clock.speed(1);
  expect(await worker.runtime.incidents.all()).toEqual([]);
  await soon(() => running("train")).toEqual(["gpu-01"]);
  await soon(() => running("agent")).toContain("gpu-01");
  await soon(node).toMatchObject({ metadata: { labels }, spec: { taints: [taint] } });
  await soon(worker.runs.open).toEqual([]);

  await kube.call("PATCH", "/apis/apps/v1/namespaces/default/deployments/train", { spec: { replicas: 0 } });
  await soon(() => running("train")).toEqual([]);
  await untilAsleep(["gpu-01"]);
  expect(sleepers.map((name) => lab.rack.host(name).count.on)).toEqual([1, 0, 0]);
  expect((await worker.runs.since(0, "gpu-01")).filter((run) => run.function !== "sleep")).toMatchObject([{ function: "wake" }]);
  expect(await worker.runtime.incidents.all()).toEqual([]);
  expect(await worker.runtime.attention.all()).toEqual([]);
  expect(warnings.filter((text) => /forbidden/i.test(text))).toEqual([]);
});
