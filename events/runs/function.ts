import type { EventDefinition, Intent, StoredCloudEvent } from "../catalogue/define-event.ts";
import type { Duration } from "../util/duration.ts";
import type { Json } from "../util/json.ts";
import type { PastAct } from "./interruptions.ts";
import type { Entry, Obligation, Verdict } from "./journal.ts";
import type { ActVerb } from "./permit.ts";
import type { Rate } from "./reservations.ts";
import type { Observation, Step } from "./step.ts";
import type { StepTitles } from "./step-titles.ts";

export type * from "./step.ts";

export interface HandlerContext {
  readonly event: StoredCloudEvent;
  readonly step: Step;
  readonly ports: never;
  /** Set in a run of a function that `defineFunction` has declared. The author's handler does not get it. */
  readonly checks?: HandlerChecks;
}

/** A mistake in a site's function that does not stop it. */
export interface FunctionWarning {
  /** The `path:line` of the call, if it is known. */
  readonly at?: string;
  /** Describes the mistake and its consequence. */
  readonly text: string;
  readonly fix: string;
}

/** A recorded step that a replay has not reached. `instead` is the first new step that the replay ran. */
export interface SkippedStep {
  readonly step: string;
  readonly instead?: string | undefined;
}

/** The services that a run provides to the checks around a site's handler. */
export interface HandlerChecks {
  warn(warning: FunctionWarning): void;
  /** Returns the recorded step that the replay skipped, if any. Valid only after the handler has returned. */
  skipped(): SkippedStep | undefined;
}

/** A run whose journal cannot be replayed. Its network boot permission has been revoked, and each of its intents has an outcome. */
export interface InterruptedRun extends HandlerContext {
  readonly machine: string;
  /** The run's actions that have happened or may have happened, oldest first. */
  readonly acts: readonly PastAct[];
  /** The run's journal. Another revision wrote it, so results may have any shape. */
  readonly entries: readonly Entry[];
}

/** How an interrupted run continues: its function restarts from the top, the run ends as `ok`, or the run waits for an operator. */
export type Sequel =
  | { readonly is: "anew" }
  | { readonly is: "done"; readonly reason?: string | undefined }
  | { readonly is: "park"; readonly why?: string };

/** What a function does with a run whose journal it cannot replay. */
export interface IfInterrupted<Run = InterruptedRun> {
  /** The run restarts from the top, unless it has performed one of these actions. */
  readonly after: readonly ActVerb[];
  /**
   * Continues a run that has performed an action in `after`, or has started child runs. Without `finish`, a run that has performed such an
   * action is parked.
   */
  finish?(run: Run): Promise<Sequel>;
}

/** A function as the runtime knows it. Functions are written with `defineFunction`, which types event and ports. */
export interface FunctionSpec {
  /** Must never change, because every run's id is derived from it. */
  readonly id: string;
  /** Names the function's steps and their results: a journal is replayed only by the revision that wrote it. Default 0. */
  readonly revision?: number | undefined;
  /** The API version that the function was written for. If absent, the version is guessed from the source text. */
  readonly apiVersion?: 1 | 2 | undefined;
  /** Set for a site's own function. A replacement has the id and the event of a built-in one. */
  readonly own?: "added" | "replacement" | undefined;
  /** Set for built-in functions, whose timeouts are sized to include their sleeps. */
  readonly countsSleeps?: true;
  /** Set for built-in functions, whose steps wait for slow devices: their default time limit is five minutes. */
  readonly hasBackstop?: true;
  /** Set by `testRun` for a site's function, so that its restarts follow the same rules as on a site. */
  readonly isTested?: true;
  /** Set by `testRun` for a runbook that only some of its events start. */
  readonly startsFor?: (event: StoredCloudEvent) => boolean;
  /** The author has declared that this function replaces the built-in function with the same id. */
  readonly replaces?: boolean | undefined;
  /** For a site's function: the `path:line` of its `defineFunction` call, and the warnings that are known without running it. */
  readonly declaration?: { readonly at?: string | undefined; readonly warnings: readonly FunctionWarning[] } | undefined;
  /** How the function's steps are shown. Default: under their names. */
  readonly titles?: StepTitles | undefined;
  /** The file that a site's function was loaded from. */
  readonly file?: string | undefined;
  /** A digest of `file` and of the files that it imports. */
  readonly digest?: string | undefined;
  /** Set by the server: why the process of a site's function cannot be started now. The function's runs wait meanwhile. */
  readonly whyUnavailable?: (() => string | undefined) | undefined;
  /** The site's configured budgets for restarts. */
  readonly budget?: { readonly perMachine: readonly Rate[]; readonly fleet: Rate } | undefined;
  /** Default: an interrupted run is parked if it has done more than cordon its machine. */
  readonly ifInterrupted?: IfInterrupted | undefined;
  readonly on: EventDefinition;
  /**
   * Further events that must be known from the start, such as those that the function waits for. If two have the same type, the first is
   * used.
   */
  readonly events?: readonly EventDefinition[] | undefined;
  readonly uses: readonly string[];
  /** The only actions that the function may perform. A function with actions claims its event's machine before anything else. */
  readonly acts: readonly ActVerb[];
  /** The acts that every run performs. If a guard refuses one of them, the run is refused before its first act. */
  readonly certain: readonly ActVerb[];
  /** The power state in which a successful run leaves the machine. Acts are refused while the ledger wants the opposite. */
  readonly aim: Intent | undefined;
  /** Lightsout starts this function by itself, so the storm guard may hold it back. */
  readonly recovery: boolean;
  /** Marks that a successful run leaves on the machine on purpose, for the next run. */
  readonly keeps: readonly Obligation["kind"][];
  readonly cancelOn: EventDefinition | undefined;
  /** An event is skipped while the function has an open run for the same key. */
  readonly skipIfRunning?: boolean | undefined;
  /** When this event arrives for the run's machine, the run's open approval requests are withdrawn. */
  readonly overtakenBy?: EventDefinition | undefined;
  /** The first sentence of a guard's approval request, used until the run has taken the machine down. It says what the whole run does. */
  readonly question?: ((machine: string) => string) | undefined;
  /** The limit of a run's working time. Waiting for people, guards, claims and events does not count. */
  readonly timeout: Duration;
  /** For a site's function, a limit on its own restarts and those that it causes. `siteFleet` is a second rate for the fleet. */
  readonly limit: { readonly perMachine?: readonly Rate[]; readonly fleet?: Rate; readonly siteFleet?: Rate } | undefined;
  /**
   * Data that must be read at the time of the request, so it is read before the run waits for its machine. The step with this name returns
   * the data.
   */
  readonly notes?:
    | { readonly step: string; readonly read: (machine: string, ports: never, signal: AbortSignal) => Promise<Json> }
    | undefined;
  /** The function calls `permit.gate()` without awaiting it, so the runtime passes the gate of each action before the action begins. */
  readonly gatesEarly?: boolean;
  /** The returned text is recorded as the run's reason when it succeeds. */
  readonly handler: (context: HandlerContext) => Promise<string | undefined>;
}

/** The question to a guard: may this run perform this act now? */
export interface ActIntent {
  readonly run: string;
  readonly function: FunctionSpec;
  readonly event: StoredCloudEvent;
  readonly step: string;
  readonly machine: string;
  readonly verb: ActVerb;
  /** The run has performed no act and set no mark yet, so it can still end without having changed anything. */
  readonly first: boolean;
  /** The run has cut the machine's power, or may have. */
  readonly hasCut?: boolean;
  /** This run or an earlier one may have wiped the machine, and no system has been installed since. */
  readonly isHalfInstalled?: boolean;
  /** How many restarts of the machine the run has completed. Default 0. */
  readonly restarts?: number;
  /**
   * The items that operators have approved in this run, in the format of `agreedTo`, with the time of approval: a
   * `ReadonlyMap<string, number>`. The runtime itself skips approval requests for items that are already approved.
   */
  // biome-ignore lint/suspicious/noExplicitAny: programs of the first release read and write a Set here, and no other type admits both
  readonly approved: any;
  /** The latest result of the act's observation. */
  readonly observed: Observation;
  /** The action is only planned, so the desired power state that its event sets is not in the ledger yet. */
  readonly planned?: boolean;
  /** The run will reach this action later, and asks now only whether it would be refused. */
  readonly isLater?: boolean;
}

/**
 * A precondition of disruptive acts. It is checked again before every act, and its verdict is never cached. If a guard throws, the act
 * waits, except for errors that waiting cannot fix.
 */
export interface Guard {
  readonly name: string;
  /**
   * The guard reserves something, such as a use of a budget. It is asked last, only if all other guards allow the act, and never in a plan.
   */
  readonly reserves?: boolean;
  /** Releases this guard's reservation for the run, because another guard objected before the reservation was used. */
  giveBack?(intent: ActIntent): Promise<void>;
  /** Called when a run has ended, possibly more than once. Releases the reservations for actions that the run never performed. */
  ended?(run: { readonly machine: string; readonly run: string }, entries: readonly Entry[]): Promise<void>;
  /** For guards that reserve after a run's first act: whether the run has its reservation already, and keeps it if other guards object. */
  has?(intent: ActIntent): Promise<boolean>;
  /**
   * Returns false only if the guard allows the action without reading anything. Lists then skip the guard, which saves time in a large
   * fleet.
   */
  concerns?(intent: ActIntent): boolean;
  /** The verdict of a reserving guard without reserving anything, for plans. */
  preview?(intent: ActIntent): Promise<Omit<Verdict, "guard">>;
  /**
   * Called immediately before the request is sent, which happens only if the verdict is `allow`. Use it for conditions that may change at
   * any moment and can be read within a second, such as operators' commands and whether a machine has come back.
   */
  atGate?(intent: ActIntent): Promise<Omit<Verdict, "guard">>;
  /**
   * The guard is checked again while its approval request is open. The request is withdrawn when the verdict is neither `ask` nor `wait`.
   */
  readonly withdrawsQuestions?: boolean;
  /**
   * For an action that this guard may block later, returns a test that is repeated while any guard's approval request for the action is
   * open. When the test returns true, the request is withdrawn and the guards are checked again.
   */
  interrupts?(intent: ActIntent): ((signal: AbortSignal) => Promise<boolean>) | undefined;
  /** Why the machine's present boot may take longer than usual. Meanwhile `step.until` does not time out in a run that has acted on it. */
  delaysBoot?(machine: string): Promise<string | undefined>;
  /** Whether the machine has booted in the last `ms`, whoever caused that, and whether it is back. `undefined` if nothing shows a boot. */
  restartedWithin?(machine: string, ms: number, signal: AbortSignal): Promise<{ readonly isBack: boolean } | undefined>;
  /** Judges an act. After `wait`, the guard is asked again within two minutes. */
  check(intent: ActIntent): Promise<Omit<Verdict, "guard">>;
}

/** A run that holds a machine or wants it. */
export interface Contender {
  readonly function: string;
  readonly event: StoredCloudEvent;
  readonly entries: readonly Entry[];
}

/** Whether a run may take a machine over from the run that holds it. */
export type Precedence = (by: Contender, holder: Contender) => boolean;
