import type { Bus } from "../bus/bus.ts";
import type { SiteSecrets } from "../bus/secrets.ts";
import type { EventDefinition, Lane, StoredCloudEvent } from "../catalogue/define-event.ts";
import type { LocalProblems } from "../problems/local-problems.ts";
import type { Approvals, FunctionSpec, Guard, Precedence } from "../runs/function.ts";
import type { Entry, Fact, Journal } from "../runs/journal.ts";
import type { RunOutcome } from "../runs/outcome.ts";
import type { FleetPicture, FleetRecords } from "../state/fleet-picture.ts";
import type { Restored } from "../store/restored.ts";
import type { EventStore } from "../store/store.ts";
import type { Clock, SharedTimer } from "../util/clock.ts";
import type { Control } from "./control.ts";
import type { Notify } from "./function-step.ts";
import type { MakeSafe } from "./interruption.ts";

/** What a worker has before it has ports and guards. This is enough to read the store and to accept events. */
export interface BaseContext extends FleetRecords {
  readonly site: string;
  readonly store: EventStore;
  readonly clock: Clock;
  readonly bus: Bus;
  readonly picture: FleetPicture;
  /** The problems of this process. `attention` includes them. */
  readonly localProblems: LocalProblems;
  readonly specs: readonly FunctionSpec[];
  readonly precedence: Precedence;
  readonly secrets: SiteSecrets;
  /** Throws if the data of an event names something that the site does not have, such as a machine or a pool. */
  readonly check?: ((definition: EventDefinition, data: unknown) => void) | undefined;
}

/** Shared by all parts of one worker. A function that needs only a few of these fields takes them with `Pick`. */
export interface RuntimeContext extends BaseContext {
  readonly ports: Readonly<Record<string, unknown>>;
  readonly guards: readonly Guard[];
  readonly makeSafe: MakeSafe;
  /** Describes what an `observed` run would have done, as the text after "would". Default: a list of all the actions that it declares. */
  readonly planActs?: ((id: string, machine: string, journal: readonly Entry[]) => Promise<string | undefined>) | undefined;
  /** Explains why a machine is not in service. The text is added to the reason of a run that failed to bring the machine back. */
  readonly explainOutage?: ((machine: string, signal: AbortSignal) => Promise<string | undefined>) | undefined;
  /** Stores the messages of `step.notify`. Without it they are not sent. */
  readonly notify?: Notify | undefined;
  readonly slots: Slots;
  /** Fires every 5 s, to count the working time of runs. */
  readonly workTimer: SharedTimer;
  /**
   * Fires every 250 ms. A `running` state is written into the index only if it lasts longer than that, because writing shorter ones would
   * cost more than the steps themselves.
   */
  readonly indexTimer: SharedTimer;
  /** Who is asked for approval if a run does not name an approver. */
  readonly approvers: string;
  /** Which kinds of plans need a second person's approval. */
  readonly approvals: Approvals;
  /** Runs the handler again from the top after every recorded step. */
  readonly replay: boolean;
  readonly log: RuntimeLog;
  /** The id that this worker writes into journals. */
  worker(): string;
  /** The last restore of the store. It is known before the worker takes a run. */
  restored(): Restored | undefined;
}

/** Receives what the runtime logs. Messages never contain secrets, only names, steps and reasons. */
export interface RuntimeLog {
  /** This worker has written a journal entry of a run. */
  fact(run: RunName, fact: Fact): void;
  note(level: "info" | "warn" | "error", message: string, about?: Readonly<Record<string, string>>): void;
}

export interface RunName {
  readonly run: string;
  readonly function: string;
  readonly key: string;
}

/** What the worker that owns a run knows about it. */
export interface RunContext {
  readonly runtime: RuntimeContext;
  readonly spec: FunctionSpec;
  readonly name: RunName;
  readonly event: StoredCloudEvent;
  /** The position of the event that started the run. */
  readonly position: number;
  readonly journal: Journal;
  readonly control: Control;
  /** Updates the status that lists show for the run, with its reason and the time of its next check. */
  show(state: RunState): void;
  /** Call this before an approval request. Throws if the run would be refused after the approval. */
  checkPlan(): Promise<void>;
}

/** The state of a run as run lists show it. */
export interface RunState {
  readonly status: "queued" | "running" | "waiting" | "asking" | "parked" | "finished";
  readonly reason: string;
  readonly outcome?: RunOutcome;
  /** The guard that holds the run back. */
  readonly guard?: string;
  /** The run that must end before this one can continue. */
  readonly behind?: string | undefined;
  readonly step?: string;
  /** Wall clock milliseconds. */
  readonly nextWake?: number;
}

/** Only the ports that a function declares in `uses`. */
export const portsOf = ({ ports }: Pick<RuntimeContext, "ports">, { uses }: FunctionSpec): Readonly<Record<string, unknown>> =>
  Object.fromEntries(uses.map((use) => [use, ports[use]]));

/** The machine that a run may act on: its key, if its function has acts. */
export const machineOf = (spec: FunctionSpec, key: string): string | undefined => (spec.acts.length > 0 ? key : undefined);

/** Limits how many runs of one pool work at the same time. A waiting run takes no slot, and operators' runs need none. */
export interface Slots {
  /**
   * @param work may call `release` to continue without its slot
   * @param pool default: the pool of the built-in functions
   */
  with<Result>(lane: Lane, work: (release: () => void) => Promise<Result>, pool?: string): Promise<Result>;
  /** Whether `with` would have to wait. */
  isFull(lane: Lane, pool?: string): boolean;
}

/** Creates `count` slots for each pool. */
export function createSlots(count: number): Slots {
  const pools = new Map<string | undefined, { free: number; readonly queue: (() => void)[] }>();
  return {
    isFull: (lane, name) => lane !== "op" && pools.get(name)?.free === 0,
    async with(lane, work, name) {
      if (lane === "op") return work(() => undefined);
      const pool = pools.get(name) ?? { free: count, queue: [] };
      pools.set(name, pool);
      if (pool.free > 0) pool.free -= 1;
      else await new Promise<void>((resolve) => pool.queue.push(resolve));
      let isHeld = true;
      const release = (): void => {
        if (!isHeld) return;
        isHeld = false;
        const next = pool.queue.shift();
        if (next) next();
        else pool.free += 1;
      };
      try {
        return await work(release);
      } finally {
        release();
      }
    },
  };
}
