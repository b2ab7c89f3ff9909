// What Kubernetes does for one pod of a Deployment, and for one pod of a StatefulSet with a volume.
import { evictUnreachable } from "#functions/testing/evictions.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { type OrdinaryRig, serves } from "./rig.ts";

const web = { name: "web", owner: "Deployment/web" };
const database = { name: "db-0", owner: "StatefulSet/db", hasClaims: true, volumes: ["pvc-1"] };

export interface Pods {
  /** Lets the controllers, the scheduler and the kubelets work once. */
  reconcile(): void;
  statelessRuns(): boolean;
  bothRun(): boolean;
  /** How many containers of the database run. */
  copies(): number;
}

const has = (machine: FakeMachine, { name }: typeof web): boolean => machine.pods.some((pod) => pod.name === name && !pod.evicted);

/** Starts both pods on the machine under test. */
export function startPods({ box, clock, world }: OrdinaryRig): Pods {
  const others = world.machines().filter((other) => other !== box);
  // The scheduler takes the first that serves, so workers come before control planes.
  const machines = [box, ...others.toReversed()];
  /** The kernel in which each copy of the database runs. */
  const copies = new Map<FakeMachine, string>();
  const hostOf = (pod: typeof web) => machines.find((machine) => has(machine, pod) && machine.isReady());

  /** A container ends only with its kernel, or when its kubelet learns that the pod is gone. */
  const stopContainers = (machine: FakeMachine) => {
    if (machine.reports()) machine.pods = machine.pods.filter(({ evicted }) => !evicted && machine.node.taintedAt === undefined);
    const isStopped = machine.reports() && !has(machine, database);
    if (isStopped) machine.volumes = [];
    if (isStopped || machine.power() === "off" || copies.get(machine) !== machine.kernel()) copies.delete(machine);
  };
  /** A Deployment replaces a terminating pod, but a StatefulSet waits until the pod is deleted. */
  const replace = () => {
    const free = machines.find(serves);
    if (!machines.some((machine) => has(machine, web))) free?.pods.push({ ...web });
    if (!machines.some(({ pods }) => pods.some(({ name }) => name === database.name))) free?.pods.push({ ...database });
  };
  const attachVolume = () => {
    const host = hostOf(database);
    if (!host || machines.some((other) => other !== host && other.volumes.length > 0)) return;
    host.volumes = [...database.volumes];
    copies.set(host, host.kernel());
  };
  const reconcile = () => {
    for (const machine of machines) evictUnreachable(machine, clock.mono());
    machines.forEach(stopContainers);
    replace();
    attachVolume();
  };
  reconcile();
  const statelessRuns = (): boolean => hostOf(web) !== undefined;
  return { reconcile, statelessRuns, bothRun: () => statelessRuns() && copies.has(hostOf(database)), copies: () => copies.size };
}
