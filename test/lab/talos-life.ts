import { ConfigLoadErrorEventSchema } from "#adapters/os/talos/gen/events_pb.ts";
import { type Clock, messageOf } from "#events";
import { pullTimeoutMs } from "#functions/testing/deadlines.ts";
import type { StartHow } from "./host.ts";
import { failBoot, mountEphemeral, runtimeCrash, unknownFlag, waitForServices, writeUserFiles } from "./talos-boot.ts";
import { readLabConfig } from "./talos-config.ts";
import { installerSlot } from "./talos-installer.ts";
import type { Found, TalosOs } from "./talos-os.ts";
import { selectDisk, type TalosSlot } from "./talos-storage.ts";
import { invalid, unreadable } from "./talos-validation.ts";

/** One boot of a system, from its start until the machine goes down. */
export interface Life {
  readonly os: TalosOs;
  readonly clock: Clock;
  /** Waits. Rejects if this boot has ended. */
  pause(ms: number): Promise<void>;
  /** As `pause`, and the machine counts as busy. */
  work(ms: number): Promise<void>;
  readonly signal: AbortSignal;
  readonly readyMs: number;
  startEtcd(pause: (ms: number) => Promise<void>): Promise<void>;
  nodeReady(): boolean;
  runs(slot: TalosSlot): void;
  /** Its API answers from now on. */
  serve(): void;
  findsControlPlane(): boolean;
  /** New connections are refused, although the system runs. */
  closePort(close: boolean): void;
  runServices(run: boolean): void;
  take(config: string): void;
}

/** What wiping a disk, and installing on one, takes. */
const wipeMs = 5000;
const installMs = 20_000;
/** After a fatal error user space waits, so that people can read it, and restarts the machine. */
const crashMs = 1000;
/** Talos gives up loading its configuration, and restarts the machine. */
const loadMs = 3 * 3_600_000;
/** In real time, like everything that uses the network. */
const attemptMs = 30_000;

/** What a Talos does by itself. */
export const live = { start, configured };

async function start(life: Life, { slot, how, from, args }: Found & { readonly how: StartHow }): Promise<void> {
  const { os } = life;
  const fate = os.faults.badVersions.get(slot.version);
  os.boots.push({ how, version: slot.version });
  if (fate === "hangs" || (fate === "needs-kexec" && how === "firmware")) return;
  if (fate === "crashes") {
    await life.pause(crashMs);
    failBoot(os);
    return;
  }
  life.runs(slot);
  // Talos loads META at boot, but not after LifecycleService.Upgrade (1.13.9: v1alpha1_sequencer.go, internal/app/lifecycle/lifecycle.go).
  os.upgradeKeyLoaded = os.upgradePending;
  os.enter("booting", false);
  os.say(`Talos ${slot.version} starts from the ${from}`);
  const { storage } = os;
  if (args.includes("talos.experimental.wipe=system")) {
    await life.work(wipeMs);
    storage.wipe();
    os.say("the system disk is wiped");
    os.host.press("reset", "talos");
    return;
  }
  if (args.includes("talos.halt_if_installed=1") && (storage.slots.a || storage.slots.b)) {
    os.say("Talos is already installed to disk but booted from another media and the talos.halt_if_installed kernel parameter is set");
    return;
  }
  const url = args.findLast((arg) => arg.startsWith("talos.config="))?.slice("talos.config=".length);
  // A complete configuration on the disk wins over whatever is served.
  if (storage.config !== undefined) return await configured(life, storage.config);
  const loaded = url === undefined || url === "none" ? undefined : await load(life, url);
  if (loaded === "gave-up") {
    os.host.press("reset", "talos");
    return;
  }
  if (loaded !== undefined) return await configured(life, loaded);
  life.serve();
  os.enter("maintenance", true);
  os.say("this machine is reachable at its Talos port, in maintenance mode");
}

/** Runs with a complete configuration, and installs first where nothing is installed. */
async function configured(life: Life, text: string): Promise<void> {
  const { os } = life;
  const { storage } = os;
  life.take(text);
  life.serve();
  void reopenPort(life).catch(() => undefined);
  if (storage.slots.a || storage.slots.b) {
    storage.config = text;
    storage.provision();
    return await runServices(life);
  }
  if (os.reading()?.install?.match !== undefined) return await installUnattended(life, text);
  os.begin("install", "kexec", { takesOver: true, work: () => install(life, text) });
}

/** A controller installs, not a sequence, so the stage is never `installing` (1.14: controllers/runtime/unattended_install.go). */
async function installUnattended(life: Life, text: string): Promise<void> {
  const { os } = life;
  const { boot } = os;
  os.enter("booting", false);
  boot.install = { phase: "installing" };
  try {
    await install(life, text);
    boot.install = { phase: "waiting-for-reboot" };
    os.begin("reboot", "kexec", { takesOver: true });
  } catch (error) {
    boot.install = { phase: "failed", error: messageOf(error) };
  }
}

/** The maintenance service waits up to 10 s for its open streams. Then a worker needs a certificate from a control plane. */
async function reopenPort(life: Life): Promise<void> {
  const { faults, slots } = life.os;
  const isBlank = !slots.a && !slots.b;
  life.closePort(true);
  if (life.os.events.subscribers() > 0) await life.pause(10_000);
  const isCertified = (): boolean => life.findsControlPlane() && !(isBlank && faults.closedWhileInstalling);
  while (life.os.reading()?.role === "worker" && !isCertified()) await life.pause(1000);
  life.closePort(false);
}

async function install(life: Life, text: string): Promise<void> {
  const { os } = life;
  const wanted = readLabConfig(text)?.install;
  const disk = selectDisk(os.storage.disks, wanted);
  if (typeof disk === "string") throw new Error(`failed to install: ${disk}`);
  const slot = wanted?.image === undefined ? os.running() : installerSlot(wanted.image);
  if (!slot) throw new Error(`failed to install: failed to pull ${wanted?.image}: not found`);
  for (const end = life.clock.mono() + pullTimeoutMs; os.faults.registryDown; await life.pause(1000))
    if (life.clock.mono() >= end) throw new Error(`failed to install: failed to pull ${wanted?.image}: timeout`);
  os.say(`installing Talos ${slot.version} to disk /dev/${disk.id}`);
  os.storage.partition(disk.id);
  // Any disk with a META partition is the system disk (1.9.0 to 1.14: controllers/block/system_disk.go).
  os.storage.system = disk.id;
  await life.work(installMs);
  if (os.faults.installer !== 0) throw new Error(`failed to install: installer exited with ${os.faults.installer}`);
  os.storage.installed(disk.id, slot);
  os.storage.config = text;
}

async function runServices(life: Life): Promise<void> {
  const { os } = life;
  os.enter("booting", false);
  await mountEphemeral(life);
  await writeUserFiles(life);
  os.boot.etcdFlag = unknownFlag(os, "etcd");
  life.runServices(true);
  const since = life.clock.mono();
  await life.pause(life.readyMs);
  if (os.reading()?.role === "control-plane" && (os.boot.etcdFlag ?? runtimeCrash(os)) === undefined) await life.startEtcd(life.pause);
  await waitForServices(life, since);
  if (os.stage() !== "booting") return;
  if (!life.nodeReady()) {
    os.enter("running", true);
    while (!life.nodeReady()) await life.pause(1000);
    if (os.stage() !== "running") return;
  }
  // Talos deletes the key only if it has loaded it (1.9.0 to 1.14: controllers/runtime/drop_upgrade_fallback.go).
  if (os.upgradeKeyLoaded) os.upgradePending = false;
  os.upgradeKeyLoaded = false;
  os.enter("running", true);
}

/**
 * Asks for the configuration until it is had; every refusal and failure is a reason to ask again, a 404 too (Talos:
 * internal/app/machined/pkg/controllers/config/acquire.go). Returns `undefined` for one that is not complete.
 */
async function load(life: Life, url: string): Promise<string | undefined | "gave-up"> {
  const { clock, os } = life;
  const began = clock.mono();
  for (let waitMs = 1000; clock.mono() - began < loadMs; waitMs = Math.min(waitMs * 2, 30_000)) {
    const answer = await fetched(life, url);
    const error = answer.text === undefined ? answer.why : (unreadable(answer.text) ?? invalid(answer.text, os.running().version));
    if (error === undefined) return readLabConfig(answer.text ?? "")?.complete ? answer.text : undefined;
    os.events.emit(ConfigLoadErrorEventSchema, { error });
    os.say(`failed to load the configuration: ${error}`);
    await life.pause(waitMs);
  }
  return "gave-up";
}

async function fetched({ signal }: Life, url: string): Promise<{ text: string } | { text?: undefined; why: string }> {
  try {
    const reply = await fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(attemptMs)]) });
    const text = await reply.text();
    if (reply.status !== 200) return { why: `the server answered ${reply.status}` };
    return text === "" ? { why: "config not found" } : { text };
  } catch (error) {
    signal.throwIfAborted();
    return { why: error instanceof Error && error.cause instanceof Error ? error.cause.message : String(error) };
  }
}
