import { expect, test } from "vitest";
import { podRead } from "#adapters/cluster/kubernetes/pods.ts";

const failed = { terminated: { exitCode: 1 } };
const waiting = (reason: string) => ({ waiting: { reason } });
const runningSince = (time: string) => ({ running: { startedAt: `2026-01-01T${time}Z` } });

test.each([
  ["is in a crash loop", { state: waiting("CrashLoopBackOff") }, true],
  ["has just failed", { state: failed }, true],
  ["cannot be started", { state: waiting("RunContainerError") }, true],
  ["claims a device, and has failed", { name: "claims", state: failed }, true],
  ["has restarted, and is not ready yet", { state: runningSince("12:00:30"), lastState: failed }, true],
  ["has restarted, and is ready", { ready: true, state: runningSince("12:00:30"), lastState: failed }, undefined],
  ["failed hours ago, and now misses a probe", { state: runningSince("08:00:00"), lastState: failed }, undefined],
  ["is loading its model", { state: runningSince("12:00:30") }, undefined],
  ["waits for its image", { state: waiting("ImagePullBackOff") }, undefined],
  ["has completed", { state: { terminated: { exitCode: 0 } } }, undefined],
  ["uses no GPU, and has failed", { name: "sidecar", state: failed }, undefined],
])("whether a pod has crashed with its GPU, if a container %s", (_, status, gpuCrashed) => {
  const containers = [
    { name: "main", resources: { limits: { "nvidia.com/gpu": "1" } } },
    { name: "claims", resources: { claims: [{ name: "gpu" }] } },
    { name: "sidecar" },
  ];
  const conditions = [{ type: "ContainersReady", status: "False", lastTransitionTime: "2026-01-01T12:00:00Z" }];
  for (const kind of ["container", "initContainer"]) {
    const pod = {
      metadata: { name: "train", namespace: "default" },
      spec: { [`${kind}s`]: containers },
      status: { conditions, [`${kind}Statuses`]: [{ name: "main", ready: false, ...status }] },
    };
    expect(podRead(pod, new Set())?.gpuCrashed).toBe(gpuCrashed);
  }
});
