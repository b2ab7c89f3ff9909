// Times are ISO 8601. What is unknown is absent, never 0.

/** Which machines sleep, why, and what happens next. */
export interface CapacityView {
  readonly now: string;
  /** Why nothing wakes or sleeps by itself now. */
  readonly halted?: string | undefined;
  readonly pools: readonly PoolRow[];
  /** The machines of the pools that scale, and all other sleepers. */
  readonly machines: readonly CapacityRow[];
  readonly causes: readonly CauseRow[];
  /** Of the whole site. `now` and `most` leave out the machines for which they are unknown; `unmeasured` of those that are on lack `now`. */
  readonly watts: { readonly [Key in "now" | "most" | "limit" | "perRack"]?: number | undefined } & { readonly unmeasured: number };
  /** What `machines` have saved by sleeping, in total. */
  readonly saved?: Saving | undefined;
  readonly ups: readonly UpsRow[];
}

/** `money` is in the currency of `watts.price`. */
export type Saving = { readonly kWh: number; readonly money?: number | undefined };

interface PoolRow {
  readonly name: string;
  /** Who decides when its machines wake and sleep. */
  readonly by: string;
  readonly size: number;
  readonly awake?: number | undefined;
  readonly asleep: number;
  readonly minimum: number;
}

export interface CapacityRow {
  readonly name: string;
  readonly pool: string;
  readonly state: "serving" | "waking" | "returning" | "leaving" | "asleep" | "away" | "unknown";
  readonly since?: string | undefined;
  readonly why?: string | undefined;
  /** What it waits for, or what keeps it as it is. */
  readonly next?: string | undefined;
  /** When a machine that wakes should serve, by its boot time. */
  readonly readyAt?: string | undefined;
  readonly sleepsAt?: string | undefined;
  /** When it is started for its next timed wake. */
  readonly wakesAt?: string | undefined;
  readonly airsAt?: string | undefined;
  readonly watts?: number | undefined;
}

export interface CauseRow {
  readonly cause: string;
  readonly since: string;
  readonly until?: string | undefined;
  /** Of a timed wake: its machine, and the time that was ordered. */
  readonly machine?: string | undefined;
  readonly at?: string | undefined;
  /** `waiting`: no machine wakes for it now. */
  readonly state: "waking" | "met" | "waiting" | "stopped";
  readonly detail: string;
}

export interface UpsRow {
  readonly name: string;
  readonly on: "mains" | "battery" | "unknown";
  readonly why?: string | undefined;
  /** Percent. */
  readonly charge?: number | undefined;
  readonly runtimeMs?: number | undefined;
  readonly watts?: number | undefined;
}

/** Why a machine is or is not woken for a pod. */
export interface WhyPod {
  readonly pod: string;
  /** `blocked`: a machine fits, but may not be woken. `full`: every machine that fits is taken by other pods. */
  readonly reason:
    | "not-pending"
    | "unwatched"
    | "settling"
    | "stopped"
    | "has-room"
    | "chosen"
    | "waking"
    | "blocked"
    | "full"
    | "nothing-fits";
  readonly answer: string;
  /** Where the pod is expected to run, and why that machine was chosen. */
  readonly machine?: string | undefined;
  readonly why?: string | undefined;
  /** When that machine should serve, by its boot time. Absent while a guard or a person holds its wake back. */
  readonly readyAt?: string | undefined;
  /** The other machines of the pools that scale, grouped by why the pod does not go there. */
  readonly others: readonly { readonly machines: readonly string[]; readonly why: string }[];
}

/** What sleep would have saved where trust is `observe`. */
export interface SleepShadow {
  readonly saved?: Saving | undefined;
  readonly machines: readonly {
    readonly machine: string;
    readonly sleeps: number;
    readonly asleepMs: number;
    readonly saved?: Saving | undefined;
  }[];
  /** The pods that would have waited for a boot, oldest first. */
  readonly waits: readonly { readonly pod: string; readonly machine: string; readonly at: string; readonly waitMs: number }[];
}
