import { keepsGpuPodsOff } from "#adapters/cluster/port.ts";
import { surplusTaint } from "#adapters/scheduling/port.ts";
import type { FakePod } from "./faults.ts";
import type { FakeMachine } from "./machine.ts";
import { missingGpusOf } from "./symptoms.ts";

/** A Deployment in the namespace `default`. Its pods tolerate no taint. */
export interface FakeWorkload {
  readonly replicas: number;
  readonly gpus?: number;
  /** The cores that each pod requests. Default 1. */
  readonly cpu?: number;
  readonly nodeSelector?: Readonly<Record<string, string>>;
  /** Its pods seem to fit, but the scheduler refuses them. */
  readonly neverSchedules?: boolean;
  /** The machines on which its pods seem to fit, but the scheduler refuses them. */
  readonly refusedOn?: readonly string[];
  /** The pods may not be evicted to let a machine sleep. A string gives the reason. */
  readonly unmovable?: boolean | string;
}

/** The Deployments of the fake cluster. Their pods are called `default/<name>-<n>`, from 0. */
export interface FakeWorkloads {
  /** Creates or changes a Deployment. 0 replicas remove it. A change of anything but `replicas` replaces its pods. */
  set(name: string, workload: FakeWorkload): void;
  /** The names of the Pending pods. */
  pending(name?: string): string[];
  /** The machine of each pod that is bound. */
  running(name: string): string[];
}

/** The labels of a machine's Node. */
export const labelsOf = ({ facts, node }: FakeMachine): Record<string, string> => ({
  "kubernetes.io/hostname": facts.node,
  ...node.labels,
});

/** How many GPUs a machine's Node offers. */
export function gpusOf(machine: FakeMachine): number {
  const { facts, gpus, host, lastUp, listensFrom, node, sickness, up } = machine;
  if (sickness.of("failed-extension")?.service.startsWith("ext-nvidia")) return 0;
  const isEarly = host.gpusLateMs && up() && lastUp() < listensFrom() + host.readyMs + host.gpusLateMs;
  return node.reported && !isEarly ? Math.max(0, facts.gpus - missingGpusOf(machine) - gpus.failed()) : 0;
}

/** A scheduler that binds each pod to the first machine with room, surplus machines last. It shares no code with the rules that it tests. */
export function createFakeScheduler(machines: readonly FakeMachine[]) {
  const deployments = new Map<string, { readonly spec: string; readonly pods: FakePod[] }>();
  const specs = new Map<FakePod, FakeWorkload>();

  /** The resources that a machine has left if it runs these pods. Pods that a test has placed directly request no cores or GPUs. */
  const leftOn = (machine: FakeMachine, pods: readonly FakePod[]) => {
    const known = pods.flatMap((pod) => specs.get(pod) ?? []);
    return {
      cpu: known.reduce((left, { cpu = 1 }) => left - Math.round(cpu * 1000), 32_000) / 1000,
      gpus: Math.max(0, gpusOf(machine) - known.reduce((sum, { gpus = 0 }) => sum + gpus, 0)),
      pods: 110 - pods.length,
    };
  };
  const takes = (machine: FakeMachine, { cpu = 1, gpus = 0, nodeSelector = {}, refusedOn }: FakeWorkload) => {
    const { node } = machine;
    if (refusedOn?.includes(machine.name)) return false;
    if (!machine.isReady() || !node.exists || node.unschedulable || node.taintedAt !== undefined) return false;
    if (Object.values(node.taints).some((taint) => !taint.endsWith("PreferNoSchedule"))) return false;
    if (gpus > 0 && keepsGpuPodsOff(node)) return false;
    if (Object.entries(nodeSelector).some(([key, value]) => labelsOf(machine)[key] !== value)) return false;
    const left = leftOn(machine, machine.pods);
    return left.pods > 0 && left.cpu >= cpu && left.gpus >= gpus;
  };
  const pending = () => {
    const bound = new Set(machines.flatMap(({ pods }) => pods));
    return [...specs.keys()].filter((pod) => !bound.has(pod));
  };
  return {
    leftOn,
    pending,
    specOf: (pod: FakePod) => specs.get(pod),
    podsOf: (name: string): readonly FakePod[] => deployments.get(name)?.pods ?? [],
    set(name: string, workload: FakeWorkload) {
      const spec = JSON.stringify({ ...workload, replicas: 0 });
      const before = deployments.get(name);
      const pods = before?.pods ?? [];
      const gone = pods.splice(before?.spec === spec ? workload.replicas : 0);
      for (const pod of gone) specs.delete(pod);
      for (const machine of machines) machine.pods = machine.pods.filter((pod) => !gone.includes(pod));
      while (pods.length < workload.replicas) pods.push({ name: `${name}-${pods.length}`, owner: `Deployment/${name}` });
      for (const pod of pods) specs.set(pod, workload);
      deployments.set(name, { spec, pods });
    },
    bind() {
      for (const machine of machines) if (!machine.node.exists) machine.pods = machine.pods.filter((pod) => !specs.has(pod));
      for (const pod of pending()) {
        const spec = specs.get(pod);
        if (!spec || spec.neverSchedules) continue;
        const preferred = machines.find((machine) => !(surplusTaint in machine.node.taints) && takes(machine, spec));
        (preferred ?? machines.find((machine) => takes(machine, spec)))?.pods.push(pod);
      }
    },
  };
}
