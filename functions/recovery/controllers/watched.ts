import type { NodeView } from "#adapters/cluster/port.ts";
import { defineTimers } from "#events";
import type { LastSeen } from "./open-incident.ts";

/** What this process remembers about one machine's Node. Times are on its own monotonic clock. */
export interface Watched extends LastSeen {
  ready: NodeView["ready"];
  /**
   * The open incident that this process has found, and whether it has seen the machine healthy since then. `incident` also says whether an
   * operator has ended the recovery. Times are not compared, because the clocks of Lightsout instances differ.
   */
  loss?: { readonly incident: string; readonly returned: boolean };
  /** There is no loss to report until the machine is seen healthy again. */
  settled: boolean;
  /** When to check the machine again while it is unresponsive. */
  checkAt: number;
}

/** What the detection of losses remembers. Times are on the monotonic clock. */
export interface LossTimers {
  readonly watched: Map<string, Watched>;
  /** Since when the cluster has been visible without a break; `undefined` while the API does not answer. */
  seeingSince?: number | undefined;
  /** When the detection last ran. */
  lookedAt: number;
}

/** The timers of a process that has not seen the cluster yet. */
export const noLossTimers = (): LossTimers => ({ watched: new Map(), lookedAt: Number.NEGATIVE_INFINITY });

/** The timers that a reload hands over. */
export const lossTimers = defineTimers(noLossTimers);
