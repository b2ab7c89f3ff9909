import {
  type Arm,
  armName,
  type BootEvidence,
  type BootProfile,
  type BootWay,
  isArmOf,
  type Netboot,
  type Stage,
  wipesAfterReading,
} from "#adapters/netboot/port.ts";
import { isSameJson, LightsoutError, milliseconds, RefusedError } from "#events";
import type { OldFakeNetboot } from "../deprecated.ts";
import type { FakeConfigs } from "./configs.ts";
import type { Timeline } from "./timeline.ts";

/** Netboot in the fake world, and the boot server as the machines see it. Everything may be changed at any time. */
export interface FakeNetboot extends Netboot, OldFakeNetboot {
  /** How each machine is made to boot from the network; default `pxe`. */
  readonly ways: Map<string, BootWay>;
  /** If false, the boot server does not answer, so machines boot from their disks. */
  serves: boolean;
  /** If false, the boot server does not answer a Talos that was loaded, so this Talos never waits for its configuration. */
  answersTalos: boolean;
  /** Machines whose boot assets are not available, each with the reason. */
  readonly missing: Map<string, string>;
  /**
   * Called when a machine asks what to boot. Returns its boot profile, whether its disk is wiped first, and the name of its network boot
   * permission (`arm`). Returns `undefined` if the machine should boot from its disk.
   */
  ask(machine: string): { readonly profile: BootProfile; readonly wiping: boolean; readonly arm: string } | undefined;
  /** Called when a machine has loaded what it was offered. */
  loaded(machine: string): void;
  /**
   * Called when a machine's Talos has started in memory. Returns the address at which it waits for its configuration, or `undefined` if the
   * boot server does not answer it.
   */
  started(machine: string): string | undefined;
  /** Whether the machine may boot from the network now. */
  isArmed(machine: string): boolean;
}

/**
 * Keeps network boot permissions (arms) in memory, with the same rules as the real port: only one run at a time can arm a machine, and an
 * arm is used only once and expires.
 */
export function createFakeNetboot(timeline: Timeline, configs: FakeConfigs): FakeNetboot {
  const arms = new Map<string, Arm>();
  const read = (machine: string): Arm | undefined => {
    timeline.catchUp();
    return arms.get(machine);
  };
  const note = (arm: Arm, stage: Stage, detail: string, change: Partial<Arm> = {}): Arm => {
    const evidence: readonly BootEvidence[] = [...arm.evidence, { stage, at: timeline.date(), detail }].slice(-32);
    const next = { ...arm, ...change, evidence };
    arms.set(arm.machine, next);
    return next;
  };
  const isOpen = (arm: Arm | undefined): arm is Arm => arm?.state === "armed" && timeline.date() < arm.expires;

  const netboot: FakeNetboot = {
    ways: new Map(),
    serves: true,
    answersTalos: true,
    get servesConfigs() {
      return netboot.answersTalos;
    },
    set servesConfigs(serves) {
      netboot.answersTalos = serves;
    },
    missing: new Map(),
    arms: {
      async arm(machine, { run, restarts, profile, within }) {
        const now = read(machine);
        const refused = (code: "LO_ARMED" | "LO_ARM_SPENT", why: string) => new RefusedError(`${machine}: ${why}`, { code });
        const isOurs = isArmOf(now, { run, restarts });
        if (!isOurs && isOpen(now)) throw refused("LO_ARMED", `it is armed already, by run ${now.run}`);
        if (now && isOurs && !wipesAfterReading(now, profile)) {
          if (now.state !== "armed") throw refused("LO_ARM_SPENT", `the arm of run ${run} is used up: it is ${now.state}`);
          if (isOpen(now) && isSameJson(now.profile, profile)) return armName(machine, run);
          if (isOpen(now)) throw refused("LO_ARMED", `run ${run} has armed it for ${now.profile.kernel}`);
        }
        const expires = timeline.date() + milliseconds(within);
        const fresh = { machine, run, profile, state: "armed", wiping: profile.wipe === true, expires, evidence: [], refused: [] } as const;
        note(restarts ? { ...fresh, restarts } : fresh, "armed", `until ${new Date(expires).toISOString()}`);
        return armName(machine, run);
      },
      of: async (machine) => read(machine),
      async consume(machine, run, proof) {
        const now = read(machine);
        if (now?.run !== run || (now.state !== "armed" && now.state !== "taken")) return false;
        note(now, "consumed", proof, { state: "consumed" });
        return true;
      },
      async disarm(machine, { run, why }) {
        const now = read(machine);
        if (now?.state !== "armed" || (run !== undefined && now.run !== run)) return now;
        return note(now, "disarmed", why, { state: "disarmed" });
      },
    },
    async prepare(machine, { arch = "amd64", wipe, ...kept }) {
      const missing = netboot.missing.get(machine);
      if (missing !== undefined) throw new LightsoutError("LO_ASSET", `${machine}: ${missing}`);
      const { schematic, version } = { ...configs.declared(machine), ...kept };
      const at = `${schematic}/${version}`;
      return { kernel: `${at}/kernel-${arch}`, initramfs: `${at}/initramfs-${arch}.xz`, args: ["talos.platform=metal"], wipe };
    },
    way: (machine) => netboot.ways.get(machine) ?? { by: "pxe" },
    ask(machine) {
      const now = arms.get(machine);
      if (!netboot.serves || !isOpen(now)) return undefined;
      note(now, "script-fetched", now.wiping ? "to wipe" : "to install");
      return { profile: now.profile, wiping: now.wiping, arm: `${now.run}/${now.expires}` };
    },
    loaded(machine) {
      const now = arms.get(machine);
      if (!isOpen(now)) return;
      note(note(now, "kernel-sent", `to ${machine}`), "initramfs-sent", `to ${machine}`, { wiping: false });
    },
    started(machine) {
      const now = arms.get(machine);
      if (!netboot.serves || !netboot.answersTalos || !isOpen(now) || now.wiping) return undefined;
      // The address that DHCP gives the machine is not the one in its configuration.
      const talos = `${machine}.boot`;
      note(now, "talos-started", `at ${talos}`, { talos });
      return talos;
    },
    take(machine) {
      const now = netboot.started(machine) && arms.get(machine);
      if (now) note(now, "config-sent", `to ${machine}`, { state: "taken" });
      return Boolean(now);
    },
    isArmed: (machine) => isOpen(read(machine)),
  };
  return netboot;
}
