// How long Talos 1.13.9 tries before it gives up. Paths are in Talos's repository.

/** `BootTimeout` in pkg/machinery/constants/constants.go: the wait for all services. Then Talos reverts an upgrade, and reboots. */
export const bootTimeoutMs: number = 70 * 60_000;
/** `FailurePauseTimeout` in the same file: the pause after a boot task has failed. Then Talos also reverts an upgrade, and reboots. */
export const failurePauseMs: number = 35 * 60_000;
/** `EtcdJoinTimeout` in the same file. Afterwards etcd stays `Failed` until a bootstrap or the next boot. */
export const etcdJoinTimeoutMs: number = 30 * 60_000;
/** `PullTimeout` in internal/pkg/containers/image/image.go. An installation then fails, and the machine reboots. */
export const pullTimeoutMs: number = 20 * 60_000;

/** The last event of the etcd service after `etcdJoinTimeoutMs`, from the recording `etcd-join-timeout-1.13`. */
export const joinTimeoutEvent =
  "Failed to run pre stage: failed to build initial etcd cluster: failed to build cluster arguments: 1 error(s) occurred:\n\ttimeout";

/** The event of a container runtime that exits at every start, from the recording `failed-upgrade-1.13`. */
export const runtimeCrashEvent = (log: string): string =>
  `Error running Process(["/bin/containerd" "--address" "/run/containerd/containerd.sock" "--config" "/etc/cri/containerd.toml"]), going to restart forever: exit status 1 (last log "${log}")`;
