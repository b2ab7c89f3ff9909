// @module-tag peer

import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { surplusTaint } from "#adapters/scheduling/port.ts";
import { startLab } from "#config/commands/demo/lab.ts";
import { scalingTimers } from "#functions/scaling/controllers/controller.ts";
import { hasKubernetes, type Kubernetes, startKubernetes } from "./kubernetes.ts";

const soon = (read) => expect.poll(read, { timeout: 90_000, interval: 300 });
const machines = [
  { name: "cp-01", bmc: "hpe", role: "control-plane" },
  ...["gpu-01", "gpu-02", "gpu-03"].map((name) => ({ name, bmc: "dell", gpus: 4, bootMs: 10_000 })),
];

function deployment(name, gpus, nodeSelector = {}) {
  const containers = [{ name, image: name, resources: { limits: { cpu: "4", memory: "16Gi", "nvidia.com/gpu": String(gpus) } } }];
  const template = { metadata: { labels: { app: name } }, spec: { containers, nodeSelector } };
  const spec = { selector: { matchLabels: { app: name } }, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata: { name, namespace: "default" }, spec };
}

const budget = (name) => ({
  ...{ apiVersion: "policy/v1", kind: "PodDisruptionBudget", metadata: { name, namespace: "default" } },
  spec: { minAvailable: 1, selector: { matchLabels: { app: name } } },
});

test.skipIf(!hasKubernetes)("spread Deployments end on one machine, which makes room within a budget", { timeout: 300_000 }, async () => {
  let kube: Kubernetes;
  const list = async (path) => (await kube.call("GET", `/api/v1/${path}`)).items;
  const running = async () => (await list("pods?fieldSelector=status.phase=Running")).filter(({ metadata }) => !metadata.deletionTimestamp);
  const places = async () => Object.fromEntries((await running()).map(({ metadata, spec }) => [metadata.labels.app, spec.nodeName]));
  const nodesWhere = async (is) => (await list("nodes")).filter(is).map(({ metadata }) => metadata.name);
  // The pods start before Lightsout, whose taint would keep the scheduler from spreading them.
  const cluster = async ({ hosts }) => {
    kube = await startKubernetes([...hosts.values()].map((host) => ({ host, renewMs: 1000 })));
    onTestFinished(kube.close);
    await soon(() => nodesWhere(({ spec, status }) => !spec.taints && status.allocatable?.["nvidia.com/gpu"] === "4")).toHaveLength(3);
    await kube.apply(deployment("a", 1), deployment("b", 1), deployment("c", 1));
    await soon(async () => new Set(Object.values(await places())).size).toBe(3);
    return kube.accountKubeconfig;
  };
  const story = [];
  const log = {
    fact: (run, fact) => fact.is === "finished" && story.push(`${run.function} ${fact.status}: ${fact.reason}`),
    note: (level, text) => level === "info" || story.push(text),
  };
  onTestFailed(() => console.warn(story));
  const lab = await startLab({ machines, more: { pools: { gpu: { scale: { consolidate: true } } } }, log, cluster, scale: 4 });
  onTestFinished(lab.close);
  const { runs, runtime } = lab.lightsout.worker;
  const awake = () => machines.flatMap(({ gpus, name }) => (gpus && lab.rack.host(name).power() === "on" ? name : []));

  await soon(() => nodesWhere(({ spec }) => spec.taints?.some(({ key }) => key === surplusTaint))).toHaveLength(2);
  // The control plane answers in real time, so a fast clock would cause timeouts. The idle timers are set back by an hour instead.
  await soon(() => {
    const { since } = scalingTimers(runtime).ages.unneeded;
    for (const key of since?.keys() ?? []) since.set(key, lab.clock.mono() - 3_600_000);
    return awake();
  }).toHaveLength(1);
  const [kept] = awake();
  await soon(places).toEqual({ a: kept, b: kept, c: kept });
  await soon(runs.open).toEqual([]);

  // Lightsout would choose `a` first.
  await kube.apply(budget("a"));
  await kube.call("PATCH", `/api/v1/nodes/${kept}`, { metadata: { labels: { model: "rare" } } });
  await kube.apply(deployment("train", 2, { model: "rare" }));
  await soon(async () => Object.keys(await places())).toEqual(["a", "b", "c", "train"]);
  expect(await places()).toEqual({ a: kept, b: awake().find((name) => name !== kept), c: kept, train: kept });
  await soon(() => story.filter((line) => line.startsWith("make-room"))).toEqual([
    expect.stringMatching(/refused: a PodDisruptionBudget protects default\/a-/),
    expect.stringMatching(/moved default\/b-\S+ to make room for default\/train-/),
  ]);
  expect([awake().length, await nodesWhere(({ spec }) => spec.unschedulable)]).toEqual([2, []]);
  expect(story.filter((line) => /forbidden/i.test(line))).toEqual([]);
});
