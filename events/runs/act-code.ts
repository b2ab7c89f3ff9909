/** Distinguishes outcomes of an action that have the same result. Later releases may add codes. */
export type ActCode =
  /** Nothing was sent, because the reason for the action is gone. */
  | "not-needed"
  /** Nothing was sent, because the machine has restarted since the request. */
  | "restarted"
  /** Nothing was sent, because the Node is no longer cordoned. */
  | "not-cordoned"
  /** Nothing was sent, because pods started on the machine after the drain. */
  | "new-pods"
  /** Nothing was sent, because a guard objects and the run has other work to do before it waits. */
  | "postponed"
  /** Nothing was sent, because a taint would evict pods without approval. */
  | "evicts-more"
  /** Nothing was sent, because the evidence for an early power-off no longer holds. */
  | "evidence-gone"
  /** Nothing was sent, because the BMC is responding again. */
  | "bmc-responds"
  /** Nothing was sent, because the etcd snapshot is too old. */
  | "snapshot-old"
  /** Nothing was sent, because the machine was restarted or upgraded in the meantime. */
  | "system-changed"
  /** Nothing was sent, because etcd was already running. */
  | "etcd-running"
  /** Talos accepted the request, but etcd failed to start. */
  | "etcd-failed"
  /** The new system is installed, and starts at the next boot. */
  | "installed"
  /** Another request to Talos cancelled the reboot, and decides how the machine starts. */
  | "taken-over";
