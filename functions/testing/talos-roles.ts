import { isAtLeast } from "#events";

// The role rules of Talos 1.9.6 to 1.14, from internal/app/machined/pkg/system/services/machined.go. Reading files or the configuration
// needs os:admin.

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
  /** The name of a read, or the verb of an action. */
  readonly operation: string;
  readonly isAct: boolean;
  /** The machine's Talos version. */
  readonly version: string;
}

/** Whether Talos allows a client with this role to make the call. */
export function roleAllows(role: string, { isAct, operation, version }: Call): boolean {
  if (role === "os:admin") return true;
  if (role === "os:etcd:backup") return forEtcdBackups.includes(operation);
  if (forOperators.includes(operation)) return role === "os:operator";
  if (isAct || adminReads.includes(operation)) return false;
  if (operation === "boot id" && !isAtLeast(version, 1, 14)) return false;
  return role === "os:operator" || role === "os:reader";
}
