import { cordonedByUs, type NodeView, type Picture } from "#adapters/cluster/port.ts";
import type { RuntimeContext } from "#events";
import { lateMs } from "../../shared/rules/recovery/evidence.ts";

/** A change of a machine's Node. `returning` is Ready, but cordoned by Lightsout or tainted out of service. */
export interface Sighting {
  readonly state: "up" | "returning" | "down";
  /** When the state began. An unresponsive machine is down from its last lease renewal, not from when Kubernetes notices. */
  readonly at: number;
  readonly node: NodeView | undefined;
  /** The Node was already in this state when the watch began, at `at`. */
  readonly isFirst?: boolean;
}

/** Timestamps the changes of Nodes as they arrive, so that the times in the log do not depend on when the log is written. */
export interface Sightings {
  see(picture: Picture): void;
  current(machine: string): Sighting;
  nodeOf(machine: string): NodeView | undefined;
  /** Since when the cluster has answered without a break. */
  watchedSince(): number | undefined;
}

interface Watched {
  node: NodeView;
  sighting: Sighting;
  renewedAt: number;
  /** The last long pause between two renewals. */
  pause?: { readonly from: number; readonly to: number };
}

/** A kubelet can renew its lease before it reports its new boot. */
const reportsBootMs = 60_000;
/**
 * Kubernetes notices an unresponsive Node sooner than this. If the last lease renewal is older, the lease was stuck while the kubelet kept
 * reporting, so the renewal does not show when the machine went down.
 */
const maxUnnoticedMs = 6 * 60_000;

/** The state of a Node. A Node that does not exist is down. */
export function stateOf(node: NodeView | undefined, site: string): Sighting["state"] {
  if (node?.ready !== "true") return "down";
  return node.outOfService || cordonedByUs(node, site) !== undefined ? "returning" : "up";
}

export function createSightings(
  { clock, site }: Pick<RuntimeContext, "clock" | "site">,
  onSighting: (machine: string, sighting: Sighting) => void,
): Sightings {
  const watched = new Map<string, Watched>();
  /** The machine of each Node name, to notice deletions. */
  const machines = new Map<string, string | undefined>();
  let since: number | undefined;

  function seeNode(machine: string, node: NodeView, now: number, isFirst: boolean): void {
    const state = stateOf(node, site);
    const known = watched.get(machine);
    if (!known) {
      const sighting = { state, at: now, node, isFirst };
      watched.set(machine, { node, sighting, renewedAt: now });
      onSighting(machine, sighting);
      return;
    }
    const before = known.node;
    const wasDown = known.sighting.state === "down";
    const hasRestarted = !wasDown && node.bootID !== before.bootID;
    if (hasRestarted || node.leaseRenewed !== before.leaseRenewed || (wasDown && state !== "down")) {
      if (now - known.renewedAt > lateMs(node)) known.pause = { from: known.renewedAt, to: now };
      known.renewedAt = now;
    }
    known.node = node;
    if (state === known.sighting.state && !hasRestarted && node.kubeletVersion === before.kubeletVersion) return;
    let aliveAt = node.ready === "unknown" ? known.renewedAt : now;
    if (hasRestarted && known.pause && now - known.pause.to < reportsBootMs) aliveAt = known.pause.from;
    const downAt = now - aliveAt > maxUnnoticedMs ? now : aliveAt;
    // A restart can be so quick that the Node stays Ready.
    if (hasRestarted && state !== "down") onSighting(machine, { state: "down", at: downAt, node: before });
    known.sighting = { state, at: state === "down" ? downAt : now, node };
    if (state !== "down") delete known.pause;
    onSighting(machine, known.sighting);
  }

  function seeDeletions(nodes: readonly NodeView[], now: number): void {
    const names = new Set(nodes.map(({ name }) => name));
    for (const [name, machine] of machines) {
      if (names.has(name)) continue;
      machines.delete(name);
      if (machine !== undefined && watched.delete(machine)) onSighting(machine, { state: "down", at: now, node: undefined });
    }
  }

  return {
    see({ changed, nodes, reachable }: Picture): void {
      if (!reachable) {
        since = undefined;
        return;
      }
      const now = clock.now();
      const isFirst = since === undefined;
      if (isFirst) {
        since = now;
        watched.clear();
        machines.clear();
      }
      for (const node of isFirst ? nodes : changed) {
        machines.set(node.name, node.machine);
        if (node.machine !== undefined) seeNode(node.machine, node, now, isFirst);
      }
      if (machines.size !== nodes.length) seeDeletions(nodes, now);
    },
    current: (machine) => watched.get(machine)?.sighting ?? { state: "down", at: clock.now(), node: undefined, isFirst: true },
    nodeOf: (machine) => watched.get(machine)?.node,
    watchedSince: () => since,
  };
}
