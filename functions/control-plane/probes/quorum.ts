import { type Clock, ifAnswered, raceAbort, withDeadline, withTimeout } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { canAskEtcd, controlPlanesOf, etcdOf } from "../../shared/probes/etcd-picture.ts";
import type { MemberSeen, QuorumSeen } from "../../shared/rules/quorum-loss.ts";

export type QuorumPorts = Pick<Ports, "inventory" | "cluster" | "os" | "talos" | "etcd">;

/** The source of timeouts: the signal of a step, or the runtime's clock outside a step. */
type Timer = AbortSignal | Clock;

/** Longer than a probe takes to find that a machine is unresponsive. */
export const askMs = 8000;
/** As long as a probe takes to find that a machine is unresponsive. A working API or etcd member responds sooner. */
const briefMs = 3000;
/** How many workers are asked whether they reach the API, and how long they may take. */
const mostWorkers = 12;
const workerMs = 5000;

/** The answer, or `undefined` if the device gives none in time. */
function answerWithin<Value>(timer: Timer, ms: number, ask: (signal: AbortSignal) => Promise<Value>): Promise<Value | undefined> {
  if (!(timer instanceof AbortSignal)) return ifAnswered(() => withDeadline(timer, ms, ask));
  const soon = withTimeout(timer, ms);
  return ifAnswered(() => raceAbort(ask(soon), soon), soon);
}

/**
 * Probes one control plane for signs of life, and asks its etcd member for the leader. etcd gets the full timeout only if the machine
 * responds.
 */
export async function askMember(machine: string, ports: QuorumPorts, timer: Timer, ms = askMs): Promise<MemberSeen> {
  const asked = answerWithin(timer, ms, async (signal) => (canAskEtcd(ports) ? etcdOf(ports).of(machine).status(signal) : undefined));
  const [signs = [], promptStatus] = await Promise.all([
    answerWithin(timer, ms, (signal) => ports.os.signsOfLife(machine, signal)),
    answerWithin(timer, briefMs, () => asked),
  ]);
  const isAlive = signs.some(({ answered }) => answered);
  const status = isAlive ? await asked : promptStatus;
  return {
    machine,
    is: isAlive || status !== undefined ? "answering" : signs.length > 0 ? "silent" : "unknown",
    refusesConnections: signs.some(({ refused }) => refused),
    hasLeader: status?.leader !== undefined,
    // A learner has no vote, and may be cut off from a healthy majority without anyone noticing.
    lacksLeader: status !== undefined && status.leader === undefined && !status.learner,
  };
}

/**
 * Asks all control planes and the API at once. Reading a Node needs etcd's quorum, whereas an open watch can outlast it.
 *
 * @param apiMs how long the API may take. The default suits an outage that is already known, and adds nothing to the time of the probe
 */
export async function askQuorum(ports: QuorumPorts, timer: Timer, apiMs = briefMs): Promise<QuorumSeen> {
  const names = controlPlanesOf(ports);
  const [members, apiAnswers = false] = await Promise.all([
    Promise.all(names.map((name) => askMember(name, ports, timer))),
    answerWithin(timer, apiMs, (signal) => ports.cluster.node(names[0] ?? "", signal).then(() => true)),
  ]);
  if (timer instanceof AbortSignal) timer.throwIfAborted();
  return { members, apiAnswers };
}

/** What the KubePrism of some workers reports. `withApi` proves only a TCP connection, which a load balancer accepts without an API. */
export type WorkersSeen = Record<"withApi" | "withoutApi", string[]>;

/** Asks a sample of the workers whether they can connect to the API. Those that cannot tell are in neither list. */
export async function askWorkers({ inventory, talos }: QuorumPorts, timer: Timer): Promise<WorkersSeen> {
  const workers = talos.absent ? [] : inventory.machines().filter(({ role }) => role === "worker");
  const sample = workers.filter((_, index) => index % Math.ceil(workers.length / mostWorkers) === 0).map(({ name }) => name);
  const answers = await Promise.all(sample.map((name) => answerWithin(timer, workerMs, (signal) => talos.of(name).reachesApi(signal))));
  const saying = (answer: boolean): string[] => sample.filter((_, index) => answers[index] === answer);
  return { withApi: saying(true), withoutApi: saying(false) };
}
