// Whether Talos itself is healthy, which a Ready Node does not show. Runs, diagnoses and `doctor` all decide by these rules.
import type { BootError, EtcdStatus, MachineStatus, TalosService } from "#adapters/os/port.ts";

/** What Talos reports about its boot and its services. */
export interface TalosHealth {
  readonly status: MachineStatus;
  /** Only the services that have failed, or that must run and do not. */
  readonly services: readonly TalosService[];
  /** The other services that an unfinished boot waits for. */
  readonly pending?: readonly TalosService[];
  readonly bootErrors?: readonly BootError[];
  /** Why the etcd member of a control plane is not healthy. */
  readonly etcdFault?: string;
  /** The services or the boot errors could not be read. */
  readonly isPartial?: true;
}

/** A part of Talos that cannot start with the machine's configuration. */
export interface Misconfiguration {
  /** The name of the task, volume or service. */
  readonly subject: string;
  /** The error, including the message from Talos. */
  readonly error: string;
}

/** Talos reports a crashing service as `Waiting` between two attempts to start it (Talos's system/runner/restart). */
export const hasCrashed = (service: TalosService | undefined): boolean =>
  service?.state === "Failed" || (service?.state === "Waiting" && service.message?.startsWith("Error running") === true);

export const serviceText = ({ message, name, state }: TalosService): string =>
  `service ${name} is ${state === "Running" ? "unhealthy" : state}${message ? `: ${message}` : ""}`;

export const bootErrorText = ({ message, name, source }: BootError): string => `${source} ${name} failed: ${message}`;

/** Why an etcd member that responds is not healthy; `undefined` if it is healthy. */
export function memberFault({ errors, leader, learner }: Pick<EtcdStatus, "errors" | "leader" | "learner">): string | undefined {
  if (errors.length > 0) return `etcd reports: ${errors.join(", ")}`;
  if (leader === undefined) return "etcd has no leader";
  return learner ? "the etcd member is still a learner" : undefined;
}

/** The errors with which the kubelet and etcd exit if they do not accept their settings. */
const rejectsConfiguration =
  /failed to (parse kubelet flag|(load|validate) kubelet config)|exit code 2: (flag provided but not defined|invalid (boolean )?value|Usage:)/;
/** Early in a boot, a configured extension also lists this condition, together with others. */
const lacksConfiguration = "Waiting for extension service config";

/** The failure that the machine's configuration causes, and that no restart fixes. */
export function misconfigurationOf({ bootErrors = [], pending = [], services = [] }: Partial<TalosHealth>): Misconfiguration | undefined {
  const error = bootErrors.find(({ isConfiguration }) => isConfiguration);
  if (error) return { subject: error.name, error: bootErrorText(error) };
  const rejecting = services.find(({ message = "", name }) => ["kubelet", "etcd"].includes(name) && rejectsConfiguration.test(message));
  // An extension that lacks its configuration does not explain other failures, so it counts only if nothing else has failed.
  const isOnlyFault = services.length === 0 && bootErrors.length === 0;
  const service = rejecting ?? (isOnlyFault ? pending.find(({ message }) => message === lacksConfiguration) : undefined);
  return service && { subject: service.name, error: serviceText(service) };
}

/** Whether this event of the etcd service says that Talos has tried to join for 30 minutes. Only the next boot tries again. */
export const isJoinTimeout = (event: string | undefined): boolean => event?.includes("failed to build initial etcd cluster") === true;

/** Whether Talos is in a stage in which its services should run. */
export const isStarted = ({ status }: Partial<TalosHealth>): boolean => status?.stage === "booting" || status?.stage === "running";

/** Whether Talos has not finished its boot, or its etcd member is unhealthy. The Node may be Ready in both cases. */
export const isTalosSick = (health: Partial<TalosHealth> | undefined): boolean =>
  health?.status?.stage === "booting" || health?.etcdFault !== undefined;

/** Why the machine does not count as back; `undefined` if Talos is running, with a healthy etcd member on a control plane. */
export function talosFault(health: TalosHealth): string | undefined {
  const { bootErrors = [], etcdFault, pending = [], services, status } = health;
  if (status.stage === "running") return etcdFault;
  const [symptom = etcdFault] = [...bootErrors.map(bootErrorText), ...services.map(serviceText), ...pending.map(serviceText)];
  const cause = misconfigurationOf(health)?.error ?? symptom;
  return `Talos is still ${status.stage}${cause === undefined ? "" : ` (${cause})`}`;
}

/** @param isDeclared whether Lightsout renders the machine's configuration */
export const correctionAdvice = (machine: string, isDeclared: boolean): string =>
  `Correct the machine configuration, then run ${isDeclared ? `lightsout config apply ${machine}` : "talosctl apply-config"}`;

/** Hides argument values in an error message. A program that rejects an argument prints its value, which may be a secret. */
export const hideArgumentValues = (message: string): string =>
  message
    .replace(/(invalid (?:argument|(?:boolean )?value)):? (?:.* for (?:flag )?\\*"?(-[\w-]+))?.*/is, "$1 (hidden) $2")
    .replace(/(--[\w-]+=).*/s, "$1(hidden)")
    .trimEnd();
