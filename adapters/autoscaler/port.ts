import type { Template } from "../scheduling/port.ts";

/**
 * The pools that cluster-autoscaler scales. A change is stored whole or not at all, and the next `view` shows it. Calls throw
 * `RefusedError` for what must not be done; any other error may be temporary.
 */
export interface NodeGroups {
  /** Lets the next `view` read the fleet again. */
  refresh(): void;
  /** Many calls share one view. It asks no device, and the API only for the storage nodes, once a minute. */
  view(): Promise<GroupsView>;
  /** Wakes `count` more machines. */
  increase(group: string, count: number, signal: AbortSignal): Promise<void>;
  /** Stops counting up to `count` wakes, and cancels those that have no Node yet. Never refuses. */
  decrease(group: string, count: number, signal: AbortSignal): Promise<void>;
  /** Puts machines to sleep, or cancels their wakes. Idempotent. */
  remove(group: string, nodes: readonly NodeName[], signal: AbortSignal): Promise<void>;
}

/** For an instance without a Node, cluster-autoscaler sends the provider id as the name too. */
export type NodeName = { readonly providerId: string; readonly name: string };

/** All groups at one moment. */
export interface GroupsView {
  readonly groups: ReadonlyMap<string, Group>;
  /** `undefined` for a Node that cluster-autoscaler must leave alone. */
  groupOf(node: NodeName): Group | undefined;
}

/** A pool, without the machines that cluster-autoscaler may not put to sleep. */
export interface Group {
  readonly id: string;
  readonly min: number;
  /** `target`, and the sleepers that can be woken now. */
  readonly max: number;
  /** The instances that are not being deleted. */
  readonly target: number;
  /** Sleepers are not listed. */
  readonly instances: readonly Instance[];
  /** How long a machine must be unneeded before it sleeps, and how long a wake may take. */
  readonly unneededMs: number;
  readonly provisionMs: number;
  /** What each machine offers. */
  readonly templates: readonly Template[];
  /** The template of the machine that would wake next. `undefined` if no machine was ever seen to serve. */
  next(): Template | undefined;
}

/** A machine that has a Node, or will have one. */
export interface Instance {
  /** The provider id of its Node. */
  readonly id: string;
  readonly state: "running" | "creating" | "deleting";
  /** Why it will not come up. */
  readonly failure?: string | undefined;
}
