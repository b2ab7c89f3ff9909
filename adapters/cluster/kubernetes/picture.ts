import type { Clock } from "#events";
import type { NodeView, Picture } from "../port.ts";
import type { KubeClient } from "./client.ts";
import { field, text } from "./json.ts";
import { leaseView, nodeView } from "./view.ts";
import { follow } from "./watch.ts";

export interface PictureOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** Changes are gathered on this clock, because the runtime measures a lease's age from the report of its renewal. */
  readonly runtimeClock: Clock;
  readonly machineOf: (node: string) => string | undefined;
  readonly onChange: (picture: Picture) => void;
  /** The API was lost, or `onChange` threw. */
  readonly onProblem: (error: unknown) => void;
  /** Changes within this time are reported as one picture. */
  readonly debounceMs: number;
  readonly nodeIdleMs: number;
  readonly leaseIdleMs: number;
  readonly maxBackoffMs: number;
}

export const LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

/** Renewed leases are reported within this time, because each kubelet renews its own every 10 seconds. */
const leasesMs = 1000;

/**
 * Follows Nodes and their leases, and reports the whole picture soon after every change. `reachable` means that both were read and neither
 * was lost since then. A loss is reported at once, without debouncing. Returns a function that stops all this; nothing is reported
 * afterwards.
 */
export function startPicture(options: PictureOptions): () => Promise<void> {
  const { client, clock, runtimeClock, machineOf, onChange, onProblem, debounceMs, maxBackoffMs } = options;
  const stopped = new AbortController();
  /** Only views are kept: a Node from the API takes many times as much memory. */
  const nodes = new Map<string, NodeView>();
  const leases = new Map<string, ReturnType<typeof leaseView>>();
  const read = { nodes: false, leases: false };
  let changed = new Set<string>();
  let reported: boolean | undefined;
  let due = Number.POSITIVE_INFINITY;

  const report = () => {
    const reachable = read.nodes && read.leases;
    if (stopped.signal.aborted || (!reachable && reported === false)) return;
    reported = reachable;
    const now = Array.from(changed, (name) => nodes.get(name)).filter((node) => node !== undefined);
    // Nobody concludes anything from a picture while the API is lost, so the next picture repeats the changes.
    if (reachable) changed = new Set();
    try {
      onChange({ reachable, nodes: [...nodes.values()], changed: now });
    } catch (error) {
      onProblem(error);
    }
  };
  const reportWithin = (ms: number) => {
    const at = runtimeClock.mono() + ms;
    if (at >= due) return;
    due = at;
    void runtimeClock.sleep(ms, stopped.signal).then(
      () => {
        // An earlier report has already included this change.
        if (due !== at) return;
        due = Number.POSITIVE_INFINITY;
        if (read.nodes && read.leases) report();
      },
      () => undefined,
    );
  };
  const nameOf = (object: unknown) => text(field(object, "metadata", "name")) ?? "";
  const lost = (which: keyof typeof read) => (error: unknown) => {
    read[which] = false;
    onProblem(error);
    report();
  };
  const setNode = (object: unknown) => {
    const view = nodeView(object, undefined, machineOf);
    if (!view) return;
    nodes.set(view.name, { ...view, ...leases.get(view.name) });
    changed.add(view.name);
  };
  const setLease = (name: string, lease: ReturnType<typeof leaseView>) => {
    leases.set(name, lease);
    const node = nodes.get(name);
    if (!node) return;
    // Nearly always only the time has changed, and one spread is many times faster than two.
    const { leaseRenewed, leaseSeconds } = lease;
    const isRenewal = leaseRenewed !== undefined && leaseSeconds === node.leaseSeconds;
    nodes.set(name, isRenewal ? { ...node, leaseRenewed } : { ...node, ...lease });
    changed.add(name);
  };

  const common = { client, clock, maxBackoffMs };
  const following = [
    follow(
      { ...common, path: "/api/v1/nodes", idleMs: options.nodeIdleMs },
      {
        all(objects) {
          nodes.clear();
          for (const object of objects) setNode(object);
          read.nodes = true;
          reportWithin(debounceMs);
        },
        changed(object) {
          setNode(object);
          reportWithin(debounceMs);
        },
        gone(object) {
          nodes.delete(nameOf(object));
          reportWithin(debounceMs);
        },
        lost: lost("nodes"),
      },
      stopped.signal,
    ),
    follow(
      { ...common, path: LEASES, idleMs: options.leaseIdleMs },
      {
        all(objects) {
          for (const object of objects) setLease(nameOf(object), leaseView(object));
          read.leases = true;
          reportWithin(debounceMs);
        },
        changed(object) {
          setLease(nameOf(object), leaseView(object));
          reportWithin(leasesMs);
        },
        // The Node keeps the last lease that was seen. Without it, it would look as if the lease had changed.
        gone: () => undefined,
        lost: lost("leases"),
      },
      stopped.signal,
    ),
  ];
  return async () => {
    stopped.abort();
    await Promise.all(following);
  };
}
