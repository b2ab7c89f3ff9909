import { posix } from "node:path";
import { isAtLeast } from "#events";
import { bootTimeoutMs, runtimeCrashEvent } from "#functions/testing/deadlines.ts";
import type { Life } from "./talos-life.ts";
import { extensionsWithConfig, knownFlags } from "./talos-names.ts";
import type { TalosOs } from "./talos-os.ts";

/** What Talos keeps in memory, and loses when the machine goes down. */
export interface BootState {
  /** When its resources were created. */
  readonly startedAt: number;
  /** Why EPHEMERAL has failed. */
  volumeError?: string | undefined;
  /** The unknown flag with which etcd was started. etcd keeps its arguments until the next boot. */
  etcdFlag?: string | undefined;
  /** Why and when Talos gave up starting etcd. */
  etcdFailure?: { readonly message: string; readonly at: number } | undefined;
  /** An etcd that crashes is between two starts. Tests set this. */
  etcdAwaitsRestart?: boolean;
  /** Of an UnattendedInstallConfig. */
  install?: { readonly phase: string; readonly error?: string };
  /** The kubelet hangs until it is restarted. Tests set this. */
  kubeletHangs?: boolean;
  /** The lifecycle service holds its lock. */
  isInstalling?: boolean;
  /** Services that were stopped through the API. */
  readonly stopped: Set<string>;
  /** The log of machined. */
  readonly log: string[];
}

export const createBootState = (startedAt: number): BootState => ({
  startedAt,
  stopped: new Set(),
  log: ["[talos] machined logger initialized"],
});

/** The first extra argument of the running configuration that a program does not know. */
export const unknownFlag = (os: TalosOs, program: keyof typeof knownFlags): string | undefined =>
  os.reading()?.flags[program].find((flag) => !knownFlags[program].includes(flag));

/** The last event of cri in a version in which it exits at every start (recording failed-upgrade-1.13). */
export const runtimeCrash = (os: TalosOs): string | undefined =>
  os.faults.badVersions.get(os.running().version) === "no-runtime"
    ? runtimeCrashEvent("containerd: failed to load TOML: /etc/cri/containerd.toml")
    : undefined;

/** Talos restarts the kubelet whenever its configuration changes, also on trial (recording sick-1.13). */
export const kubeletRuns = (os: TalosOs): boolean =>
  os.servicesRun() && !os.boot.kubeletHangs && (runtimeCrash(os) ?? unknownFlag(os, "kubelet")) === undefined;

/** Whether an extension's service waits for its ExtensionServiceConfig. */
export const lacksConfig = (os: TalosOs, extension: string): boolean =>
  extensionsWithConfig.includes(extension) && !os.reading()?.configuredExtensions.includes(extension);

/** Why the kubelet or etcd keeps the machine from being ready. Extensions do not count (controllers/runtime/machine_status.go). */
function failingService(os: TalosOs): string | undefined {
  if (os.boot.kubeletHangs) return "kubelet not healthy";
  if (!kubeletRuns(os)) return "kubelet not running";
  if (os.boot.etcdFailure) return "etcd not running";
  return os.boot.etcdFlag === undefined ? undefined : "etcd not healthy";
}

/** A condition that keeps the machine from being ready. */
export interface Unmet {
  readonly name: string;
  readonly reason: string;
}

/** Talos checks its conditions only while it boots or runs. */
export function unmetConditions(os: TalosOs, haveServicesStarted: boolean, isNodeReady: boolean): Unmet[] {
  if (os.stage() !== "booting" && os.stage() !== "running") return [];
  const failing = failingService(os);
  if (!failing && !haveServicesStarted && os.stage() === "booting") return [{ name: "services", reason: "kubelet not healthy" }];
  const node = os.reading()?.hostname ?? os.host.name;
  const state = failing && os.stage() === "running" ? "is not ready" : "status is not available yet";
  return [
    ...(failing ? [{ name: "services", reason: failing }] : []),
    ...(isNodeReady ? [] : [{ name: "nodeReady", reason: `node "${node}" ${state}` }]),
  ];
}

/** After a fatal error, Talos reverts an upgrade that is not confirmed, and reboots (1.13.9: main.go and revert.go in internal/app/machined). */
export function failBoot(os: TalosOs): void {
  if (os.upgradePending) os.storage.next = os.storage.next === "a" ? "b" : "a";
  os.upgradePending = false;
  os.host.press("reset", "talos");
}

/** Waits while the boot is blocked. After the timeout Talos reboots, and this rejects. */
async function waitWhile({ clock, os, pause }: Life, isBlocked: () => boolean, timeoutMs: number): Promise<void> {
  const deadline = clock.mono() + timeoutMs;
  while (isBlocked()) {
    if (clock.mono() >= deadline) {
      failBoot(os);
      throw new Error("the boot sequence failed");
    }
    await pause(1000);
  }
}

/** Talos never reformats a volume. It retries when the configuration changes (1.9.0 to 1.14: controllers/block/volume_manager.go). */
export function mountEphemeral(life: Life): Promise<void> {
  const { os } = life;
  const hasFailed = (): boolean => {
    const wanted = os.reading()?.ephemeral ?? "xfs";
    os.storage.ephemeral ??= wanted;
    const error = `${wanted === "luks" ? "block dev" : "filesystem"} type mismatch: ${os.storage.ephemeral} != ${wanted}`;
    os.boot.volumeError = os.storage.ephemeral === wanted ? undefined : error;
    return os.boot.volumeError !== undefined;
  };
  return waitWhile(life, hasFailed, Number.POSITIVE_INFINITY);
}

const mayCreate = (path: string): boolean =>
  /^\/*var\//.test(path) || posix.dirname(path) === "/etc/kubernetes/manifests" || path === "/etc/cri/conf.d/20-customization.part";

/** Only a reboot ends the pause after a failure (1.9.0 to 1.14: WriteUserFiles and pauseOnFailure in v1alpha1_sequencer_tasks.go). */
export async function writeUserFiles(life: Life): Promise<void> {
  const { os } = life;
  const path = os.reading()?.createdFiles.find((one) => !mayCreate(one));
  if (path === undefined) return;
  const advice = "You can use talosctl apply-config or talosctl edit mc to fix the issues, error:";
  os.host.kernelLog.write(`[talos] task writeUserFiles (1/1): writeUserFiles failed, rebooting in 35 minutes. ${advice}`, "user");
  os.host.kernelLog.write(`create operation not allowed outside of /var: "${path}"`, "user");
  // Talos 1.9.0 to 1.13.0 announce 35 minutes too, and wait 5.
  await waitWhile(life, () => true, (isAtLeast(os.running().version, 1, 13) ? 35 : 5) * 60_000);
}

/** The stage stays `booting` until every service is up, including extensions (StartAllServices in v1alpha1_sequencer_tasks.go). */
export function waitForServices(life: Life, since: number): Promise<void> {
  const { clock, os } = life;
  const crash = runtimeCrash(os);
  if (crash !== undefined) os.host.kernelLog.write(`[talos] service[cri](Waiting): ${crash}`, "user");
  const isBlocked = (): boolean => failingService(os) !== undefined || os.extensions().some(({ name }) => lacksConfig(os, name));
  if (isBlocked() && os.stage() === "booting") os.enter("booting", true);
  return waitWhile(life, isBlocked, since + bootTimeoutMs - clock.mono());
}
