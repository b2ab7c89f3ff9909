import type { ActVerb } from "#events";
import { type FakeConfigs, lineOf } from "./configs.ts";
import { bootTimeoutMs, etcdJoinTimeoutMs, joinTimeoutEvent, pullTimeoutMs } from "./deadlines.ts";
import type { FakeEtcd } from "./etcd.ts";
import type { FakeMachine } from "./machine.ts";
import type { FakeNetboot } from "./netboot.ts";
import { type FakeDisk, type FakeSlot, revertUpgrade, slotOf } from "./system.ts";
import type { Timeline } from "./timeline.ts";

/** The parts of the fake world that a machine uses. */
export interface Surroundings {
  readonly timeline: Timeline;
  readonly netboot: FakeNetboot;
  readonly configs: FakeConfigs;
  readonly etcd: FakeEtcd;
  /** Whether pods have a network, so that Nodes can be Ready. */
  readonly networked: () => boolean;
  /** Called when a request of Lightsout has reached a machine's BMC or Talos, just before it takes effect. */
  readonly reached: (sent: Sent) => void;
  /** Called when a disk is wiped or installed on. */
  readonly written: (written: Written) => void;
}

/** A write to a whole disk, or the wipe of its STATE partition. */
export interface Written {
  readonly machine: string;
  readonly serial: string;
  readonly what: "wiped" | "installed on";
  /** The version of Talos that is installed. */
  readonly version?: string;
}

/** A request of Lightsout that has reached a machine. */
export interface Sent {
  readonly machine: string;
  readonly verb: ActVerb;
  readonly run: string;
}

/** What `start` and `install` can do to the machine. */
export interface Starting {
  /** Schedules an event that is dropped if the machine is stopped or restarted before that. */
  later(ms: number, happen: () => void): void;
  /** Boots the system in this slot. Its Talos API responds after `inMs` milliseconds. */
  answers(inMs: number, slot: FakeSlot, stage: "running" | "maintenance"): void;
  restart(how: "firmware" | "kexec"): void;
}

/** How long it takes to load a system over the network, and how long Talos takes from its first request to maintenance mode. */
const loadMs = 3000;
const wipeMs = 5000;

/**
 * Starts a machine. The firmware follows the boot override: to the network, to a virtual medium or to the disk. If the disk has no system,
 * it tries the network. With kexec the machine always boots from its disk.
 */
export function start(machine: FakeMachine, how: "firmware" | "kexec", around: Surroundings, starting: Starting): void {
  const { host, system, name } = machine;
  const halfMs = host.bootMs / 2;
  system.lastUpgrade = undefined;

  const fromDisk = () => {
    const slot = system.slots[system.next];
    if (!slot || host.neverBoots || system.unbootable) return;
    if (system.staged !== undefined) system.configuration = system.staged;
    system.staged = undefined;
    system.active = system.next;
    const fate = system.faults.badVersions.get(slot.version);
    if (fate === "hangs" || (fate === "needs-kexec" && how === "firmware")) return;
    if (fate !== "crashes") starting.answers(halfMs, slot, system.configuration === undefined ? "maintenance" : "running");
    if (system.configuration === undefined) system.passingAddress = system.faults.leasedAddress;
    // Only a version that started and then crashed is rolled back, and only once.
    if (fate !== "crashes" || !system.upgradePending) return;
    starting.later(halfMs + 10_000, () => {
      revertUpgrade(system);
      starting.restart("firmware");
    });
  };
  const fromMedium = () => {
    // An image of the Image Factory halts if a system is installed on the disk (talos.halt_if_installed).
    if (system.slots[system.next] || host.neverBoots) return;
    const { version, schematic } = around.configs.declared(name);
    starting.answers(halfMs, { version, schematic }, "maintenance");
  };
  const fromNetwork = (offer: NonNullable<ReturnType<FakeNetboot["ask"]>>) => {
    if (host.neverBoots) return;
    starting.later(loadMs, () => {
      around.netboot.loaded(name);
      const [schematic, version = ""] = offer.profile.kernel.split("/");
      const slot = { version, schematic };
      if (offer.wiping) {
        starting.later(wipeMs, () => {
          wipeSystem(machine, around);
          starting.restart("firmware");
        });
      } else if (system.configuration !== undefined) {
        // Talos uses the configuration on the disk and does not ask for another one.
        starting.answers(halfMs, slot, "running");
      } else {
        starting.later(loadMs, () => {
          const address = around.netboot.started(name);
          if (address === undefined) return;
          machine.armsUsed.add(offer.arm);
          starting.answers(loadMs, slot, "maintenance");
          system.passingAddress = address;
        });
      }
    });
  };

  const throughFirmware = () => {
    const { target, once, uri } = machine.override;
    if (once) machine.override = { target: "none", once: false };
    if (target === "bios") return;
    if (target === "cd" && uri !== undefined) return fromMedium();
    const disk = system.slots[system.next] !== undefined;
    const sent = target === "pxe" || (target === "http" && uri !== undefined) || around.netboot.way(name).by === "first";
    const network = target !== "disk" && (sent || !disk);
    const offer = network ? around.netboot.ask(name) : undefined;
    if (offer) fromNetwork(offer);
    else fromDisk();
  };

  if (how === "kexec") fromDisk();
  else starting.later(halfMs, throughFirmware);
}

/**
 * Installs the version that the configuration names on the disk that it names, and starts it. If there is no such disk, nothing happens.
 */
export function install(machine: FakeMachine, configuration: string, around: Surroundings, starting: Starting, booted: FakeSlot): void {
  const { system, did } = machine;
  system.running = booted;
  // If Talos is already on a disk, it installs nothing and continues to boot (`Install` in v1alpha1_sequencer.go).
  if (system.slots[system.next]) {
    Object.assign(system, { configuration, configuredAt: around.timeline.now(), stage: "booting" });
    starting.answers(loadMs, booted, "running");
    return;
  }
  system.stage = "installing";
  const wanted = lineOf(configuration, "disk");
  const disk = system.disks.find((one) => one.serial === wanted || one.wwid === wanted) ?? (wanted ? undefined : system.disks[0]);
  if (!disk) return;
  const slot = slotOf(lineOf(configuration, "installer") ?? "") ?? booted;
  const { downloadMs = 0, installMs } = system.faults;
  if (downloadMs >= pullTimeoutMs) {
    starting.later(pullTimeoutMs, () => starting.restart("firmware"));
    return;
  }
  starting.later(downloadMs + installMs, () => {
    if (system.faults.installerExit !== 0) return;
    overwrite(machine, disk, around, { what: "installed on", version: slot.version });
    did.install += 1;
    for (const one of system.disks) one.system = one === disk;
    Object.assign(system, { slots: { a: slot, b: undefined }, next: "a", active: "a", upgradePending: false, unbootable: false });
    system.configuration = configuration;
    system.configuredAt = around.timeline.now();
    starting.restart("kexec");
  });
}

/** A control plane without etcd data tries to join for a limited time. Its boot then times out, and the next boot tries again. */
export function limitJoin({ name, system }: FakeMachine, etcd: FakeEtcd, starting: Starting): void {
  const hasData = (): boolean => etcd.of(name) !== undefined || etcd.replaced.has(name);
  if (hasData()) return;
  starting.later(etcdJoinTimeoutMs, () => {
    if (hasData()) return;
    system.etcdFailure ??= joinTimeoutEvent;
    starting.later(bootTimeoutMs - etcdJoinTimeoutMs, () => {
      if (!hasData()) starting.restart("firmware");
    });
  });
}

/** Wipes the Talos installation from the machine's disk. */
export function wipeSystem(machine: FakeMachine, around: Surroundings): void {
  const { system, did } = machine;
  did.wipe += 1;
  if (!system.disks.some((disk) => !disk.system && disk.volumes?.includes("ETCD"))) around.etcd.wiped(machine.name);
  for (const disk of system.disks.filter((one) => one.system)) {
    overwrite(machine, disk, around, { what: "wiped" });
    disk.system = false;
  }
  Object.assign(system, { slots: { a: undefined, b: undefined }, configuration: undefined, staged: undefined, upgradePending: false });
}

/** Reports the write, and records a violation if somebody else's data is on the disk. */
function overwrite({ name, violations }: FakeMachine, disk: FakeDisk, around: Surroundings, how: Pick<Written, "what" | "version">): void {
  const { what } = how;
  around.written({ machine: name, serial: disk.serial, ...how });
  if (disk.found.length > 0) violations.push(`${name}: disk ${disk.serial} was ${what} although it contained ${disk.found.join(", ")}`);
  disk.found = [];
}
