import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createJobs } from "#adapters/cluster/kubernetes/checks/jobs.ts";
import { podRead } from "#adapters/cluster/kubernetes/pods.ts";
import { nodeView } from "#adapters/cluster/kubernetes/view.ts";

const volumes = [{ name: "data", persistentVolumeClaim: { claimName: "data" } }];

test("a Node shows its cores and its extended resources", () => {
  const allocatable = {
    cpu: "63950m",
    "rdma/hca": "1k",
    "nvidia.com/gpu": "8",
    "kubernetes.io/batch-cpu": "9",
    "attachable-volumes-x": "9",
  };
  const { cores, resources } = nodeView({ metadata: { name: "a" }, status: { capacity: { cpu: "64" }, allocatable } }, undefined, String);
  expect([cores, resources]).toEqual([64, { "rdma/hca": 1000 }]);
});

test("the pod of a DaemonSet shows that it has claims", () => {
  const metadata = { name: "a", namespace: "b", ownerReferences: [{ kind: "DaemonSet", name: "a", controller: true }] };
  expect([{ volumes }, {}].map((spec) => podRead({ metadata, spec }, new Set()).hasClaims)).toEqual([true, undefined]);
});

test.each([true, false])("a Job shows whether it has claims: %s", (hasClaims) => {
  const spec = { containers: [{}], volumes: hasClaims ? volumes : [] };
  const folder = mkdtempSync(join(tmpdir(), "lightsout-job-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const job = join(folder, "job.yaml");
  writeFileSync(job, JSON.stringify({ apiVersion: "batch/v1", kind: "Job", spec: { template: { spec } } }));
  expect(createJobs({}).hasClaims({ job })).toBe(hasClaims);
});
