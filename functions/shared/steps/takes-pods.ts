import { type NodeView, takesNewPods, workloadOf } from "#adapters/cluster/port.ts";
import { type Duration, ignoreDeviceFailure, listed, minuteMs, type Step, TerminalError, withTimeout } from "#events";
import type { Ports } from "../define/define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { createPodsProbe, readyAgents, shortName } from "../probes/takes-pods.ts";
import { type Agents, agentsStep, noPodsStep } from "../rules/journals.ts";
import { evictingFailedPods } from "./failed-pods.ts";
import { type AdaptProbe, untilNoObstacle } from "./steps.ts";

/** Step options that make a plan list DaemonSets by their names. */
export const agentsInWords = { brief: true, says: (agents: Agents): string => listed(Object.keys(agents).map(shortName)) || "it has none" };

/** All DaemonSets with a pod on the machine, for a check that has no earlier state to compare with. */
export async function agentsOn(machine: string, { cluster }: Ports, signal: AbortSignal): Promise<Agents> {
  const pods = await cluster.pods(machine, signal);
  return Object.fromEntries(pods.filter(({ daemonSet, deleting }) => daemonSet && !deleting).map((pod) => [workloadOf(pod), null]));
}

/** Notes the DaemonSets that must be ready again after a restart. */
export const noteAgents = (machine: string, step: Step, ports: Ports): Promise<Agents> =>
  step.read(agentsStep, async (signal) => readyAgents(await ports.cluster.pods(machine, signal)), agentsInWords);

/** The timeout for listing pods. It is short, because a restart must not wait for an unreachable cluster. */
const glanceMs = 10_000;

/**
 * Like `noteAgents`, for a machine that may have failed. Records the DaemonSets that were ready before the failure, as far as the cluster
 * still shows that.
 */
export function noteLastAgents(machine: string, step: Step, { cluster }: Ports): Promise<Agents> {
  const read = async (signal: AbortSignal): Promise<Agents> => {
    const pods = cluster.absent ? [] : await cluster.pods(machine, withTimeout(signal, glanceMs)).catch(ignoreDeviceFailure);
    return readyAgents((pods ?? []).map((pod) => (pod.wasReady ? { ...pod, ready: true } : pod)));
  };
  return step.read(agentsStep, read);
}

/** Expects these DaemonSets to be ready, but does not require that their pods have restarted. */
export const inAnyBoot = (daemonSets: readonly string[]): Agents => Object.fromEntries(daemonSets.map((name) => [name, null]));

/** A DaemonSet creates its pod within seconds. */
const podCreationMs = minuteMs;

interface Wait {
  readonly within: Duration;
  /** After a change, a DaemonSet without a pod is never assumed to be uninstalled, because the change may be the cause. */
  readonly isAfterChange: boolean;
}

/** Waits until the machine can run pods. Returns the reason if it still cannot after the timeout, or else `null`. */
function untilItTakesPods(
  machine: string,
  before: Agents,
  wait: Wait,
  step: Step,
  ports: Ports,
  adapt?: AdaptProbe,
): Promise<string | null> {
  const probe = createPodsProbe(machine, before, ports, wait.isAfterChange ? Number.POSITIVE_INFINITY : podCreationMs);
  return untilNoObstacle({ wait: "it takes pods", why: noPodsStep }, probe, wait.within, step, adapt);
}

/** Why a machine can no longer run pods, in the same boot in which `before` was recorded; `null` if it still can. */
export const whyNoPodsAnyMore = (machine: string, before: Agents, step: Step, ports: Ports): Promise<string | null> =>
  untilItTakesPods(machine, inAnyBoot(Object.keys(before)), { within: "2m", isAfterChange: true }, step, ports);

interface TakingPodsOptions {
  readonly isAfterChange?: boolean;
  readonly isCordoned?: boolean;
  readonly onFailure?: (reason: string) => Promise<unknown>;
}

/** Waits until a restarted machine takes pods: no startup taint remains, and the DaemonSets of `before` are ready again. */
export async function requireTakingPods(
  machine: string,
  before: Agents,
  step: Step,
  ports: Ports,
  { isAfterChange = false, isCordoned = true, onFailure }: TakingPodsOptions,
): Promise<void> {
  const wait = { within: bootTimeout(machine, ports), isAfterChange };
  const why = await untilItTakesPods(machine, before, wait, step, ports, evictingFailedPods(machine, step, ports));
  if (why === null) return;
  const pods = `kubectl get pods -A --field-selector spec.nodeName=${ports.inventory.machine(machine).node}`;
  const reason = `${machine} is up, but cannot run pods: ${why}${isCordoned ? ". It stays cordoned" : ""}`;
  await onFailure?.(reason);
  step.endsAs("check-failed");
  throw new TerminalError(reason, {
    hint: isCordoned ? `Check \`${pods}\`. When that is fixed: lightsout check ${machine}` : pods,
  });
}

/**
 * Waits until a restarted, cordoned machine has started its DaemonSets. A timeout fails nothing, because some pods may be unable to start
 * before the uncordon.
 */
export async function untilAgentsStart(machine: string, before: Agents, step: Step, ports: Ports): Promise<void> {
  const whyNotReady = createPodsProbe(machine, before, ports, podCreationMs);
  const haveStarted = async (signal: AbortSignal): Promise<boolean> => {
    // `before` lacks a DaemonSet that is new, or was being updated.
    const pods = await ports.cluster.pods(machine, signal);
    if (pods.some(({ daemonSet, hasClaims, phase }) => daemonSet && !hasClaims && phase === "Pending")) return false;
    return (await whyNotReady(signal)) === null;
  };
  const wait = { every: "5s", within: bootTimeout(machine, ports), expectsTimeout: true, planned: true } as const;
  const evicting = evictingFailedPods(machine, step, ports);
  await step.until("Wait for the DaemonSets to start", evicting(haveStarted), wait);
}

/** Whether CoreDNS could be scheduled on the Node. It tolerates the control plane taint, but not a site's own taints. */
const takesClusterPods = (node: NodeView): boolean =>
  takesNewPods(node) && node.taints.every((taint) => /^node-role\.kubernetes\.io\/control-plane\b|:PreferNoSchedule$/.test(taint));

/** Whether the cluster's DNS and operators can run on no other Node. Whatever depends on them then starts only after the uncordon. */
export async function isOnlyNode(machine: string, { cluster }: Ports, signal: AbortSignal): Promise<boolean> {
  const seen = cluster.seen();
  const nodes = seen?.reachable ? seen.nodes : await cluster.nodes(signal);
  return !nodes.some((node) => node.machine !== machine && takesClusterPods(node));
}
