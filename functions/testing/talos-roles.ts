import { isAtLeast } from "#events";

// As in Talos 1.9.6 to 1.14: the rules in internal/app/machined/pkg/system/services/machined.go. Files and the configuration need os:admin.

const forOperators = ["os-reboot", "os-shutdown", "service-restart", "image pull", "etcd snapshot"];
const forEtcdBackups = ["etcd members", "etcd status", "etcd alarms", "etcd snapshot"];
const adminReads = [
  "apply-config --dry-run",
  "configuration",
  "etcd forfeit-leadership",
  "etcd recover",
  "kubeconfig",
  "platform",
  "stored configuration",
  "uptime",
];

/** A call of the fake Talos port. */
interface Call {
  /** The name of a read, or the verb of an act. */
  readonly operation: string;
  readonly isAct: boolean;
  /** Of the machine's Talos. */
  readonly version: string;
}

/** Whether Talos allows a call to a role. */
export function roleAllows(role: string, { isAct, operation, version }: Call): boolean {
  if (role === "os:admin") return true;
  if (role === "os:etcd:backup") return forEtcdBackups.includes(operation);
  if (forOperators.includes(operation)) return role === "os:operator";
  if (isAct || adminReads.includes(operation)) return false;
  if (operation === "boot id" && !isAtLeast(version, 1, 14)) return false;
  return role === "os:operator" || role === "os:reader";
}
