import type { Config } from "#config/schema/schema.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";
import { createDice } from "#test/fuzz/mutate.ts";
import type { Happening, Kind } from "./happenings.ts";
import type { History } from "./simulation.ts";

/** The histories of lower seeds stay as they are. */
const firstWithEvictions = 7_000_000;
const firstWithFailedPods = 11_000_000;

export const needsFence = "no pod with a claim is moved without a fence";

export const withEvictAfter = (config: Config): Config => ({
  ...config,
  machines: config.machines.map((machine) => (machine.hypervisor ? machine : { ...machine, evictAfter: "30s" })),
});

/** The same ports, but each early eviction is judged by what the pod really is. */
export function judgingEvictions(ports: Ports, world: FakeWorld, wrong: (invariant: string, what: string) => void): Ports {
  const evict: Ports["cluster"]["evict"] = async (machine, pod, signal) => {
    const box = world.machine(machine);
    const real = box.pods.find(({ evicted, name }) => name === pod.name && !evicted);
    const why = await ports.cluster.evict(machine, pod, signal);
    if (why !== undefined || !real) return why;
    if (real.hasClaims && box.node.taintedAt === undefined)
      wrong(needsFence, `${pod.name} was evicted from ${machine}, which is not fenced`);
    return undefined;
  };
  return { ...ports, cluster: { ...ports.cluster, evict } };
}

function runDeployments(box: FakeMachine): void {
  if (box.facts.pool !== "general" || !box.isReady() || box.node.unschedulable) return;
  const pods = [
    { name: `web-of-${box.name}`, owner: `ReplicaSet/web-of-${box.name}` },
    { name: `wiki-of-${box.name}`, owner: `ReplicaSet/wiki-of-${box.name}`, hasClaims: true },
  ];
  box.pods.push(...pods.filter(({ name }) => !box.pods.some((pod) => pod.name === name)));
}

export const forEvictions = {
  "the pods of Deployments arrive": {
    weight: 0,
    happen: ({ world }, { machine }) => runDeployments(world.machine(machine)),
    tell: ({ machine }) => `a stateless pod and one with a claim start on ${machine}, if that takes pods`,
  },
  "a DaemonSet fails at every shutdown": {
    weight: 0,
    happen({ world }, { machine }) {
      const failsAtShutdown = { backoffMs: 15 * 60_000 };
      world.machine(machine).pods.push({ name: `agent-of-${machine}`, owner: "DaemonSet/agent", daemonSet: true, failsAtShutdown });
    },
    tell: ({ machine }) => `a DaemonSet starts on ${machine}, whose pod stays Failed for 15 minutes after a shutdown`,
  },
  "a Deployment fits only here": {
    weight: 0,
    happen({ world }, { machine }) {
      // The fake scheduler runs only while it is watched.
      void world.ports.scheduling.watch(() => undefined);
      world.workloads.set("pinned", { replicas: 1, nodeSelector: { "kubernetes.io/hostname": world.machine(machine).facts.node } });
    },
    tell: ({ machine }) => `a Deployment is created whose pod fits only on ${machine}`,
  },
} satisfies Record<string, Kind>;

const failures = ["hangs", "loses power", "panics and restarts", "is cut off"] as const;

/** Sets `evictAfter`, and adds four failures a day under Deployments, with their own dice. */
export function withEvictions(history: History): History {
  const { days, happenings, machines, seed } = history;
  if (seed < firstWithEvictions) return history;
  const dice = createDice(seed + 101_000_000);
  const more = Array.from({ length: Math.ceil(4 * days) }).flatMap((): Happening[] => {
    const at = 600 + dice(Math.max(1, Math.floor(days * 86_400) - 900));
    const about = { machine: `worker-${1 + dice(machines - 3)}`, lasts: 20 + dice(120), nth: dice(64) };
    return [
      { ...about, at: at - 30, what: "the pods of Deployments arrive" },
      { ...about, at, what: failures[dice(failures.length)] ?? "hangs" },
    ];
  });
  if (seed >= firstWithFailedPods)
    more.push({ at: 60, what: "a DaemonSet fails at every shutdown", machine: `worker-${1 + dice(machines - 3)}`, lasts: 0, nth: 0 });
  // At a slower pace, Lightsout does not see a lease become late.
  return { ...history, evicts: true, pace: "leases", happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}
