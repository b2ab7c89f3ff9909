import { type Cluster, type NodeView, petsAmong, workloadOf } from "#adapters/cluster/port.ts";
import {
  type Controller,
  createSeenHealthy,
  defineTimers,
  healthyRecord,
  ignoreDeviceFailure,
  isSameJson,
  milliseconds,
  type Runs,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  withRest,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { controlPlanesOf } from "../../shared/probes/etcd-picture.ts";
import { readLossWithoutApi, whyBooting } from "../../shared/probes/judged-loss.ts";
import {
  type ApiOutage,
  apiOutageRecord,
  etcdRecord,
  lastEtcdReading,
  lastNodeRecord,
  type MemberState,
  workerWitnessRecord,
} from "../../shared/records/control-plane.ts";
import { maintenanceMarks } from "../../shared/rules/maintenance.ts";
import type { MemberSeen } from "../../shared/rules/quorum-loss.ts";
import { askMs, askQuorum } from "../probes/quorum.ts";
import { canWorkersWitness } from "../probes/worker-witness.ts";
import { quorumLoss } from "./etcd-problems.ts";
import { createProposer } from "./proposals.ts";

const everyMs = 60_000;
const outageEveryMs = 20_000;
/** After a longer gap between two readings, a machine may have answered or restarted unseen. */
const gapMs = 3 * 60_000;
/** The shortest grace period. Worker Nodes need most of it to notice that the API is gone. */
const leastSilenceMs = 2 * 60_000;
/** How long etcd may need to start and find its leader after Talos has begun to answer. */
const joinMs = 60_000;

/** Since when each machine has been in its state, and when it was last read, on the monotonic clock. */
const statesOf = defineTimers(() => new Map<string, { readonly is: MemberSeen["is"]; readonly since: number; readonly readAt: number }>());

/**
 * Watches the control planes through Talos and etcd while the Kubernetes API is down, and starts `quorum-lost` for those that stay silent.
 * While the API is up, it stores what that recovery needs to know about their Nodes.
 */
export function quorumLossController(
  runtime: RuntimeContext,
  runs: Runs,
  ports: Ports,
  observed: Pick<Cluster, "watch">,
): Controller | undefined {
  const { clock, picture, site, store } = runtime;
  const { cluster, inventory } = ports;
  const names = controlPlanesOf(ports);
  if (names.length === 0) return undefined;
  const propose = createProposer(runtime, runs, ports);
  const nodes = new Map<string, NodeView>();
  let readAt = Number.NEGATIVE_INFINITY;

  const factsOf = (node: NodeView | undefined) => node && [node.bootID, node.ready, maintenanceMarks(node, site)];

  const storeNode = async (machine: string, node: NodeView): Promise<void> => {
    const last = await lastNodeRecord.inPicture(picture, machine);
    const isNewBoot = node.ready === "true" && node.bootID !== last?.bootId;
    const boot = isNewBoot ? { ...last, bootId: node.bootID, readyAt: clock.now() } : last;
    const next = boot && { ...boot, marks: maintenanceMarks(node, site) };
    if (next && !isSameJson(next, last ?? null)) await lastNodeRecord.change(store, machine, () => next);
  };

  const storePods = async (machine: string, signal: AbortSignal): Promise<void> => {
    const pods = await cluster.pods(machine, signal).catch(ignoreDeviceFailure);
    if (!pods) return;
    const daemonSets = pods.filter(({ daemonSet, deleting, ready }) => daemonSet && ready && !deleting).map(workloadOf);
    const pets = petsAmong(pods);
    await lastNodeRecord.change(store, machine, (last) =>
      !last || isSameJson(last, { ...last, daemonSets, pets }) ? undefined : { ...last, daemonSets, pets },
    );
  };

  /** Stores the facts that must be polled: the pods of each control plane, and whether a worker Node could confirm an API outage. */
  const storeReadings = async (signal: AbortSignal): Promise<void> => {
    const isDue = clock.mono() - readAt >= resyncMs / 2;
    if (isDue) readAt = clock.mono();
    for (const [machine, { ready }] of nodes)
      if (ready === "true" && (isDue || !(await lastNodeRecord.inPicture(picture, machine))?.pets)) await storePods(machine, signal);
    if (!isDue || ports.policy.quorumLoss !== "power-cycle") return;
    const hasWitness = await canWorkersWitness(ports, signal);
    await workerWitnessRecord.change(store, (stored) => (stored === hasWitness ? undefined : hasWitness));
  };

  const endOutage = async (): Promise<void> => {
    statesOf(runtime).clear();
    if (await apiOutageRecord.inPicture(picture)) await apiOutageRecord.change(store, () => null);
  };

  const stateOf = async ({ is, machine }: MemberSeen, before: MemberState | undefined): Promise<MemberState> => {
    const known = statesOf(runtime).get(machine);
    const now = clock.mono();
    const since = known?.is === is && now - known.readAt < gapMs ? known.since : now;
    statesOf(runtime).set(machine, { is, since, readAt: now });
    if (is === "answering") return { is, hasLasted: now - since >= joinMs };
    await inventory.learnPatience?.(machine);
    const hasLasted = now - since >= Math.max(leastSilenceMs, milliseconds(inventory.patience(machine)));
    const [healthy, watch] = await Promise.all([healthyRecord.get(store, machine), createSeenHealthy(store, clock).watch()]);
    return { ...before, is, hasLasted, wasUnwatched: healthy?.watch !== watch.number };
  };

  const save = async (outage: ApiOutage): Promise<void> =>
    void (await apiOutageRecord.change(store, (stored) => (isSameJson(stored ?? null, outage) ? undefined : outage)));

  const withBmcReading = async (machine: string, state: MemberState, signal: AbortSignal): Promise<MemberState> => {
    const { seemsOff } = await readLossWithoutApi(machine, { signal }, ports);
    const isBooting = (await whyBooting(machine, ports)) !== undefined;
    const { offAt = clock.now(), ...rest } = state;
    return { ...rest, hasLasted: state.hasLasted && !isBooting, ...(seemsOff && { offAt }) };
  };

  const followOutage = async (signal: AbortSignal): Promise<void> => {
    // Only this probe decides that the API is down, so it allows a slow API more time to respond.
    const seen = await askQuorum(ports, clock, askMs);
    signal.throwIfAborted();
    if (seen.apiAnswers) return endOutage();
    const before = (await apiOutageRecord.get(store)) ?? { since: clock.now(), proposals: 0, members: {} };
    const members: Record<string, MemberState> = {};
    for (const member of seen.members) members[member.machine] = await stateOf(member, before.members[member.machine]);
    // Save a new outage before reading the BMCs: a boot that they reveal is recorded against the outage in this record.
    if (Object.keys(before.members).length === 0) await save({ ...before, members });
    await Promise.all(
      Object.entries(members).map(async ([machine, state]) => {
        if (state.is === "silent") members[machine] = await withBmcReading(machine, state, signal);
      }),
    );
    // Save before proposing a recovery, because the guards read the record.
    await save({ ...before, members });
    await save(await propose({ ...before, members }));
  };

  // A watch of the Nodes can stay open after etcd has lost its quorum, so a new etcd reading also wakes this controller.
  const inputs = [recordChanges(picture, { seen: (key) => key === etcdRecord.key })];
  return withRest(
    { clock, inputs },
    {
      name: "quorum-loss",
      task: "recover control planes while the Kubernetes API is down",
      runsOn: "leader",
      isCritical: true,
      everyMs,
      watch({ wake }) {
        let wasReachable: boolean | undefined;
        const wanted = new Set(names);
        return observed.watch(({ changed, reachable }) => {
          if (reachable !== wasReachable) wake();
          wasReachable = reachable;
          for (const node of reachable ? changed : []) {
            if (node.machine === undefined || !wanted.has(node.machine)) continue;
            if (!isSameJson(factsOf(node), factsOf(nodes.get(node.machine)) ?? null)) wake();
            nodes.set(node.machine, node);
          }
        });
      },
      async reconcile({ signal }): Promise<number | undefined> {
        const seen = cluster.seen();
        if (!seen) return undefined;
        for (const [machine, node] of nodes) await storeNode(machine, node);
        const etcd = await lastEtcdReading(runtime);
        if (seen.reachable && !(etcd && quorumLoss(etcd))) {
          await endOutage();
          await storeReadings(signal);
          return resyncMs;
        }
        await followOutage(signal);
        return outageEveryMs;
      },
    },
  );
}
