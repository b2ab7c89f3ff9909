import type { Cluster, NodeView } from "#adapters/cluster/port.ts";
import { endCut, endLoss, forEachConcurrently, nodeReady, nodeSick, type Runs, type RuntimeContext, stableId } from "#events";
import { isStale } from "../../shared/rules/recovery/evidence.ts";

/** Publishes what Nodes report about themselves: `node-sick` and `node-ready`. */
interface ReadyEvents {
  /**
   * Notes that a Node's Ready condition has changed. A return waits for `reportReturns`.
   *
   * @param isFirst this process has not seen the Node before
   */
  changed(machine: string, node: NodeView, isFirst: boolean): Promise<void>;
  /** Whether a return is not published yet. */
  hasReturns(): boolean;
  reportReturns(): Promise<void>;
}

/** How many returns are published at the same time. */
const atOnce = 16;

/** Creates the events of one watcher. It publishes no more returns once `signal` aborts. */
export function createReadyEvents(
  options: { cluster: Cluster; runtime: RuntimeContext; runs: Runs },
  source: string,
  signal: AbortSignal,
): ReadyEvents {
  const { cluster, runtime } = options;
  const { bus, clock } = runtime;
  /** Machines that are Ready, but whose return is not yet published. */
  const unpublished = new Map<string, { readonly node: NodeView; readonly isFirst: boolean }>();

  /** All Lightsout instances that see the same change give its event the same id. */
  const idOf = (what: string, machine: string, { bootID, readySince }: NodeView) =>
    stableId(what, machine, bootID, readySince ?? clock.now());

  /**
   * Publishes the returns of machines and ends their incidents. If the store refuses one, the next check tries again, because the incident
   * must not stay open. A machine that was Ready when this process first saw it may have returned while nobody watched. Such a return is
   * published only if the machine was lost, or if a run waits for it.
   */
  const publishReturns = async () => {
    const returned = [...unpublished];
    const awaited = new Set<string>();
    if (returned.some(([, { isFirst }]) => isFirst)) {
      const [incidents, open] = await Promise.all([runtime.incidents.all(), options.runs.open()]);
      for (const { machine, state } of incidents) if (state === "open") awaited.add(machine);
      for (const { key } of open) awaited.add(key);
    }
    const publish = async ([machine, entry]: (typeof returned)[number]) => {
      const { isFirst } = entry;
      // Read the Node again: a process that was paused receives old changes, and the machine may have been lost again since.
      const now = !isFirst || awaited.has(machine) ? await cluster.node(machine) : undefined;
      if (now?.ready === "true") {
        const incident = await runtime.incidents.of(machine);
        const early = incident?.state === "open" && incident.lastLease !== undefined ? incident : undefined;
        if (isStale(now, early)) return;
        const node = early ? now : entry.node;
        await bus.publish(nodeReady, { machine, bootID: node.bootID }, { id: idOf("ready", machine, node), source });
        await endLoss(runtime, machine);
        // A Node that is Ready at first sight may belong to a machine that was switched off a moment ago.
        if (!isFirst) await runtime.ledger.change(machine, (entry) => endCut(entry));
      }
      if (unpublished.get(machine) === entry) unpublished.delete(machine);
    };
    await forEachConcurrently(returned, atOnce, publish, signal);
  };
  let publishing: Promise<void> | undefined;

  return {
    async changed(machine, node, isFirst) {
      unpublished.delete(machine);
      if (node.ready === "true") unpublished.set(machine, { node, isFirst });
      if (node.ready !== "false") return;
      const reason = node.readyReason ?? "no reason given";
      await bus.publish(nodeSick, { machine, reason }, { id: idOf("sick", machine, node), source });
    },
    hasReturns: () => publishing !== undefined || unpublished.size > 0,
    reportReturns() {
      publishing ??= publishReturns().finally(() => {
        publishing = undefined;
      });
      return publishing;
    },
  };
}
