// Configurations that Talos accepts and cannot run, as recorded from Talos 1.13.9 (`sick-1.13`, `config-effects-1.13`).
import { lineOf } from "./configs.ts";
import { bootTimeoutMs, failurePauseMs, runtimeCrashEvent } from "./deadlines.ts";
import { type FakeSystem, revertUpgrade } from "./system.ts";

/** The mistakes that are in effect. Each is the value of the line with the same key in the fake configuration. */
export interface Mistakes {
  /** An unknown kubelet flag, such as `max-pod`. The kubelet exits at every start, until the line is removed. */
  readonly badKubeletFlag?: string | undefined;
  /** The machine is unreachable, until the line is removed. */
  readonly badAddress?: string | undefined;
  /**
   * An extension without its configuration, such as `nut-client`. The extension's service waits until the line is removed, and a boot waits
   * for that service.
   */
  readonly unconfiguredExtension?: string | undefined;
  /** An unknown etcd flag, such as `listen-metric-urls`. etcd exits at every start. Talos reads etcd's arguments only at boot. */
  readonly badEtcdFlag?: string | undefined;
  /** A file that Talos may not create, such as `/etc/multipath.conf`. The next boot stops before the kubelet and etcd start. */
  readonly badFile?: string | undefined;
  /**
   * A volume, such as `EPHEMERAL`, that has a plain file system but is configured as encrypted. The next boot waits until the line is
   * removed.
   */
  readonly badVolume?: string | undefined;
}

export interface FakeBootSequence {
  mistakes(): Mistakes;
  /** Whether every service has been up in this boot. Until then, Talos reports the stage `booting`. */
  isFinished(): boolean;
  /** The log of a container runtime that exits at every start of this boot. */
  runtimeError?(): string | undefined;
  /** Whether the kubelet and etcd wait for their images. */
  isDownloading?(): boolean;
  allowsKubelet(): boolean;
  allowsEtcd(): boolean;
  /** Called when Talos starts to boot with the configuration on its disk. Its services start in `inMs` milliseconds. */
  start(inMs: number): void;
}

interface Host {
  readonly system: FakeSystem;
  readonly isControlPlane: boolean;
  /** Makes a change after the machine has recorded its state. */
  change(work: () => void): void;
  /** Schedules an event of the current boot. */
  later(ms: number, happen: () => void): void;
  restart(how: "firmware"): void;
  /** Writes a line of Talos to the kernel log. */
  log(message: string): void;
  /** Called when services start later than the API. */
  servicesStarted(): void;
}

/** Creates the boot sequence of a fake machine. It reacts to every change of `system.configuration`, whoever makes the change. */
export function createFakeBootSequence(host: Host): FakeBootSequence {
  const { system } = host;
  let configuration = system.configuration;
  let mistakes: Mistakes = {};
  let isFinished = true;
  let runtimeError: string | undefined;
  let isDownloading = false;
  const isStopped = (): boolean => isDownloading || (runtimeError ?? mistakes.badFile ?? mistakes.badVolume) !== undefined;
  const allowsKubelet = (): boolean => !isStopped() && mistakes.badKubeletFlag === undefined;
  const allowsEtcd = (): boolean => !isStopped() && mistakes.badEtcdFlag === undefined;
  // `StartAllServices` in internal/app/machined/pkg/runtime/v1alpha1/v1alpha1_sequencer_tasks.go waits for extensions too.
  const canFinish = (): boolean => allowsKubelet() && allowsEtcd() && mistakes.unconfiguredExtension === undefined;

  const configure = (text: string | undefined): void => {
    configuration = text;
    mistakes = {
      ...mistakes,
      badKubeletFlag: lineOf(text, "badKubeletFlag"),
      badAddress: lineOf(text, "badAddress"),
      unconfiguredExtension: lineOf(text, "unconfiguredExtension"),
      // Talos retries a failed volume when its configuration changes (internal/app/machined/pkg/controllers/block/volume_manager.go).
      badVolume: mistakes.badVolume && lineOf(text, "badVolume"),
    };
    isFinished ||= canFinish();
  };
  const endDownload = (): void => {
    host.change(() => {
      isDownloading = false;
      isFinished ||= canFinish();
    });
    host.servicesStarted();
  };
  Object.defineProperty(system, "configuration", {
    get: () => configuration,
    set: (text: string | undefined) => host.change(() => configure(text)),
  });

  return {
    mistakes: () => mistakes,
    isFinished: () => isFinished,
    runtimeError: () => runtimeError,
    isDownloading: () => isDownloading,
    allowsKubelet,
    allowsEtcd,
    start(inMs) {
      mistakes = {
        ...mistakes,
        badEtcdFlag: host.isControlPlane ? lineOf(configuration, "badEtcdFlag") : undefined,
        badFile: lineOf(configuration, "badFile"),
        badVolume: lineOf(configuration, "badVolume"),
      };
      const { badRuntimes, serviceDownloadMs } = system.faults;
      runtimeError = badRuntimes?.[system.running?.version ?? ""];
      if (runtimeError !== undefined) host.log(`[talos] service[cri](Waiting): ${runtimeCrashEvent(runtimeError)}`);
      isDownloading = serviceDownloadMs !== undefined && configuration !== undefined;
      if (isDownloading) host.later(inMs + (serviceDownloadMs ?? 0), endDownload);
      isFinished = canFinish();
      // The wait for a volume has no timeout.
      if (isFinished || mistakes.badVolume !== undefined) return;
      host.later(inMs + (mistakes.badFile === undefined ? bootTimeoutMs : failurePauseMs), () => {
        if (isFinished) return;
        revertUpgrade(system);
        host.restart("firmware");
      });
    },
  };
}
