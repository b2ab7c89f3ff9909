import { type PodView, workloadOf } from "#adapters/cluster/port.ts";
import { type Duration, type Entry, explain, listed, type Step, TerminalError } from "#events";
import type { Ports } from "../define.ts";
import { startupTaint } from "../diagnosis/rules/diagnosis-facts.ts";
import { bootTimeout } from "../probes/lost.ts";

type Reading = Pick<Ports, "inventory" | "cluster">;

/** The DaemonSets that are ready on a machine, as `namespace/DaemonSet/name`, each with `PodView.started` of its pod. */
export type Agents = { readonly [daemonSet: string]: string | null };

const isReadyAgent = ({ daemonSet, deleting, ready }: PodView): boolean => daemonSet && ready === true && !deleting;

/** Reads the DaemonSets that are ready on a machine. Its pods show that, so no right to DaemonSets is needed. */
async function agentsNow(machine: string, { cluster }: Pick<Ports, "cluster">, signal: AbortSignal): Promise<Agents> {
  const pods = await cluster.pods(machine, signal);
  return Object.fromEntries(pods.filter(isReadyAgent).map((pod) => [workloadOf(pod), pod.started ?? null]));
}

const shortName = (daemonSet: string): string => daemonSet.replace("/DaemonSet/", "/");

/** A plan shows DaemonSets by their names. */
export const agentsInWords = { brief: true, says: (agents: Agents): string => listed(Object.keys(agents).map(shortName)) || "it has none" };

const agentsStep = "note its DaemonSets";

/** What `noteAgents` has noted in the journal of an interrupted run. */
export function agentsIn(entries: readonly Entry[]): Agents {
  const noted = entries.findLast((entry) => entry.is === "done" && entry.step === agentsStep);
  return noted?.is === "done" ? (noted.result as Agents) : {};
}

/** All DaemonSets with a pod on a machine, for a proof that has nothing to compare with. */
export async function agentsOn(machine: string, { cluster }: Pick<Ports, "cluster">, signal: AbortSignal): Promise<Agents> {
  const pods = await cluster.pods(machine, signal);
  return Object.fromEntries(pods.filter(({ daemonSet, deleting }) => daemonSet && !deleting).map((pod) => [workloadOf(pod), null]));
}

/** Notes the DaemonSets that must be ready again after a restart. */
export const noteAgents = (machine: string, step: Step, ports: Pick<Ports, "cluster">): Promise<Agents> =>
  step.read(agentsStep, (signal) => agentsNow(machine, ports, signal), agentsInWords);

/** Why a machine that has restarted since `before` was noted takes no pods; `null` if it does. */
async function whyNoPods(machine: string, before: Agents, ports: Reading, signal: AbortSignal): Promise<string | null> {
  const expected = Object.entries(before);
  const [node, now] = await Promise.all([
    ports.cluster.node(machine, signal),
    expected.length > 0 ? agentsNow(machine, ports, signal) : before,
  ]);
  // After a quick restart a pod still has the status of the boot before, until the kubelet comes to it.
  const missing = expected.filter(([name, started]) => now[name] === undefined || (started !== null && now[name] === started));
  const names = missing.map(([name]) => shortName(name));
  const taint = startupTaint(node);
  const reasons = [
    node?.ready !== "true" && "its Node is not Ready",
    taint !== undefined && `its Node keeps the startup taint ${taint}`,
    names.length > 0 && `the ${names.length > 1 ? `DaemonSets ${listed(names)} are` : `DaemonSet ${names[0]} is`} not ready on it again`,
  ];
  return reasons.filter(Boolean).join(", and ") || null;
}

/** Waits until the machine takes pods. Returns why it does not when the time is over, and else `null`. */
async function untilItTakesPods(machine: string, before: Agents, within: Duration, step: Step, ports: Reading): Promise<string | null> {
  const takesPods = async (signal: AbortSignal) => {
    const why = await whyNoPods(machine, before, ports, signal);
    // Lists show the error as what the run waits for.
    if (why !== null) throw new Error(why);
    return true;
  };
  if (await step.until("it takes pods", takesPods, { every: "5s", within, planned: true })) return null;
  return await step.read("why it takes no pods", (signal) => whyNoPods(machine, before, ports, signal).catch(explain));
}

/** Why a machine has stopped taking pods since `before` was noted, in the same boot; `null` if it still takes them. */
export const whyNoPodsAnyMore = (machine: string, before: Agents, step: Step, ports: Reading): Promise<string | null> =>
  untilItTakesPods(machine, Object.fromEntries(Object.keys(before).map((name) => [name, null])), "2m", step, ports);

/** Waits until a restarted machine takes pods: no startup taint remains, and the DaemonSets of `before` are ready again. */
export async function requireTakingPods(machine: string, before: Agents, step: Step, ports: Reading): Promise<void> {
  const why = await untilItTakesPods(machine, before, bootTimeout(machine, ports), step, ports);
  if (why === null) return;
  step.endsAs("check-failed");
  throw new TerminalError(`${machine} is up, but takes no pods: ${why}. It stays cordoned`, {
    hint: `Look at \`kubectl get pods -A --field-selector spec.nodeName=${ports.inventory.machine(machine).node}\`. When that is mended: lightsout check ${machine}`,
  });
}
