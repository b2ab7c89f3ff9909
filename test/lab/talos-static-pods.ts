import { Code } from "@connectrpc/connect";
import { ContainerDriver } from "#adapters/os/talos/gen/common_pb.ts";
import type { TalosOs } from "./talos-os.ts";
import type { LabResource } from "./talos-resources.ts";
import { refuse } from "./talos-rules.ts";

const components = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

const podOf = (os: TalosOs, component: string): string => `kube-system/${component}-${os.reading()?.hostname ?? os.host.name}`;

/** The spec is the pod's status as the kubelet reports it (1.13.9: controllers/k8s/kubelet_static_pod.go). */
export const staticPodResources = (os: TalosOs): LabResource[] =>
  components.map((name) => {
    const ready = !os.faults.crashingPods.has(name);
    const state = ready ? { running: {} } : { waiting: { reason: "CrashLoopBackOff" } };
    const spec = {
      phase: "Running",
      conditions: [{ type: "Ready", status: ready ? "True" : "False" }],
      containerStatuses: [{ name, ready, state }],
    };
    return { namespace: "k8s", type: "StaticPodStatuses.kubernetes.talos.dev", id: podOf(os, name), spec };
  });

/** As in controllers/k8s/kubeprism.go. */
export function kubePrismResources({ faults: { kubePrism: healthy } }: TalosOs): LabResource[] {
  const type = "KubePrismStatuses.kubernetes.talos.dev";
  return healthy === undefined ? [] : [{ namespace: "k8s", type, id: "k8s-loadbalancer", spec: { host: "127.0.0.1:7445", healthy } }];
}

/** Talos sends the runtime's log file as it is (1.13.9: k8slogs in v1alpha1_server.go, internal/pkg/containers/cri/cri.go). */
export function containerLog(os: TalosOs, driver: ContainerDriver, id: string): string[] {
  const component = components.find((name) => driver === ContainerDriver.CRI && id === `${podOf(os, name)}:${name}`);
  const line = os.faults.crashingPods.get(component ?? refuse(Code.Unknown, `container "${id}" not found`));
  return line === undefined ? [] : [`2026-01-01T00:00:00.123456789Z stderr F ${line}`];
}
