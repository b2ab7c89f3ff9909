/** What is wrong with a simulated Talos. Read at every use, so a test may change them at any time. */
export interface TalosFaults {
  /** Another sequence holds the lock: every sequence is acknowledged, and refused in the events alone. */
  locked: boolean;
  /** So many configurations are rejected, because the machine looks at another one. */
  busyApplies: number;
  /** Every sequence is acknowledged, begins, and fails with these words. The reboot that should follow never comes. */
  sequenceFails: string | undefined;
  /** A drain, or the stop of the pods before a reboot, never ends: acknowledged, begun, and the machine stays up. */
  drainHangs: boolean;
  /**
   * What is wrong with a version: `crashes` (user space fails: falls back to the other slot), `hangs` (the kernel: falls back to
   * nothing), `needs-kexec` (starts by kexec, never from firmware), `no-runtime` (cri never starts: falls back when the boot times out).
   */
  readonly badVersions: Map<string, "crashes" | "hangs" | "needs-kexec" | "no-runtime">;
  /** The installer of a first installation cannot be downloaded while this is set. */
  registryDown: boolean;
  /** The HTTP status with which the registry answers the pulls of an installed machine. */
  registryStatus: 200 | 403 | 404;
  /** How long the download of an image takes. */
  pullMs: number;
  /** A worker gets no certificate until it is installed, as behind a load balancer that does not forward port 50001. */
  closedWhileInstalling: boolean;
  /** The static pods that exit at every start, such as `kube-apiserver`, each with the line that it logs. */
  readonly crashingPods: Map<string, string>;
  /** Whether KubePrism reaches an API server. Default: it is disabled. */
  kubePrism?: boolean;
  /** How the installer ends: an exit code, or without one. */
  installer: number | "no-exit-code" | "refuses-late";
  /** From 1.13 on, the installer of an upgrade keeps running while this is set. */
  installerWaits: boolean;
  /** etcd cannot be bootstrapped yet. */
  notReadyToBootstrap: boolean;
  /** Methods, as `Reboot`, that are carried out and whose answer is lost with the connection. */
  readonly loseAnswer: Set<string>;
  /** Methods that are never answered, and do nothing. */
  readonly silent: Set<string>;
  /** Methods that are carried out and answered with an empty message. */
  readonly empty: Set<string>;
  /** The identity it reports instead of its own. */
  reports: { uuid?: string; serial?: string } | undefined;
}

export const createTalosFaults = (): TalosFaults => ({
  locked: false,
  busyApplies: 0,
  sequenceFails: undefined,
  drainHangs: false,
  badVersions: new Map(),
  registryDown: false,
  registryStatus: 200,
  pullMs: 0,
  closedWhileInstalling: false,
  crashingPods: new Map(),
  installer: 0,
  installerWaits: false,
  notReadyToBootstrap: false,
  loseAnswer: new Set(),
  silent: new Set(),
  empty: new Set(),
  reports: undefined,
});
