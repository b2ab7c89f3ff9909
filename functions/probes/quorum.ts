import { LightsoutError, withTimeout } from "#events";
import type { MemberSeen, QuorumSeen } from "../control-plane/rules/quorum-loss.ts";
import type { Ports } from "../define.ts";
import { canAskEtcd, controlPlanesOf, etcdOf } from "./etcd-picture.ts";

export type QuorumPorts = Pick<Ports, "inventory" | "cluster" | "os" | "talos" | "etcd">;

/** Longer than it takes to find a machine silent. */
const askMs = 8000;
/** How many workers are asked whether they reach the API. */
const mostWorkers = 12;

/** The answer, or `undefined` if the device gives none. Any other error is a bug and is thrown. */
async function ifAnswered<Value>(ask: () => Promise<Value> | undefined, signal: AbortSignal): Promise<Value | undefined> {
  try {
    return await ask();
  } catch (error) {
    if (error instanceof LightsoutError || signal.aborted) return undefined;
    throw error;
  }
}

/** Asks one control plane for signs of life, and its etcd member for the leader. */
export async function askMember(machine: string, ports: QuorumPorts, signal: AbortSignal): Promise<MemberSeen> {
  const [signs = [], status] = await Promise.all([
    ifAnswered(() => ports.os.signsOfLife(machine, signal), signal),
    ifAnswered(() => (canAskEtcd(ports) ? etcdOf(ports).of(machine).status(signal) : undefined), signal),
  ]);
  const answers = status !== undefined || signs.some(({ answered }) => answered);
  return {
    machine,
    is: answers ? "answering" : signs.length > 0 ? "silent" : "unknown",
    refusesConnections: signs.some(({ refused }) => refused),
    hasLeader: status?.leader !== undefined,
    // A learner has no vote, and may be cut off from a healthy majority without anyone noticing.
    lacksLeader: status !== undefined && status.leader === undefined && !status.learner,
  };
}

/** Asks all control planes and the API at once. Reading a Node needs etcd's quorum, whereas an open watch can outlast it. */
export async function askQuorum(ports: QuorumPorts, signal?: AbortSignal): Promise<QuorumSeen> {
  const soon = withTimeout(signal, askMs);
  const names = controlPlanesOf(ports);
  const [members, apiAnswers = false] = await Promise.all([
    Promise.all(names.map((name) => askMember(name, ports, soon))),
    ifAnswered(() => ports.cluster.node(names[0] ?? "", soon).then(() => true), soon),
  ]);
  signal?.throwIfAborted();
  return { members, apiAnswers };
}

/** Asks a sample of the workers whether they reach an API server. Those that cannot tell are in neither list. */
export async function askWorkers({ inventory, talos }: QuorumPorts): Promise<Record<"withApi" | "withoutApi", string[]>> {
  const soon = withTimeout(undefined, askMs);
  const workers = talos.absent ? [] : inventory.machines().filter(({ role }) => role === "worker");
  const sample = workers.filter((_, index) => index % Math.ceil(workers.length / mostWorkers) === 0).map(({ name }) => name);
  const answers = await Promise.all(sample.map((name) => ifAnswered(() => talos.of(name).reachesApi(soon), soon)));
  const saying = (answer: boolean): string[] => sample.filter((_, index) => answers[index] === answer);
  return { withApi: saying(true), withoutApi: saying(false) };
}
