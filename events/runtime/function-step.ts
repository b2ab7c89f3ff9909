import type { EventDefinition, SentData } from "../catalogue/define-event.ts";
import type { OutcomeCode } from "../runs/journal.ts";
import type { Step } from "../runs/step.ts";
import type { Duration } from "../util/duration.ts";

/** The options of `step.invoke`. */
export interface InvokeOptions {
  /** The child run is cancelled if it cannot begin its work in this time. Default: 4 h for the events of the power steps, otherwise none. */
  readonly within?: Duration | undefined;
  /** The id of the function to wait for, if several of your functions handle the event. The others still run. */
  readonly function?: string | undefined;
}

/** The result of `step.invoke`. */
export interface InvokeResult {
  /** The id of the child run, for `lightsout show`. */
  readonly run: string;
  /** Usually absent. It is `needless` if there was nothing to do, or if `skipIfRunning` skipped the run. */
  readonly code?: OutcomeCode;
  /**
   * The text that the function returned, or an empty string. Reading it throws if it was too big for the store. A runbook's wording may
   * change, so use it only in messages.
   */
  readonly result: string;
}

/** The options of every power step, and all that `step.powerOn` has. */
export interface RequestOptions {
  /** Shown with the run that carries out the request. Default: the name of your function. */
  readonly reason?: string | undefined;
  /** The request is cancelled if it cannot start in this time, for example during a freeze or a pending approval. Default 4 h. */
  readonly within?: Duration;
}

/** The options of `step.restart`. */
export interface RestartOptions extends RequestOptions {
  /** `power-cycle` (default) shuts the machine down and powers it on. `reboot` reboots it through Talos and needs no BMC. */
  readonly how?: "power-cycle" | "reboot";
}

/** The options of `step.powerOff`. */
export interface PowerOffOptions extends RequestOptions {
  /** Cuts the power without a drain or a shutdown. Default false. */
  readonly hard?: boolean;
}

/** The options of `step.wake`. */
export interface WakeOptions extends RequestOptions {
  /** Keeps the machine awake for at least this long, up to 7 days. Default: it may sleep again when it is idle. */
  readonly for?: Duration;
}

/** The options of `step.notify`. */
export interface NotifyOptions {
  /** `news` (default) is silent. `normal` makes a sound outside quiet hours. `urgent` always does, and also reaches pagers. */
  readonly severity?: "news" | "normal" | "urgent";
  /** Names from `people`. Default: everyone in `notify.normal` and in the `notify` list for this severity. */
  readonly to?: readonly string[];
}

/** A message from a function. */
export interface Notice extends NotifyOptions {
  /** The id stays the same when the step is repeated. */
  readonly id: string;
  readonly function: string;
  readonly text: string;
}

/** Stores a message for delivery. Returns a description of the result for the journal. */
export type Notify = (notice: Notice) => Promise<string>;

/** The steps that a handler gets. */
export interface FunctionStep extends Step {
  /**
   * Sends an event, and waits for the built-in runbook or your own function that handles it. Returns an `InvokeResult` if that run ends
   * as `ok`, and throws otherwise. The run passes all guards and asks for its own approvals. The wait does not count against your
   * function's timeout.
   * @example
   * await step.invoke("canary", upgradeRequested, { machine, version: "v1.14.0" });
   */
  invoke<Data, Input = unknown>(
    name: string,
    event: EventDefinition<string, Data, Input>,
    data: SentData<Data, Input>,
    options?: InvokeOptions,
  ): Promise<InvokeResult>;
  /**
   * Drains, restarts, verifies and uncordons a machine in a separate run, under all guards. Returns when the machine is back in service,
   * and throws otherwise. The wait does not count against your function's timeout.
   * @example
   * await step.restart("restart", machine, { how: "reboot" });
   */
  restart(name: string, machine: string, options?: RestartOptions): Promise<{ readonly run: string }>;
  /**
   * Drains a machine and powers it off, in the same way as `step.restart`. Returns when the machine is off, and throws otherwise. It stays
   * off until a function or an operator powers it on. To keep a machine on, hold it.
   * @example
   * await step.powerOff("power off", machine, { reason: "the room is too hot" });
   */
  powerOff(name: string, machine: string, options?: PowerOffOptions): Promise<{ readonly run: string }>;
  /**
   * Powers a machine on, in the same way as `step.restart`. Returns when the machine is in service, and throws otherwise. Refused if an
   * operator's last command was to power it off.
   * @example
   * await step.powerOn("power on", machine);
   */
  powerOn(name: string, machine: string, options?: RequestOptions): Promise<{ readonly run: string }>;
  /**
   * Wakes a sleeping machine, in the same way as `step.restart`. Returns when the machine is in service, also if it was awake, and throws
   * otherwise. Refused if the machine was powered off.
   * @example
   * await step.wake("wake", machine, { for: "2h" });
   */
  wake(name: string, machine: string, options?: WakeOptions): Promise<{ readonly run: string }>;
  /**
   * Sends plain text through the site's chats. Returns when the message is stored, so a chat service that is down does not delay the run.
   * @example
   * await step.notify("report", `${machine} is back in service`);
   */
  notify(name: string, text: string, options?: NotifyOptions): Promise<void>;
}
