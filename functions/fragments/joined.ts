import { type Step, TerminalError } from "#events";
import type { Ports } from "../define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { approveServing } from "./kubelet-certificates.ts";
import { proveReturned } from "./service.ts";
import { outageAttempts } from "./steps.ts";

type Joining = Pick<Ports, "inventory" | "cluster" | "talos" | "configs" | "policy">;

/**
 * Checks that an installed machine serves in the cluster. A control plane must be a healthy member of etcd. The Node must come from a new
 * boot, have its labels and taints, and be Ready with all its GPUs allocatable. Then the serving certificate that its kubelet requests is
 * approved.
 */
export async function proveJoined(machine: string, step: Step, ports: Joining, bootBefore: string | null): Promise<void> {
  const { node, role } = ports.inventory.machine(machine);
  if (role === "control-plane") await memberHealthy(machine, step, ports);
  const within = bootTimeout(machine, ports);
  const come = async (signal: AbortSignal) => {
    const found = await ports.cluster.node(machine, signal);
    return found !== undefined && found.bootID !== "" && found.bootID !== bootBefore && found.ready !== "unknown";
  };
  if (!(await step.until("its Node has come", come, { every: "2s", within }))) {
    throw new TerminalError(`${machine} is installed, but has not registered its Node within ${within}`, {
      hint: `Check its kubelet: talosctl -n ${node} logs kubelet`,
    });
  }
  await step.run(
    "labels and taints",
    async (signal) => [...(await ports.cluster.settle(machine, await settingsOf(machine, ports), signal))],
    {
      attempts: outageAttempts,
    },
  );
  await proveReturned(machine, step, ports, bootBefore);
  await approveServing(machine, step, ports);
}

/** The labels and taints for its Node: the declared ones, and those that its configuration cannot set itself. */
async function settingsOf(machine: string, ports: Pick<Ports, "configs">) {
  const { labels, taints } = ports.configs.declared(machine);
  const { viaKubernetes } = await ports.configs.render(machine);
  return { labels: { ...viaKubernetes.labels, ...labels }, taints: { ...viaKubernetes.taints, ...taints } };
}

/** Waits until the machine is a started voter of etcd that knows a leader and reports no errors. */
export async function memberHealthy(machine: string, step: Step, ports: Pick<Ports, "talos">): Promise<void> {
  const within = "15m";
  const healthy = async (signal: AbortSignal) => {
    const { etcd } = ports.talos.of(machine);
    const { member, learner, leader, errors } = await etcd.status(signal);
    if (learner || leader === undefined || errors.length > 0) return undefined;
    const self = (await etcd.members(signal)).find(({ id }) => id === member);
    return self && !self.learner && self.name !== "" ? { member } : undefined;
  };
  if (await step.until(`etcd on ${machine} is a healthy member`, healthy, { every: "10s", within, planned: { member: "planned" } })) return;
  throw new TerminalError(`${machine} has not become a healthy member of etcd within ${within}`, {
    hint: `talosctl -n ${machine} etcd status, and talosctl -n ${machine} logs etcd`,
  });
}
