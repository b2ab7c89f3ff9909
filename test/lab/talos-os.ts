import { type MachineStatusEvent_MachineStage, MachineStatusEventSchema } from "#adapters/os/talos/gen/events_pb.ts";
import type { Clock } from "#events";
import type { BootOverride, Host, StartHow } from "./host.ts";
import { type BootState, createBootState, type Unmet, unmetConditions } from "./talos-boot.ts";
import { type LabConfig, readLabConfig } from "./talos-config.ts";
import type { LabDevices } from "./talos-devices.ts";
import { createLabEvents, type LabEvents } from "./talos-events.ts";
import { createTalosFaults, type TalosFaults } from "./talos-faults.ts";
import { type Life, live } from "./talos-life.ts";
import type { LabExtension } from "./talos-resources.ts";
import { runSequence, type Sequence } from "./talos-sequence.ts";
import type { TalosSlot, TalosStorage } from "./talos-storage.ts";

export type { TalosFaults } from "./talos-faults.ts";
export type { TalosSlot } from "./talos-storage.ts";

/** What firmware found to start. */
export interface Found {
  readonly slot: TalosSlot;
  readonly from: "disk" | "network" | "medium";
  /** Of the kernel. */
  readonly args: readonly string[];
}

/** Talos on one simulated machine: two slots, what starts when the machine does, and the sequences that bring it down. */
export interface TalosOs {
  readonly host: Host;
  readonly clock: Clock;
  readonly faults: TalosFaults;
  readonly devices: LabDevices;
  readonly events: LabEvents;
  readonly storage: TalosStorage;
  /** The systems on the disk; none before the first install. */
  slots: TalosStorage["slots"];
  /** What runs. Before it serves, what ran last. */
  running(): TalosSlot;
  /** The whole machine configuration that it runs with; `undefined` before it has one. What is set is also written to an installed disk. */
  config: string | undefined;
  /** What was written to the disk in this boot. Talos shows it from 1.10 on. */
  stored?: string | undefined;
  /** Runs a configuration without writing it to the disk, and reverts to the one that runs now after `ms`. */
  tryConfig(text: string, ms: number): void;
  /** Stops the timer of a trial. What is on trial then stays until the next boot. */
  endTrial(): void;
  /** What the lab reads of it, or where the machine is down, of the one on its disk. */
  reading(): LabConfig | undefined;
  /** META key 6 on the disk: the boot after an upgrade is not confirmed yet. */
  upgradePending: boolean;
  /** The key as Talos last loaded it. Only this copy is a resource. */
  upgradeKeyLoaded: boolean;
  boot: BootState;
  /** Those of the running system. */
  extensions(): readonly LabExtension[];
  stage(): string;
  ready(): boolean;
  unmet(): readonly Unmet[];
  /** Whether its API answers now: the machine is up, and what started on it works. */
  serving(): boolean;
  /** It starts, and nothing listens yet. */
  starting(): boolean;
  /** Its services run, or try to: the kubelet, and etcd on a control plane. */
  servicesRun(): boolean;
  /** Every start of a system, oldest first. */
  readonly boots: { readonly how: StartHow; readonly version: string }[];
  /** What it has written to its console since it was started last. */
  readonly console: readonly string[];
  say(line: string): void;
  /** The sequence that holds the lock. */
  sequence: Sequence | undefined;
  /** Starts a sequence as Talos does: the acknowledgement comes before anything is known. Returns the actor's id. */
  begin(name: Sequence["name"], ending: Sequence["ending"], options?: Pick<Sequence, "takesOver" | "work">): string;
  /** Puts an installed system into the slot that does not run, makes it the default. */
  install(slot: TalosSlot): void;
  /** Takes a complete configuration: installs where nothing is installed, and otherwise runs with it. */
  configure(text: string): void;
  /** Changes the stage and publishes an event. */
  enter(stage: string, ready: boolean): void;
  /** Called whenever the operating system went down. */
  onDown(listener: () => void): void;
  /** Ends the work of this boot and of later ones. A boot would wait for its cluster for ever, also while later tests run. */
  stop(): void;
}

export interface TalosOsOptions {
  readonly host: Host;
  readonly clock: Clock;
  readonly storage: TalosStorage;
  /** What runs at the start on a machine that is on. */
  readonly slot: TalosSlot;
  /** Finds what to start. @default the system on the disk, whatever was set */
  readonly firmware?: (override: BootOverride, signal: AbortSignal) => Promise<Found | undefined>;
  /** For a control plane: resolves when its etcd is healthy. @default at once */
  readonly startEtcd?: (pause: (ms: number) => Promise<void>) => Promise<void>;
  /** Its Node is Ready. @default always */
  readonly nodeReady?: (node: string) => boolean;
  /** A control plane answers this worker. @default always */
  readonly findsControlPlane?: (() => boolean) | undefined;
  readonly extensionsOf?: (schematic: string | undefined) => readonly LabExtension[];
  /** From the start of the system to running. @default 10 s */
  readonly readyMs?: number;
}

const stageNumbers = ["unknown", "booting", "installing", "maintenance", "running", "rebooting", "shutting down", "resetting", "upgrading"];

export function createTalosOs(options: TalosOsOptions): TalosOs {
  const { host, clock, storage, nodeReady = () => true } = options;
  const events = createLabEvents();
  const downs = new Set<() => void>();
  const console: string[] = [];
  let stage = "unknown";
  let ready = false;
  let running = options.slot;
  let config: string | undefined;
  let trial: AbortController | undefined;
  let open = false;
  let services = false;
  let begun = false;
  let bootId = "";
  let up = false;
  let start: (Found & { readonly how: StartHow }) | undefined;
  let life = new AbortController();
  let closed = false;
  let stopped = false;
  let actors = 0;
  let read: { readonly text: string; readonly config: LabConfig | undefined } | undefined;

  const nodeName = () => os.reading()?.hostname ?? host.name;
  const isReady = () => nodeReady(nodeName());
  const fromDisk = (): Found | undefined => {
    const slot = storage.slots[storage.next];
    return slot && { slot, from: "disk", args: [] };
  };
  /** Passes time of this boot; rejects when it has ended, or hangs. */
  const passing = (pass: (ms: number, signal: AbortSignal) => Promise<void>, signal: AbortSignal) => async (ms: number) => {
    await pass(ms, signal);
    if (!host.osUp()) throw new Error("it hangs");
  };

  const os: TalosOs = {
    host,
    clock,
    events,
    storage,
    faults: createTalosFaults(),
    devices: { links: {}, disks: {}, sysfs: {} },
    get slots() {
      return storage.slots;
    },
    set slots(slots) {
      storage.slots = slots;
    },
    running: () => running,
    get config() {
      return config;
    },
    set config(text) {
      config = text;
      if (storage.slots.a || storage.slots.b || text === undefined) storage.config = text;
    },
    tryConfig(text, ms) {
      const before = config;
      os.endTrial();
      trial = new AbortController();
      config = text;
      const revert = () => {
        config = before;
      };
      clock.sleep(ms, AbortSignal.any([trial.signal, life.signal])).then(revert, () => undefined);
    },
    endTrial: () => trial?.abort(),
    reading() {
      const text = up ? config : storage.config;
      if (text === undefined) return undefined;
      if (read?.text !== text) read = { text, config: readLabConfig(text) };
      return read.config;
    },
    get upgradePending() {
      return storage.upgradePending;
    },
    set upgradePending(pending) {
      storage.upgradePending = pending;
    },
    upgradeKeyLoaded: false,
    boot: createBootState(clock.now()),
    extensions: () => options.extensionsOf?.(running.schematic) ?? [],
    stage: () => stage,
    ready: () => ready && os.unmet().length === 0,
    unmet: () => unmetConditions(os, ready, isReady()),
    serving: () => host.osUp() && open,
    starting: () => host.osUp() && (closed || (begun && !open)),
    servicesRun: () => os.serving() && services,
    boots: [],
    console,
    say: (line) => console.push(line),
    sequence: undefined,
    begin(name, ending, how) {
      actors += 1;
      const actor = `${host.name}-actor-${actors}`;
      void runSequence(alive(), { name, actor, ending, ...how }).catch(() => undefined);
      return actor;
    },
    install(slot) {
      const { slots } = storage;
      const other = slots.a && storage.next === "a" && slots.a === running ? "b" : slots.b === running ? "a" : slots.a ? "b" : "a";
      slots[other] = slot;
      storage.next = other;
    },
    configure(text) {
      void live.configured(alive(), text).catch(() => undefined);
    },
    enter(now, isReady) {
      stage = now;
      ready = isReady;
      events.emit(MachineStatusEventSchema, {
        stage: Math.max(0, stageNumbers.indexOf(now)) as MachineStatusEvent_MachineStage,
        status: { ready: os.ready(), unmetConditions: [...os.unmet()] },
      });
    },
    onDown(listener) {
      downs.add(listener);
    },
    stop() {
      stopped = true;
      life.abort(new Error(`${host.name} was taken out of the lab`));
    },
  };

  /** The operations of one boot, which work until it ends. */
  const alive = (): Life => ({
    os,
    clock,
    pause: passing(clock.sleep, life.signal),
    work: passing(host.work, life.signal),
    signal: life.signal,
    readyMs: options.readyMs ?? 10_000,
    startEtcd: options.startEtcd ?? (async () => undefined),
    nodeReady: isReady,
    runs(slot) {
      running = slot;
      begun = true;
    },
    serve() {
      open = true;
    },
    findsControlPlane: options.findsControlPlane ?? (() => true),
    closePort(close) {
      closed = close;
    },
    runServices(run) {
      services = run;
    },
    /** The system was started in memory, whatever is on the disk. */
    take(text) {
      config = text;
    },
  });

  const end = () => {
    life.abort(new Error(`${host.name} went down`));
    if (!stopped) life = new AbortController();
    [config, open, services, begun, closed, os.sequence] = [undefined, false, false, false, false, undefined];
    os.stored = undefined;
    os.boot = createBootState(clock.now());
    events.clear();
  };
  const look = () => {
    const now = host.osUp();
    if (up && !now) {
      end();
      for (const down of downs) down();
    }
    if (now && host.bootId() !== bootId) {
      bootId = host.bootId();
      end();
      up = now;
      if (start) void live.start(alive(), start).catch(() => undefined);
    }
    up = now;
  };
  host.loader = async (how, override, signal) => {
    console.length = 0;
    const found = how === "kexec" ? fromDisk() : await (options.firmware ?? (async () => fromDisk()))(override, signal);
    start = found && { ...found, how };
    return found !== undefined;
  };
  if (host.osUp()) {
    [bootId, up, open, config] = [host.bootId(), true, true, storage.config];
    os.boots.push({ how: "firmware", version: running.version });
    services = config !== undefined;
    if (services) os.enter("booting", false);
    os.enter(services ? "running" : "maintenance", true);
  }
  host.onChange(look);
  return os;
}
