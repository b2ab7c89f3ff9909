import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import type { ClusterChecks, ConditionCheck, JobCheck } from "#adapters/checks/port.ts";
import { items } from "#adapters/cluster/kubernetes/json.ts";
import type { KubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import { checkRightsOfChecks } from "#config/doctor/checks.ts";
import { parseConfig } from "#config/load.ts";
import type { Kubernetes } from "./kubernetes.ts";

const soon = <T>(read: () => T) => expect.poll(read, { timeout: 30_000, interval: 100 });
const shipped = (name: string) => readFileSync(new URL(`../../deploy/${name}`, import.meta.url), "utf8");

/** Both kinds of checks, as the account of `deploy/kubernetes`. `machine` is a Ready Node with one GPU to spare. */
export function testChecks(site: () => { kube: Kubernetes; cluster: KubernetesCluster }, machine: string): void {
  /** A site with the `checks:` in the comment of an example. */
  function exampleIn(file: string) {
    const { cluster, kube } = site();
    const folder = mkdtempSync(join(tmpdir(), "lightsout-checks-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, "gpu-load.yaml"), shipped("checks/gpu-load.yaml").replace("nvidia.com/gpu: 8", "nvidia.com/gpu: 1"));
    const written = parse(
      shipped(file)
        .match(/(?<=^# {3}).*/gm)
        ?.join("\n") ?? "",
    );
    const text = JSON.stringify({ ...written, machines: [{ name: machine, pool: "gpu" }] });
    const config = parseConfig(text, { file: "lightsout.yaml", folder, env: {} });
    return {
      kube,
      cluster,
      checks: cluster.checks as ClusterChecks,
      check: config.machines[0]?.checks?.[0],
      doctor: async () => JSON.stringify(await checkRightsOfChecks(config, cluster, 10_000)),
      grant: (name: string) => kube.apply(...parseAllDocuments(shipped(name)).map((document) => document.toJS() as object)),
    };
  }

  test("the shipped condition passes only when it may read a CloudNativePG cluster that is healthy", async () => {
    const { kube, checks, doctor, grant, ...example } = exampleIn("checks/cloudnative-pg.yaml");
    const check = example.check as ConditionCheck;
    const state = (only = {}) => checks.evaluate(machine, { ...check, objects: { ...check.objects, ...only } });
    expect(await state()).toEqual({ is: "not-yet", seen: "the cluster has no kind Cluster in postgresql.cnpg.io/v1" });
    const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
    const versions = [{ name: "v1", served: true, storage: true, schema }];
    const database = (status: object) => ({
      apiVersion: "postgresql.cnpg.io/v1",
      kind: "Cluster",
      metadata: { name: "main", namespace: "default", labels: { app: "shop" } },
      spec: { instances: 3 },
      status: { phase: "Cluster in healthy state", ...status },
    });
    await kube.apply(database({}), {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: "clusters.postgresql.cnpg.io" },
      spec: { group: "postgresql.cnpg.io", scope: "Namespaced", names: { kind: "Cluster", plural: "clusters" }, versions },
    });
    expect(await state()).toMatchObject({ is: "failed", seen: expect.stringContaining("HTTP 403") });
    expect(await doctor()).toContain("not granted: list clusters.postgresql.cnpg.io");

    await grant("checks/cloudnative-pg.yaml");
    await soon(state).toMatchObject({ is: "not-yet", seen: expect.stringContaining("default/main (No such key: readyInstances)") });
    await kube.apply(database({ readyInstances: 2 }));
    expect((await state()).seen).toMatch(/is not true for Cluster default\/main$/);
    await kube.apply(database({ readyInstances: 3 }));
    expect((await state({ namespace: "default", name: "main", labels: "app=shop" })).is).toBe("passed");
    for (const only of [{ namespace: "kube-system" }, { name: "other" }, { labels: "app=blog" }])
      expect(await state(only)).toEqual({ is: "not-yet", seen: "no Cluster matches" });
    expect((await state({ labels: "app in" })).is).toBe("failed");
    expect(await doctor()).not.toContain("not granted");
  });

  test("the shipped Job is created once, runs on a cordoned Node, says why it failed, and goes with its pod", async () => {
    const { kube, cluster, checks, doctor, grant, ...example } = exampleIn("checks/gpu-load.yaml");
    const check = example.check as JobCheck;
    await expect(checks.startJob(machine, check, "run 1")).rejects.toMatchObject({ code: "LO_CLUSTER_REFUSED" });
    await expect(checks.tryJob?.(machine, check)).rejects.toMatchObject({ code: "LO_CLUSTER_REFUSED" });
    expect(await doctor()).toContain("create jobs.batch in lightsout-checks");
    await grant("kubernetes/rbac-checks.yaml");
    await soon(doctor).not.toContain("not granted");
    expect(await cluster.may({ group: "batch", resource: "jobs", verb: "create", namespace: "default" })).toBe(false);
    await soon(() => kube.call("GET", "/api/v1/namespaces/lightsout-checks/serviceaccounts/default")).toBeDefined();
    const by = { run: "check", inherited: [] };
    await cluster.cordon(machine, by);
    await soon(async () => (await cluster.node(machine))?.taints).toContain("node.kubernetes.io/unschedulable:NoSchedule");

    const jobs = async () =>
      items(Reflect.get((await kube.call("GET", "/apis/batch/v1/namespaces/lightsout-checks/jobs")) as object, "items"));
    await checks.tryJob?.(machine, check);
    expect(await jobs()).toEqual([]);
    const pods = async () => (await cluster.pods(machine)).filter(({ namespace }) => namespace === "lightsout-checks");
    async function runUntil(id: string, phase: string, terminated: object) {
      const [job] = await Promise.all([checks.startJob(machine, check, id), checks.startJob(machine, check, id)]);
      expect(await jobs()).toHaveLength(1);
      await soon(() => checks.jobState(machine, job)).toEqual({ is: "not-yet", seen: "its pod is Running" });
      const pod = (await pods()).find(({ owner }) => owner === `Job/${job.name}`);
      const containerStatuses = [{ name: "dcgmi", image: "dcgm", imageID: "", ready: false, restartCount: 0, state: { terminated } }];
      await kube.callAs(machine)("PATCH", `/api/v1/namespaces/${job.namespace}/pods/${pod?.name}/status`, {
        status: { phase, containerStatuses },
      });
      return job;
    }
    const bad = await runUntil("run 1", "Failed", {
      exitCode: 226,
      reason: "Error",
      message: "| GPU Memory | Fail |\n| Warning | GPU 0 |\n",
    });
    const seen = "its Job failed: dcgmi exited with 226; its log ends: | GPU Memory | Fail | / | Warning | GPU 0 |";
    await soon(() => checks.jobState(machine, bad)).toEqual({ is: "failed", seen });
    // The next run removes what this one has left.
    const good = await runUntil("run 2", "Succeeded", { exitCode: 0, reason: "Completed" });
    await soon(async () => (await checks.jobState(machine, good)).is).toBe("passed");
    await checks.removeJob(good);
    await checks.removeJob(good);
    expect(await checks.jobState(machine, good)).toMatchObject({ is: "failed", seen: expect.stringContaining("removed") });
    await soon(pods).toEqual([]);
    await cluster.uncordon(machine, by);
  });
}
