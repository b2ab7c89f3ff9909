import {
  type ActIntent,
  type ActVerb,
  batteryOffRequested,
  bmcRestartRequested,
  builtinTypeOf,
  configApplyRequested,
  controlPlaneLost,
  fencedNodeBooted,
  isBuiltinThat,
  isRecovery,
  isRepair,
  isUnattended,
  nodeReturnedLate,
  orderedBy,
  podBlocked,
  rebuildRequested,
  recoveryRequested,
  removalRequested,
  reviveRequested,
  sleepRequested,
  switchesOff,
  wakeRequested,
} from "#events";
import { restorePrefix } from "./journals.ts";
import { type Traits, traitsOf } from "./traits.ts";

/** The authenticated person who requested this run; `undefined` for a recovery, and when no person requested it. */
export const byOperator = (intent: Pick<ActIntent, "event" | "function">): string | undefined =>
  intent.function.recovery ? undefined : orderedBy(intent.event);

/** Whether a run emitted this event, as opposed to a Lightsout controller or an external sender. */
export const isEmitted = ({ event }: Pick<ActIntent, "event">): boolean => event.lschain !== undefined;

/** Whether the function recovers a lost machine, started by Lightsout itself or by a person. */
export const recovers = ({ function: { on } }: Pick<ActIntent, "function">): boolean => isBuiltinThat(isRecovery, on);

/** Whether the function recovers a control plane while etcd has no quorum. A function that a site adds on the same event does not count. */
export const restoresQuorum = ({ function: { on, own } }: Pick<ActIntent, "function">): boolean =>
  on === controlPlaneLost && own !== "added";

/** Whether a person has requested or approved this recovery. The same event from a function or a program overrides no guard. */
export const isOrderedRecovery = (intent: Pick<ActIntent, "event" | "function">): boolean =>
  intent.function.on === recoveryRequested && !isUnattended(intent);

/** Whether the run is a recovery or a repair that no person has requested. */
export const isAutomatic = (intent: Pick<ActIntent, "event" | "function">): boolean =>
  intent.function.recovery || (isUnattended(intent) && (recovers(intent) || isBuiltinThat(isRepair, intent.function.on)));

/**
 * Whether the function finishes the work of a run whose machine came back late. A site's function on this event does not count if it may do
 * more than `settle-node`.
 */
export const returnsLate = ({ function: { acts, on } }: Pick<ActIntent, "function">): boolean =>
  on === nodeReturnedLate && acts.every((verb) => verb === "settle-node");

/**
 * Whether the function only removes the out-of-service taint after a fenced machine has booted. The machine and its cordon stay unchanged.
 */
export const liftsTaint = ({ function: { on, own } }: Pick<ActIntent, "function">): boolean => on === fencedNodeBooted && !own;

/** Whether the function revives an unresponsive BMC at an operator's request. */
export const revives = ({ function: { on } }: Pick<ActIntent, "function">): boolean => on === reviveRequested;

/** Whether an operator has requested this rebuild directly. A function that a site adds on the same event does not count. */
export const isOrderedRebuild = (intent: Pick<ActIntent, "event" | "function">): boolean =>
  intent.function.on === rebuildRequested && intent.function.own !== "added" && byOperator(intent) !== undefined && !isEmitted(intent);

/** Whether the function removes a machine from the cluster permanently. */
export const removes = ({ function: { on } }: Pick<ActIntent, "function">): boolean => on === removalRequested;

/** Whether the function puts a machine to sleep, or wakes one. */
export const sleeps = ({ function: { on } }: Pick<ActIntent, "function">): boolean => on === sleepRequested;
export const wakes = ({ function: { on } }: Pick<ActIntent, "function">): boolean => on === wakeRequested;

/** Whether the function only moves a few pods off a machine, which keeps running with all its other pods. */
export const makesRoom = ({ function: spec }: Partial<Pick<ActIntent, "function">>): boolean => spec?.on === podBlocked && !spec.own;

/** Whether the function switches a machine on only if it sleeps, in order to upgrade it. */
export const wakesFirst = (intent: Pick<ActIntent, "function">): boolean => traitsOf(intent.function).wakesFirst === true;

/** Whether Lightsout has decided on this wake or sleep by itself. */
export const isPlanned = ({ event }: Pick<ActIntent, "event">): boolean => (event.data as { planned?: true }).planned === true;

/** Whether the function shuts a machine down because its UPS is on battery. The same event does not count if a function emitted it. */
export const isShedding = (intent: Pick<ActIntent, "event" | "function">): boolean =>
  intent.function.on === batteryOffRequested && !isEmitted(intent);

/**
 * Whether an operator requested a forced power-off (`--hard`), or the machine must shut down to save battery. Guards still query the
 * Kubernetes API, but do not need a response.
 */
export const isHardOrder = (intent: Pick<ActIntent, "event" | "function">): boolean =>
  isShedding(intent) || (byOperator(intent) !== undefined && (intent.event.data as { hard?: boolean }).hard === true);

/** Whether the person who requested this run has repeated the machine's name (`--confirm`). */
export const isNameConfirmed = (intent: ActIntent): boolean =>
  byOperator(intent) !== undefined && (intent.event.data as { confirm?: string }).confirm === intent.machine;

/** Whether a person has approved this configuration for a machine that is broken. */
export const isCorrection = ({ event }: Pick<ActIntent, "event">): boolean =>
  builtinTypeOf(event) === configApplyRequested.type &&
  orderedBy(event) !== undefined &&
  (event.data as { correction?: boolean }).correction === true;

/** Whether the action corrects or restores the configuration of a broken machine, and an operator has confirmed the machine's name. */
export const isConfirmedCorrection = (intent: ActIntent): boolean =>
  intent.function.on === configApplyRequested && isNameConfirmed(intent) && (isCorrection(intent) || intent.step.startsWith(restorePrefix));

/** Whether the guards may allow the action without a response from the Kubernetes API. The machine may be why the API is down. */
export const worksWithoutCluster = (intent: ActIntent): boolean =>
  isHardOrder(intent) || isConfirmedCorrection(intent) || restoresQuorum(intent);

/** Acts that do not interrupt the machine: they change its records in the cluster or its running configuration. */
export const isNonDisruptive = (intent: Pick<ActIntent, "verb">): boolean =>
  ["approve-serving", "settle-node", "apply-config"].includes(intent.verb);

/** Acts that start a machine, or set up a machine that is not in service. */
const startsOrSetsUp = (intent: Pick<ActIntent, "verb">): boolean =>
  ["power-on", "mains-on", "boot-once", "configure", "bootstrap"].includes(intent.verb);

type Observed = Pick<ActIntent, "verb"> & Partial<Pick<ActIntent, "observed" | "function">>;

/**
 * Whether the action restarts a BMC for `restart-bmc` or `revive`, which leaves the machine running. BMC restarts on other events, by a
 * site's own functions, remain subject to all guards and limits.
 */
export const restartsBmcOnRequest = ({ function: spec, verb }: Observed): boolean =>
  verb === "reset-controller" && (spec?.on === bmcRestartRequested || spec?.on === reviveRequested);

/** Whether the action powers off a machine that is already off, or turns off the outlets of a machine that was shut down. */
const isOffAlready = ({ observed, verb }: Observed): boolean =>
  (observed?.is === "done" && switchesOff(verb)) || (observed?.isDown === true && verb === "mains-off");

/**
 * Whether the action interrupts the machine. Powering on does not, so mass failures and quorum never block it. Powering off a machine that
 * is already off does not either, and must not wait for a guard: the machine may be the control plane that the cluster needs back.
 */
export const disrupts = (intent: Observed): boolean =>
  !isNonDisruptive(intent) &&
  !startsOrSetsUp(intent) &&
  !isOffAlready(intent) &&
  !makesRoom(intent) &&
  !restartsBmcOnRequest(intent) &&
  !intent.observed?.isNeedless;

/** Like `disrupts`, but without the out-of-service taint and the deletion of a Node: the machine is already off, and nothing runs on it. */
export const mayStopWork = (intent: Observed): boolean =>
  disrupts(intent) && !["taint-out-of-service", "delete-node"].includes(intent.verb);

/**
 * Actions that shut a running machine down gracefully, after a drain. An upgrade below Talos 1.13 does so as a side effect, as do firmware
 * changes on some BMCs.
 */
export const takesDown = ({ verb }: Pick<ActIntent, "verb">): boolean =>
  ["os-shutdown", "power-off", "os-reboot", "os-reset", "upgrade", "flash", "set-bios"].includes(verb);

const restarts: readonly ActVerb[] = ["reset", "reset-controller", "os-reboot", "os-reset", "upgrade", "rollback"];

/** Acts that stop or restart a machine or its BMC. */
export const stopsOrRestarts = (verb: ActVerb): boolean => switchesOff(verb) || restarts.includes(verb);

/** Whether the action takes a machine out of service in a function that may then stop or restart it. */
export const preparesStop = ({ function: { acts }, verb }: ActIntent): boolean =>
  (verb === "cordon" || verb === "etcd-remove-member") && acts.some(stopsOrRestarts);

/** The placeholder run id that machine listings use when they ask the guards about a hypothetical action on every machine. */
export const preflightRun = "preflight";
export const isPreflight = ({ run }: ActIntent): boolean => run === preflightRun;

/** The id of the incident in an event's data, if there is one. */
export const incidentOf = ({ data }: { readonly data?: unknown }): string | undefined =>
  (data as { incident?: string } | undefined)?.incident;

/** Whether the run of this event begins only outside quiet hours. */
export const obeysQuietHours = ({ quietHours }: Traits, { data }: { readonly data?: unknown }): boolean =>
  quietHours === "waits" && (data as { now?: boolean } | undefined)?.now !== true;
