import type { EventDefinition, SentData } from "../catalogue/define-event.ts";
import type { Duration } from "../util/duration.ts";
import type { RefusedError } from "../util/errors.ts";
import type { Json, StepResult } from "../util/json.ts";
import type { ActCode } from "./act-code.ts";
import type { Obligation, OutcomeCode } from "./journal.ts";
import type { ActVerb, Permit } from "./permit.ts";

/** The result of an observation. An unchanged fingerprint, a transitional state and an error all count as `cannot-tell`. */
export interface Observation {
  readonly is: "done" | "not-done" | "cannot-tell";
  /** A description of the observed state, for the journal and for operators. */
  readonly seen: string;
  /** With `done`: the observed state as a code that a function can test. It is stored, and returned in the action's outcome. */
  readonly code?: ActCode;
  /** Before `mains-off`: the machine was shut down, so guards need not treat switching its outlet off as an interruption. */
  readonly isDown?: true;
  /** With `done`: the run no longer needs the action or those that would follow it, so guards need not treat it as an interruption. */
  readonly isNeedless?: true;
}

/** An action that must never be repeated without first checking whether it happened. */
export interface Act {
  readonly machine: string;
  readonly verb: ActVerb;
  /** Checks whether the machine is already in the state that the act aims for. An exception counts as `cannot-tell`. */
  readonly observe: (signal: AbortSignal) => Promise<Observation>;
  /**
   * Observes the machine before the act is performed; default `observe`. Needed if the same state means different things before and after
   * the act: a machine that is on is `not-done` before a graceful power-off, but `cannot-tell` after it.
   */
  readonly before?: (signal: AbortSignal) => Promise<Observation>;
  /**
   * Connects and discovers, then awaits the permit's gate immediately before the one write that changes the machine. The gate journals the
   * intent, so nothing may change the machine earlier. Returns the device's response.
   */
  readonly perform: (permit: Permit) => Promise<string>;
  /** How long it may take until the effect can be observed. Must be at least gate deadline (5 s) + `timeout` + `latency`. */
  readonly settle: Duration;
  /** Hard time limit of `perform`; default 20 s. */
  readonly timeout?: Duration;
  /**
   * Time limit of each observation; default `timeout`. If it is set, `timeout` starts at the gate, and `perform` has three minutes to get
   * there, or `timeout` if that is longer.
   */
  readonly readTimeout?: Duration;
  /** How long the device may take to carry out a request that it has accepted; default 5 s. */
  readonly latency?: Duration;
  /** How often to observe the machine until the effect shows; default 2 s. */
  readonly every?: Duration;
  /** The command with which a person undoes the act, shown when the run is parked. */
  readonly undo: string;
  /** The act can wait without risk. If the machine's state cannot be read before the act, the run waits instead of asking a person. */
  readonly patient?: boolean;
  /** A `patient` act that was never sent is left undone after this wait. Unlike `within`, an unknown outcome still parks the run. */
  readonly giveUpAfter?: Duration;
  /**
   * Makes the act optional. If the act cannot start within this time, fails in every attempt, or has an outcome that cannot be observed,
   * the run continues without it and nobody is asked.
   */
  readonly within?: Duration;
  /** The run continues without the act if every attempt fails, or its outcome is unknown. Unlike `within`, this limits no wait. */
  readonly mayFail?: boolean;
  /** The error to throw if every attempt has certainly failed. Without it the run parks. `why` is the last failure. */
  readonly refusal?: (why: string) => RefusedError;
  /** The mark that the act leaves on the machine. It is recorded before the act is performed. */
  readonly leaves?: Obligation;
  /** Decides from the response of `perform` whether the act left no mark after all, for example on a Node that an operator had cordoned. */
  readonly leftNothing?: (answer: string) => boolean;
}

export interface ActOutcome {
  /** `already`: the machine was in this state before, so nothing was sent. `left-undone`: the run continues without the act. */
  readonly result: "done" | "already" | "left-undone";
  /** The last observation, for people. Its wording may change. */
  readonly seen: string;
  /** The code of that observation, if it has one. */
  readonly code?: ActCode;
  /** With `left-undone` and `mayFail`: why the last attempt failed. Absent if there was none, or its outcome is unknown. */
  readonly failure?: string;
  /** With `left-undone`: the request was sent, and may have taken effect. */
  readonly isUnconfirmed?: true;
}

export interface RunOptions<Result> {
  /** Default 3. The work must be a read or an idempotent write. Once the run has acted, a cluster outage does not use up attempts. */
  readonly attempts?: number;
  /** Time limit of each attempt; default 30 s. */
  readonly timeout?: Duration;
  /** The mark that the step leaves on the machine. Guards are first checked as for the first action, and the mark is recorded. */
  readonly leaves?: Obligation;
  /** Decides from the result whether the step left no mark after all, for example on a Node that an operator had cordoned. */
  readonly leftNothing?: (result: Result) => boolean;
  /**
   * The kind of mark that the step removes. If the run has neither set nor inherited an open mark of this kind, the work is skipped,
   * because any such mark belongs to somebody else.
   */
  readonly clears?: Obligation["kind"];
  /** Checks the guards before the work and every 5 s during it. The work is aborted if one objects, and restarted when all allow it. */
  readonly guarded?: boolean;
  /** @deprecated Use `step.read`. The work only reads, so a plan does it too. */
  readonly reads?: boolean;
  /** The result that a plan assumes for work that it must not run. */
  readonly planned?: Result | undefined;
}

/** The kinds of plans for which a site can require a second person: those that wipe disks, and those that affect many machines. */
export type ApprovalKind = "wipes" | "fleet";

/** Who may approve each kind of plan: anybody, or only somebody other than the person who ordered it. */
export type Approvals = Readonly<Record<ApprovalKind, "anybody" | "somebody-else">>;

/** A request for a person's approval. */
export interface Approval {
  readonly ask: string;
  readonly plan: Json;
  readonly from?: string;
  readonly within: Duration;
  /** The kinds that apply to this plan. */
  readonly kinds?: readonly ApprovalKind[];
  /** If true, the `overtakenBy` event proves that the operator has done the requested work. By default that event ends the run. */
  readonly doneWhenOvertaken?: boolean;
  /** If true, the `overtakenBy` event does not withdraw the approval request. Only `needless` does. */
  readonly outlastsEvent?: boolean;
  /** Called every 15 seconds while the approval request is open. A true result ends the request as the `overtakenBy` event does. */
  readonly needless?: (signal: AbortSignal) => Promise<unknown>;
  /** If false, nobody is asked unless the site requires a second person for one of the `kinds`. Default true. */
  readonly needed?: boolean;
}

/** The steps that a function can use. Results are stored by step name, so using a name twice in one run is an error. */
export interface Step {
  /** This run's id, the runs whose marks it inherited, the kinds of those marks, and the position of the run's event among all events. */
  readonly self: {
    readonly run: string;
    readonly inherited: readonly string[];
    readonly marks: readonly Obligation["kind"][];
    readonly position: number;
    /** Whether this is only a plan (`--plan`), which skips every step that changes something. */
    readonly isPlan: boolean;
    /** How often the run has restarted after an interruption; absent if never. */
    readonly restarts?: number;
  };
  /**
   * The run's pending mark (such as a cordon) of this kind, set or inherited. It changes during the run, so use it only inside
   * a step.
   *
   * @example
   * const isCordoned = await step.read("check for our cordon", () => step.left("cordon") !== undefined);
   */
  left(kind: Obligation["kind"]): Obligation | undefined;
  /** The plans approved in this run so far. Like `left`, use it only inside a step. */
  approved?(): readonly Json[];
  /**
   * Reads or checks something. The result is recorded once. Also runs in a plan, unless `planned` or `assumed` is given.
   * @example
   * const node = await step.read("find its Node", async (signal) => (await ports.cluster.node(machine, signal))?.name ?? null);
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: work without a result returns void, which is treated as undefined
  read<Result extends StepResult | void>(
    name: string,
    work: (signal: AbortSignal) => Promise<Result> | Result,
    options?: Pick<RunOptions<Result>, "attempts" | "timeout"> & {
      /** The result that a plan assumes, because the read depends on an earlier act. */
      readonly planned?: Result | undefined;
      /** For a check without a result that depends on an earlier act: a plan assumes that it passes. */
      readonly assumed?: undefined extends Result ? true : never;
      /** The result is long, so a plan shows only whether there is one. */
      readonly brief?: boolean;
      /** The result in words, which a plan shows in its place. */
      readonly says?: (result: Result) => string;
    },
  ): Promise<Result>;
  /**
   * Runs work that is safe to repeat, such as an idempotent write. The result is recorded once. Skipped in a plan. Long-running
   * work can await `showWait` with the reason for a delay, which appears in run lists and the journal.
   * @example
   * await step.run("tell its Node", (signal) => ports.cluster.report(machine, { type: "Normal", reason: "LinkUp", message: "up" }, signal));
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: work without a result returns void, which is treated as undefined
  run<Result extends StepResult | void>(
    name: string,
    work: (signal: AbortSignal, showWait: (reason: string) => Promise<void>) => Promise<Result> | Result,
    options?: RunOptions<Result>,
  ): Promise<Result>;
  /**
   * Performs an action, and retries only after observing that it did not happen. Pauses the run as `parked` if the outcome is unknown.
   * @example
   * await step.act("power on", powerOn(machine, ports));
   */
  act(name: string, act: Act, options?: { readonly attempts?: number }): Promise<ActOutcome>;
  /**
   * Waits until `probe` returns something other than `undefined`, `null` or `false`. An error means "not yet" and is shown in lists.
   * Returns `undefined` on timeout. Once the run has acted, time in which the cluster is unreachable does not count, up to a day.
   * @example
   * const isReady = async (signal: AbortSignal) => (await ports.cluster.node(machine, signal))?.ready === "true";
   * const ready = await step.until("it is Ready", isReady, { every: "10s", within: "5m" });
   */
  until<Result extends StepResult>(
    name: string,
    probe: (signal: AbortSignal) => Promise<Result | undefined | null | false>,
    options: {
      readonly every: Duration;
      readonly within: Duration;
      /** Time limit of each probe; default `every`, and at least 5 s. */
      readonly timeout?: Duration;
      readonly wakeOn?: EventDefinition;
      /** Also counts time in which the cluster is unreachable. */
      readonly countsOutages?: boolean;
      /** The time usually runs out, so that is not shown as a failure. */
      readonly expectsTimeout?: boolean;
      /** The wait does not count against your function's timeout. */
      readonly paused?: boolean;
      /** The result that a plan assumes if the run itself would bring it about. */
      readonly planned?: Result;
    },
  ): Promise<Result | undefined>;
  /**
   * A durable timer. It does not count against your function's timeout, unless you set `paused: false`. A loop of sleeps that outlasts
   * the timeout is reported, unless you set `paused: true`. With `since`, it starts when the outcome of the named action was recorded.
   * @example
   * await step.sleep("let it cool down", "2m");
   */
  sleep(name: string, duration: Duration, options?: { readonly since?: string; readonly paused?: boolean }): Promise<void>;
  /**
   * Waits for a built-in event or one of your own with this run's key, sent after the trigger, the last action and the last match.
   * Returns its data, or `undefined` after `within`. The wait does not count against your function's timeout.
   * @example
   * const booted = await step.waitFor("it has booted", machineBooted, { within: "10m" });
   */
  waitFor<Data>(
    name: string,
    event: EventDefinition<string, Data>,
    options: { readonly within: Duration; readonly where?: (data: Data) => boolean },
  ): Promise<Data | undefined>;
  /**
   * Requests approval of exactly this plan. Throws `DeniedError` if declined or timed out, and `RefusedError` if the function's
   * `overtakenBy` event arrives first. `unprompted` is set if the approver may not have read the question.
   * @example
   * await step.approve("go on", { ask: `Restart ${machine}?`, plan: { machine }, within: "4h" });
   */
  approve(name: string, options: Approval): Promise<{ readonly by: string; readonly unprompted?: true }>;
  /**
   * Publishes an event once per run and step name.
   * @example
   * await step.emit("check its configuration", driftCheckRequested, { machine });
   */
  emit<Data, Input = unknown>(name: string, event: EventDefinition<string, Data, Input>, data: Data | SentData<Data, Input>): Promise<void>;
  /**
   * Records why the run ended, as the `code` of its outcome: `needless` if there was nothing to do, or a failure such as `not-booted` or
   * `check-failed`. Call it after the last step. The text `result` says what a successful run changed or found, and the run's `reason`
   * stays `ok`.
   * @example
   * if (result === "already") step.endsAs("needless");
   */
  endsAs(code: OutcomeCode): void;
  endsAs(code: OutcomeCode | undefined, result: string): void;
}
