import type { Duration } from "../duration.ts";
import type { Step } from "./step.ts";

/** The options of `step.restart`. */
export interface RestartOptions {
  /** `power-cycle` (default) shuts the machine down and powers it on. `reboot` reboots it through Talos and needs no BMC. */
  readonly how?: "power-cycle" | "reboot";
  /** Shown with the restart's run. Default: the name of your function. */
  readonly reason?: string | undefined;
  /** The restart is cancelled if it cannot start in this time, for example during a freeze or a pending approval. Default 4 h. */
  readonly within?: Duration;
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
  /** The same whenever its step is repeated. */
  readonly id: string;
  readonly function: string;
  readonly text: string;
}

/** Stores a message for delivery. Returns a description of the result for the journal. */
export type Notify = (notice: Notice) => Promise<string>;

/** The steps that a handler gets. */
export interface FunctionStep extends Step {
  /**
   * Drains, restarts, verifies and uncordons a machine in a separate run, under all guards. Returns when the machine is back in service,
   * and throws otherwise. The wait does not count against your function's timeout.
   * @example
   * await step.restart("restart", machine, { how: "reboot" });
   */
  restart(name: string, machine: string, options?: RestartOptions): Promise<{ readonly run: string }>;
  /**
   * Sends plain text through the site's chats. Returns when the message is stored, so a chat service that is down does not delay the run.
   * @example
   * await step.notify("report", `${machine} is back in service`);
   */
  notify(name: string, text: string, options?: NotifyOptions): Promise<void>;
}
