import { type Duration, type Json, onDeviceFailure, type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { approveServing } from "./kubelet-certificates.ts";
import { proveReturned } from "./service.ts";
import { outageAttempts } from "./steps.ts";

/**
 * Checks that an installed machine serves in the cluster. A control plane must be a healthy member of etcd. The Node must come from a new
 * boot, have its labels and taints, and be Ready with all its GPUs allocatable. Then the serving certificate that its kubelet requests is
 * approved.
 */
export async function proveJoined(machine: string, step: Step, ports: Ports, bootBefore: string | null): Promise<void> {
  const { node, role } = ports.inventory.machine(machine);
  if (role === "control-plane") await memberHealthy(machine, step, ports);
  const within = bootTimeout(machine, ports);
  const isRegistered = async (signal: AbortSignal) => {
    const found = await ports.cluster.node(machine, signal);
    return found !== undefined && found.bootID !== "" && found.bootID !== bootBefore && found.ready !== "unknown";
  };
  if (!(await untilStarted(machine, "its Node has come", isRegistered, { every: "2s", within }, step, ports))) {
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
async function settingsOf(machine: string, ports: Ports) {
  const { labels, taints } = ports.configs.declared(machine);
  const { viaKubernetes } = await ports.configs.render(machine);
  return { labels: { ...viaKubernetes.labels, ...labels }, taints: { ...viaKubernetes.taints, ...taints } };
}

/** Talos tries to download an image for 20 minutes, and then starts its service. */
const downloadTimeout = "25m";

/** Like `step.until`, for something that needs the machine's services. It waits longer while Talos still downloads their images. */
async function untilStarted<Found extends Json>(
  machine: string,
  name: string,
  probe: (signal: AbortSignal) => Promise<Found | undefined | false>,
  options: { readonly every: Duration; readonly within: Duration; readonly planned?: Found },
  step: Step,
  { talos }: Ports,
): Promise<Found | undefined> {
  const isDownloading = async (signal: AbortSignal): Promise<boolean> => {
    const services = await talos.of(machine).services(signal);
    return services?.some((service) => service.name === "kubelet" && service.state === "Preparing") === true;
  };
  const look = async (signal: AbortSignal) => {
    // Run listings show the message of this error as the reason for the wait.
    if (await isDownloading(signal).catch(onDeviceFailure(false)))
      throw new Error(`Talos on ${machine} is downloading the kubelet's image`);
    return await probe(signal);
  };
  const found = await step.until<Found>(name, look, options);
  if (found !== undefined) return found;
  const isSlow = await step.read(`${name}: check for a download`, (signal) => isDownloading(signal).catch(onDeviceFailure(false)));
  return isSlow ? await step.until<Found>(`${name}, after a download`, look, { ...options, within: downloadTimeout }) : undefined;
}

/** The machine's member, if it is a started voter of etcd that knows a leader and reports no errors. */
export async function healthyMember(machine: string, ports: Ports, signal: AbortSignal): Promise<{ member: string } | undefined> {
  const { etcd } = ports.talos.of(machine);
  const { member, learner, leader, errors } = await etcd.status(signal);
  if (learner || leader === undefined || errors.length > 0) return undefined;
  const self = (await etcd.members(signal)).find(({ id }) => id === member);
  return self && !self.learner && self.name !== "" ? { member } : undefined;
}

/** Waits until the machine has a healthy member. */
export async function memberHealthy(machine: string, step: Step, ports: Ports): Promise<void> {
  const options = { every: "10s", within: "15m", planned: { member: "planned" } } as const;
  const healthy = (signal: AbortSignal) => healthyMember(machine, ports, signal);
  if (await untilStarted<{ member: string }>(machine, `etcd on ${machine} is a healthy member`, healthy, options, step, ports)) return;
  throw new TerminalError(`${machine} has not become a healthy member of etcd within ${options.within}`, {
    hint: `talosctl -n ${machine} etcd status, and talosctl -n ${machine} logs etcd`,
  });
}
