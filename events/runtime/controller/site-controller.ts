import type { Controller } from "./controller.ts";

/**
 * The problem sources whose entries end when their controller does not run. A controller that is switched off is never created, so it cannot
 * name its source. Nor may the attention list end the entries of every source that it does not know: the UPS controller, for example, writes
 * its own entries, and an instance of a newer release may have more sources. These names are stored, so they never change.
 */
export const controllerSources = [
  "baseline",
  "blackout",
  "capacity",
  "checks",
  "cluster",
  "consoles",
  "cordons",
  "dependencies",
  "drift",
  "etcd",
  "evictions",
  "follow",
  "gpu-pods",
  "gpus",
  "hypervisors",
  "late-leases",
  "notify",
  "outage-patterns",
  "quorum-placement",
  "sign-on",
  "static-pods",
  "workloads",
] as const;

/** A controller with the properties that the wiring reads when it starts a site. `runController` reads none of them. */
export interface SiteController extends Controller {
  /**
   * The name under which its problems are stored. Set it if a site can switch the controller off, so that its entries then end. Without it,
   * the problems are stored under `name`, and their entries stay while the controller does not run.
   */
  readonly source?: (typeof controllerSources)[number];
  /** Its problems depend only on the store and the Nodes, so a quiet site need not ask for them: see `derived` in `AttentionOptions`. */
  readonly isDerived?: true;
  /**
   * It stops after the worker. A stopping worker may wait minutes for its runs. Meanwhile it keeps its lease, so other instances rely on it
   * to lead and to watch its share of the machines.
   */
  readonly outlivesWorker?: true;
}
