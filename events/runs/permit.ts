import { GateClosedError, LightsoutError } from "../util/errors.ts";

/**
 * What can be done to a machine. `power-off` is the graceful request, `force-off` cuts the power. `mains-off` and `mains-on` switch one of
 * the outlets that feed it. The `os-…` verbs are requests to the operating system; `os-reset` wipes the machine. `configure` gives a
 * machine in maintenance mode its first configuration. `approve-serving` and `settle-node` only change its objects in the cluster.
 */
export type ActVerb =
  | "power-on"
  | "power-off"
  | "force-off"
  | "mains-off"
  | "mains-on"
  | "reset"
  | "boot-once"
  | "reset-controller"
  | "flash"
  | "set-bios"
  | "cordon"
  | "taint-out-of-service"
  | "service-restart"
  | "os-reboot"
  | "os-shutdown"
  | "os-reset"
  | "apply-config"
  | "configure"
  | "bootstrap"
  | "upgrade"
  | "rollback"
  | "etcd-remove-member"
  | "delete-node"
  | "approve-serving"
  | "settle-node";

/** Whether the act cuts a machine's power, through its BMC or at an outlet. */
export const cutsPower = (verb: ActVerb): boolean => verb === "force-off" || verb === "mains-off";
/** Whether the act switches a machine off in any way. */
export const switchesOff = (verb: ActVerb): boolean => cutsPower(verb) || verb === "power-off" || verb === "os-shutdown";
/** Whether the action powers a machine on. A machine may start as soon as its outlet is switched on. */
export const switchesOn = (verb: ActVerb): boolean => verb === "power-on" || verb === "mains-on";
/** Whether the act restarts a running machine by itself. */
export const reboots = (verb: ActVerb): boolean => ["reset", "os-reboot", "os-reset", "rollback"].includes(verb);

/**
 * Permission to perform one act once. Only `step.act` creates permits, after all guards have agreed. Actuating ports require one (`admit`).
 */
export interface Permit {
  readonly run: string;
  readonly step: string;
  readonly attempt: number;
  readonly machine: string;
  readonly verb: ActVerb;
  /**
   * The gate. Await it when everything else is ready, and send the write in the same event loop turn in which it resolves. The gate checks
   * the store for objections to the act and journals the intent. It rejects with `GateClosedError` (effect none) if nothing may be sent:
   * there is a freeze or a hold, the run was ended, or it is too late. An act that needs several writes awaits the gate before each one.
   */
  gate(): Promise<void>;
  /** Aborts at the act's hard timeout. */
  readonly signal: AbortSignal;
  /** Shows the progress of a long request in run lists. */
  showProgress?(text: string): void;
}

const minted = new WeakMap<Permit, (() => void) | undefined>();
const admitted = new WeakSet<Permit>();

/**
 * Creates a permit that `admit` accepts once. Only the runtime may call this, and the hardware test, which has no runtime.
 *
 * @param admitOriginal set if the permit is a copy in another process. It throws if the original permit cannot be admitted
 */
export function mintPermit(permit: Permit, admitOriginal?: () => void): Permit {
  minted.set(permit, admitOriginal);
  return permit;
}

export const isPermit = (value: object): value is Permit => minted.has(value as Permit);

/** Whether an actuating port has accepted the permit. If so, the port sends nothing before the gate allows it. */
export const isAdmitted = (permit: Permit): boolean => admitted.has(permit);

/**
 * Actuating ports call this first in every actuating method. Throws unless `permit` was created by the runtime, is for this machine and one
 * of these verbs, and was not used before.
 */
export function admit(permit: Permit, machine: string, ...verbs: ActVerb[]): void {
  const refuse = (why: string): never => {
    throw new LightsoutError("LO_PERMIT", `${machine}: ${verbs.join("/")} refused: ${why}`, {
      hint: "Make calls that change a machine inside step.act, which provides the permit",
    });
  };
  if (typeof permit !== "object" || permit === null || !minted.has(permit)) refuse("no permit");
  if (permit.machine !== machine) refuse(`the permit is for ${permit.machine}`);
  if (!verbs.includes(permit.verb)) refuse(`the permit is for ${permit.verb}`);
  if (admitted.has(permit)) refuse("the permit was already used");
  admitted.add(permit);
  minted.get(permit)?.();
  if (permit.signal.aborted) throw new GateClosedError(machine, permit.verb, "the action's deadline passed before it started");
}
