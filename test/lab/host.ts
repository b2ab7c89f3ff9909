import { createHash, randomUUID } from "node:crypto";
import type { Clock } from "#events";
import { createFakeGpus, type FakeGpus } from "#functions/testing/gpus.ts";
import { type Faults, type HostAction, type HostIdentity, noFaults } from "./host-faults.ts";
import { createKernelLog, type KernelLog } from "./kernel-log.ts";

export type { Faults, HostAction, HostIdentity };

export type HostPower = "on" | "off" | "powering-on" | "powering-off";

export interface HostLogEntry {
  readonly at: number;
  readonly what: "power-on" | "power-off" | "reset" | "ac-lost" | "ac-restored" | "button" | "os-up" | "os-down";
  readonly via: string;
}

/** How a start came about: through POST, or from one kernel into the next. */
export type StartHow = "firmware" | "kexec";

/** What the BMC has set for the next start. */
export interface BootOverride {
  readonly target: string;
  readonly once: boolean;
  readonly mode: string;
  /** Where UEFI HTTP boot goes. */
  readonly uri?: string;
}

/**
 * Finds what the machine starts, at the end of POST or at once by kexec, and begins it. False: there is nothing to start. Aborted when the
 * power goes or the machine is reset meanwhile.
 */
export type Loader = (how: StartHow, override: BootOverride, signal: AbortSignal) => Promise<boolean>;

/** One simulated machine: power, firmware, operating system and GPUs. BMC and cluster simulators drive and read it. */
export interface Host {
  readonly name: string;
  readonly identity: HostIdentity;
  /** The MACs of its network cards. It boots from the first. */
  readonly macs: readonly string[];
  /** The version of its BIOS. */
  bios: string;
  /** What its BMC knows about its first drives. */
  drives?: readonly { readonly serial: string; readonly size: number; readonly model?: string }[];
  readonly gpus: number;
  /** Its GPUs one by one, and the ways to make them fail. */
  readonly nvidia: FakeGpus;
  readonly kernelLog: KernelLog;
  readonly faults: Faults;
  /** The real state. A BMC's answer depends on its simulator and the faults. */
  power(): HostPower;
  /** What the BMC would say of it. */
  reportedPower(): HostPower;
  /** Whether the operating system serves now. */
  osUp(): boolean;
  bootId(): string;
  uptimeMs(): number;
  gpusUp(): number;
  posting(): boolean;
  /** A request from a BMC or the power button. `already`: the machine is in that state; `done`: accepted. */
  press(action: HostAction, via: string): "done" | "already";
  /** From one kernel into the next: no POST, and whatever is set for the next start stays set. */
  kexec(): void;
  boot: BootOverride;
  /** What the firmware tries first when nothing else is set. @default "disk" */
  bootOrder: "disk" | "network";
  /** What is in the virtual drive of its BMC, as the URL it came from. */
  medium: string | undefined;
  /** Without a loader, an operating system always starts. */
  loader: Loader | undefined;
  /** Passes time that the machine needs for its own work; it counts as busy. */
  work(ms: number, signal?: AbortSignal): Promise<void>;
  /** When power or reset last changed the host, clock milliseconds; for LastResetTime. */
  lastReset(): number;
  watts(): number;
  /** What it draws in each state, and how it learns that it has work. All may be changed. */
  readonly draw: { standby: number; booting: number; idle: number; busy: number; isBusy: () => boolean };
  readonly log: readonly HostLogEntry[];
  /** How often the power really went off, on, or was reset. Tests use this to check that nothing happens twice. */
  readonly count: { off: number; on: number; reset: number };
  /** Milliseconds the machine itself was busy (going off, booting), for the demo's figures. */
  busyMs(): number;
  onChange(listener: () => void): () => void;
  /** Takes its mains away or gives them back. Their return revives a dead BMC. */
  mains(on: boolean): void;
  /** Its firmware starts it when mains return. @default false */
  startsWithMains: boolean;
}

/** The longest time that a kexec takes. */
const KEXEC_MS = 10_000;

/** The same name has the same address; locally administered. */
const macOf = (name: string) => `02${createHash("sha256").update(name).digest("hex").slice(0, 10).replace(/../g, ":$&")}`;

/** @param bootMs power on to operating system up; @param offMs forced off to really off; @param shutdownMs graceful off */
export function createHost(options: {
  name: string;
  clock: Clock;
  identity?: Partial<HostIdentity>;
  /** @default one of its own */
  macs?: readonly string[];
  gpus?: number;
  bootMs?: number;
  offMs?: number;
  shutdownMs?: number;
  power?: "on" | "off";
  faults?: Partial<Faults>;
}): Host {
  const { name, clock, gpus = 0, bootMs = 90_000, offMs = 4000, shutdownMs = 20_000 } = options;
  const draw = { standby: 8, booting: 120, idle: 180 + 120 * gpus, busy: 320 + 350 * gpus, isBusy: () => false };
  const identity: HostIdentity = {
    uuid: randomUUID(),
    serial: `SN-${name}`,
    manufacturer: "ACME",
    model: "Box1",
    ...options.identity,
  };
  const faults: Faults = {
    ...noFaults(),
    ...options.faults,
  };
  let power: HostPower = options.power ?? "on";
  let up = power === "on";
  let bootId: string = randomUUID();
  let upSince = clock.mono() - 86_400_000;
  let posting = false;
  let lastReset = clock.now();
  let busy = 0;
  let boots = 0;
  let going = new AbortController();
  const log: HostLogEntry[] = [];
  const count = { off: 0, on: 0, reset: 0 };
  const kernelLog = createKernelLog(clock);
  const nvidia = createFakeGpus(name, gpus, kernelLog.write);
  const listeners = new Set<() => void>();
  const changed = () => {
    for (const listener of listeners) listener();
  };
  const note = (what: HostLogEntry["what"], via: string) => log.push({ at: clock.now(), what, via });

  /** Ends whatever start was under way. */
  const interrupt = () => {
    boots += 1;
    going.abort(new Error(`${name} was stopped or started anew`));
    going = new AbortController();
    return boots;
  };
  const later = (ms: number, what: () => void) => {
    const mine = interrupt();
    busy += ms;
    void clock.sleep(ms).then(() => {
      if (mine === boots) {
        what();
        changed();
      }
    });
  };
  const stopOs = () => {
    if (up) note("os-down", "host");
    up = false;
  };
  const start = (via: string) => {
    power = "on";
    count.on += 1;
    lastReset = clock.now();
    note("power-on", via);
    nvidia.lost("cold-cycle");
    boot("firmware");
  };
  const begin = () => {
    up = true;
    bootId = randomUUID();
    upSince = clock.mono();
    note("os-up", "host");
  };
  const boot = (how: StartHow) => {
    posting = how === "firmware";
    later(how === "firmware" ? bootMs + faults.longPostMs : Math.min(bootMs, KEXEC_MS), () => {
      posting = false;
      faults.hang = false;
      kernelLog.clear();
      nvidia.started(how === "kexec" ? how : "reboot");
      const override = host.boot;
      if (how === "firmware" && override.once) host.boot = { ...override, target: "none", once: false };
      const { loader } = host;
      if (!loader) return begin();
      const mine = boots;
      const from = clock.mono();
      const ended = (started: boolean) => {
        if (mine !== boots) return;
        busy += clock.mono() - from;
        if (started) begin();
        changed();
      };
      void loader(how, override, going.signal).then(ended, () => ended(false));
    });
  };
  const cut = (ms: number, via: string, then?: () => void) => {
    power = "powering-off";
    later(ms, () => {
      stopOs();
      posting = false;
      power = "off";
      count.off += 1;
      note("power-off", via);
      then?.();
    });
  };

  const host: Host = {
    name,
    identity,
    bios: "2.4.1 (03/11/2025)",
    macs: options.macs ?? [macOf(name)],
    gpus,
    nvidia,
    kernelLog,
    faults,
    power: () => power,
    reportedPower: () => (faults.liesOff ? "off" : power),
    osUp: () => up && !faults.hang && power !== "off",
    bootId: () => bootId,
    uptimeMs: () => clock.mono() - upSince,
    gpusUp: () => Math.max(0, gpus - faults.missingGpus - nvidia.failed()),
    posting: () => posting,
    boot: { target: "none", once: false, mode: "UEFI" },
    bootOrder: "disk",
    startsWithMains: false,
    medium: undefined,
    loader: undefined,
    kexec() {
      if (power !== "on" || !up) return;
      stopOs();
      boot("kexec");
      changed();
    },
    work(ms, signal) {
      busy += ms;
      return clock.sleep(ms, signal);
    },
    press(action, via) {
      const off = power === "off";
      if (faults.noMains || faults.ignores.has(action)) return "done";
      if (action === "on") {
        if (!off) return "already";
        start(via);
      } else if (off) return "already";
      else if (action === "force-off") cut(offMs + faults.slowOffMs, via);
      else if (action === "graceful-off") {
        if (!faults.hang && up) cut(shutdownMs, via);
      } else if (action === "cycle") cut(offMs + faults.slowOffMs, via, () => start(via));
      else if (action === "reset") {
        stopOs();
        count.reset += 1;
        lastReset = clock.now();
        note("reset", via);
        boot("firmware");
      }
      changed();
      return "done";
    },
    lastReset: () => lastReset,
    draw,
    watts: () => (power === "off" ? draw.standby : up ? draw[draw.isBusy() ? "busy" : "idle"] : draw.booting),
    log,
    count,
    busyMs: () => busy,
    onChange(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    mains(on) {
      faults.noMains = !on;
      interrupt();
      if (!on) {
        stopOs();
        power = "off";
        posting = false;
        note("ac-lost", "mains");
        nvidia.lost("mains");
      } else {
        faults.bmcDead = false;
        note("ac-restored", "mains");
        if (host.startsWithMains && power === "off") start("mains");
      }
      changed();
    },
  };
  return host;
}
