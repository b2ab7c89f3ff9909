import type { Duration } from "#events";
import type { StormLimits } from "./storms.ts";
import type { WattsLimits } from "./watts.ts";

/** The site-wide settings that functions read. */
export interface Policy {
  readonly upgrade: {
    /** How long a canary must stay healthy before the other machines with its hardware profile are upgraded. */
    readonly soak: Duration;
    /** How long a machine may take from its restart until it is seen to run the new version. After that it counts as lost. */
    readonly within: Duration;
    /** How many worker nodes may be unavailable at a time during a rollout. Default 1. */
    readonly maxUnavailable?: MaxUnavailable | undefined;
    /** How long a cordoned machine waits for its Jobs before it is drained. Default: it does not wait. */
    readonly waitForJobs?: Duration | undefined;
    /** Whether Lightsout proposes a rollout when the declared version or configuration changes. */
    readonly propose?: boolean | undefined;
    /** The settings that pools override for their own machines, by pool name. */
    readonly pools?: ReadonlyMap<string, PoolUpgrade>;
  };
  readonly coldStart: {
    /** Pools in the order in which they are switched on. Pools that are not listed come last, control planes before workers. */
    readonly pools: readonly string[];
    /** Pause between two machines, so that their inrush currents do not add up. */
    readonly stagger: Duration;
  };
  readonly drift: {
    /** The kinds of drift that may be repaired without approval. Other drift is not repaired. */
    readonly repair: readonly ("labels" | "taints")[];
  };
  /** Whether certificate requests of kubelets are approved if their machine confirms them, or only reported. */
  readonly serving: "approve" | "report";
  /** The power caps, and the price of a kWh. Empty if none is configured. */
  readonly watts: WattsLimits & { readonly price?: number | undefined };
  readonly storm: StormLimits;
  /** Whether silent control planes are power-cycled without approval while etcd has no quorum. Default `ask`. */
  readonly quorumLoss?: "ask" | "power-cycle" | undefined;
  /** The label with which NVSentinel requests a reboot. Absent unless Lightsout is configured to handle those requests. */
  readonly rebootLabel?: string | undefined;
  /** Whether any quiet hours are configured. */
  readonly hasQuiet: boolean;
  /** When the quiet hours end that include `now`; `undefined` outside them. Both are milliseconds since the epoch. */
  readonly quietUntil: (now: number) => number | undefined;
  /** The pools whose machines sleep when nobody needs them, by name. */
  readonly scale: ReadonlyMap<string, Scale>;
}

/** A number of machines, or a share of them. */
export type MaxUnavailable = number | { readonly percent: number };

/** The keys of `upgrade:` in a pool. */
export interface PoolUpgrade {
  readonly maxUnavailable?: MaxUnavailable | undefined;
}

export const defaultWakesPerDay = 6;

/** How a pool scales. The keys are those of `scale:` in `lightsout.yaml`. */
export interface Scale {
  /** How many machines must be awake at this time, by `min` and the schedule. */
  minAt(now: number): number;
  readonly idle: Duration;
  readonly airing: Duration;
  readonly wakesPerDay?: number;
  readonly drain: boolean;
  readonly consolidate?: boolean;
  readonly node: "delete" | "keep";
  /** Who decides when the pool's machines wake and sleep. */
  readonly by: "lightsout" | "autoscaler" | "orders";
}
