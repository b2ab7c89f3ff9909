import { etcdRestoreRequested, etcdSnapshotRequested, installRequested, kubernetesUpgradeRequested, rebuildRequested } from "#events";
import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";
import type { FakeSlot } from "#functions/testing/system.ts";
import type { Happening, Kind } from "./happenings.ts";
import { answer, byPeople } from "./people.ts";
import type { Scene } from "./scene.ts";

/** The systems that people have taken off their disks. No later run can lose them. */
export const erasedByHand = new WeakSet<FakeSlot>();

/** The machines whose second disk belongs to Ceph, on days of maintenance. */
export const storageGroup: readonly string[] = ["worker-1", "worker-2", "worker-3"];

export const firstSnapshot = "simulated-first.db";

/** Gives every machine a second disk, and the site a snapshot and a storage that is healthy while all its machines serve. */
export async function prepareMaintenance(world: FakeWorld): Promise<void> {
  for (const { name, system } of world.machines()) {
    const found = storageGroup.includes(name) ? ["bluestore"] : [];
    system.disks.push({ device: "/dev/sda", serial: `D-${name}`, size: 4e12, found, system: false });
  }
  world.storage.replicated = true;
  Object.defineProperty(world.storage, "healthy", { get: () => storageGroup.every((name) => world.machine(name).up()) });
  await world.snapshots.store(firstSnapshot, world.ports.talos.of("cp-1").etcd.snapshot());
}

export const controlPlanesIn = (world: FakeWorld) => world.machines().filter(({ facts }) => facts.role === "control-plane");

/** Removes the data of etcd from a machine, as step 1 of docs/how-to/control-plane.md#restore-etcd does. */
export function clearEtcd({ etcd }: FakeWorld, { name }: FakeMachine): void {
  const member = etcd.of(name);
  if (member) member.lost = true;
  etcd.wiped(name);
}

/**
 * An order whose sender approves its questions, at once or after a delay. In half of the cases, somebody freezes Lightsout within five
 * minutes of the first approval, so that the world can change between any two acts.
 */
export const agreed = (weight: number, name: string, { happen, tell }: Omit<Kind, "weight">): Kind => ({
  weight,
  happen(scene, happening) {
    const { lasts } = happening;
    const agree = async () => {
      for (const run of await scene.unfinished()) if (run.status === "asking" && run.function === name) await answer(scene, run, true);
    };
    happen(scene, happening);
    const { freezeAfter, yesAfter } = timesOf(happening);
    for (const seconds of [yesAfter, yesAfter + lasts + 600]) scene.later(seconds, agree);
    if (freezeAfter !== undefined) scene.later(freezeAfter, () => byPeople.freeze.happen(scene, happening));
  },
  tell(happening) {
    const { freezeAfter, yesAfter } = timesOf(happening);
    const freeze = freezeAfter === undefined ? "" : `; a freeze of ${happening.lasts} s after ${freezeAfter} s`;
    return `${tell(happening)}; yes after ${yesAfter} s${freeze}`;
  },
});

function timesOf({ lasts, nth }: Happening) {
  const yesAfter = nth % 3 === 0 ? lasts : 10;
  // Most acts come in the first minute.
  return { yesAfter, freezeAfter: nth % 2 ? yesAfter + Math.round(nth ** 2 / 13) - 1 : undefined };
}

const controlPlaneOf = ({ nth }: Happening) => `cp-${1 + ((nth >> 2) % 3)}`;
const kubernetesOf = ({ nth }: Happening) => `v1.36.${4 + (nth >> 4)}`;

/** Gives every machine a fault for as long as the happening lasts, and ten minutes more, in one case of five. */
function sometimes({ later, world }: Scene, happening: Happening, fault: "recoveryFails" | "rebootsTakenOver"): void {
  if (!isUnlucky(happening)) return;
  const set = (on: boolean) => {
    for (const { system } of world.machines()) system.faults[fault] = on;
  };
  set(true);
  later(happening.lasts + 600, () => set(false));
}

const isUnlucky = ({ nth }: Happening) => nth % 5 === 4;

function restore({ send, world }: Scene, happening: Happening): void {
  const names = [...world.snapshots.kept.keys()];
  send(etcdRestoreRequested.type, { machine: controlPlaneOf(happening), snapshot: names[happening.nth % names.length] });
}

/** Declares the disk that a machine is installed on, or its first one. */
export function declareSystemDisk({ configs }: FakeWorld, { name, system }: FakeMachine): void {
  configs.declare(name, { disk: { serial: system.disks.find((disk) => disk.system)?.serial ?? `S-${name}` } });
}

/** Additional happenings for histories with maintenance. */
export const inMaintenance = {
  "rebuild, agreed": agreed(14, "rebuild", {
    happen: ({ send }, { machine }) => send(rebuildRequested.type, { machine }),
    tell: ({ machine }) => `lightsout rebuild ${machine}`,
  }),
  "install, agreed": agreed(3, "install", {
    happen({ observed, send, world }, { machine }) {
      const { facts, node, press, system } = world.machine(machine);
      const isBusy = [...observed.runs.values()].some((run) => run.machine === machine && run.ended === undefined);
      if (facts.role === "worker" && facts.bmc && world.api.reachable && !isBusy) {
        observed.failed(machine);
        observed.cordoned.delete(machine);
        press("off");
        Object.assign(node, { exists: false, unschedulable: false, cordonedBy: undefined, taintedAt: undefined });
        for (const slot of Object.values(system.slots)) if (slot) erasedByHand.add(slot);
        Object.assign(system, { slots: { a: undefined, b: undefined }, configuration: undefined, upgradePending: false });
        for (const disk of system.disks) disk.system = false;
      }
      send(installRequested.type, { machine });
    },
    tell: ({ machine }) => `somebody empties the disk of ${machine}, if it is a worker without a run: lightsout install ${machine}`,
  }),
  "rollout, agreed": agreed(2, "rollout", {
    happen(scene, happening) {
      sometimes(scene, happening, "rebootsTakenOver");
      byPeople.rollout.happen(scene, happening);
    },
    tell: (happening) => `${byPeople.rollout.tell()}${isUnlucky(happening) ? ", and second reboots cancel its own" : ""}`,
  }),
  "Kubernetes upgrade, agreed": agreed(3, "kubernetes-upgrade", {
    happen(scene, happening) {
      scene.send(kubernetesUpgradeRequested.type, { version: kubernetesOf(happening) });
      // People forget for hours to write the new version into lightsout.yaml.
      scene.later(8 * happening.lasts, () => {
        for (const { name } of scene.world.machines()) scene.world.configs.declare(name, { kubernetes: kubernetesOf(happening) });
      });
    },
    tell: (happening) => `lightsout kubernetes-upgrade --to ${kubernetesOf(happening)}`,
  }),
  snapshot: { weight: 1, happen: ({ send }) => send(etcdSnapshotRequested.type, {}), tell: () => "lightsout snapshot" },
  "restore, agreed": agreed(3, "etcd-restore", {
    happen: restore,
    tell: (happening) => `lightsout restore --machine ${controlPlaneOf(happening)}`,
  }),
  "etcd is lost": agreed(1, "etcd-restore", {
    happen(scene, happening) {
      for (const machine of controlPlanesIn(scene.world)) {
        scene.observed.failed(machine.name);
        if (machine.up() && (machine.name === controlPlaneOf(happening) || happening.nth >= 48)) clearEtcd(scene.world, machine);
        else machine.press("off");
      }
      sometimes(scene, happening, "recoveryFails");
      restore(scene, happening);
    },
    tell: (happening) =>
      `somebody clears etcd on ${controlPlaneOf(happening)}, and ${happening.nth >= 48 ? "on the others" : "switches the others off"}: lightsout restore${isUnlucky(happening) ? ", from a broken snapshot" : ""}`,
  }),
  "its system breaks": {
    weight: 2,
    happen({ observed, world }, { machine }) {
      const { facts, hang, system } = world.machine(machine);
      if (facts.role !== "worker" && machine !== "cp-3") return;
      observed.failed(machine);
      hang();
      system.unbootable = true;
    },
    tell: ({ machine }) => `${machine} hangs and does not start from its disk any more, unless it is cp-1 or cp-2`,
  },
  "another disk is declared": {
    weight: 5,
    happen({ later, world }, { lasts, machine }) {
      world.configs.declare(machine, { disk: { serial: `D-${machine}` } });
      later(lasts, () => declareSystemDisk(world, world.machine(machine)));
    },
    tell: ({ lasts, machine }) => `for ${lasts} s lightsout.yaml declares the second disk of ${machine}`,
  },
  "a patch has a mistake": {
    weight: 0,
    happen({ clock, later, observed, world }, { lasts, machine }) {
      if (!world.configs.mistaken.has(machine)) observed.mistakenAt.set(machine, clock.mono());
      world.configs.mistaken.add(machine);
      later(lasts, () => world.configs.mistaken.delete(machine));
    },
    tell: ({ lasts, machine }) => `for ${lasts} s the configuration of ${machine} has a mistake that only Talos finds`,
  },
  "another tool encrypts a disk": {
    weight: 0,
    happen({ world }, { machine }) {
      world.machine(machine).system.configuration += "encryption: luks2\n";
    },
    tell: ({ machine }) => `another tool adds disk encryption to the running configuration of ${machine}`,
  },
  "another version is declared": {
    weight: 3,
    happen: ({ world }, { machine, nth }) => world.configs.declare(machine, { version: nth % 2 ? "v1.14.0" : "v1.13.9" }),
    tell: ({ machine, nth }) => `lightsout.yaml declares Talos ${nth % 2 ? "v1.14.0" : "v1.13.9"} for ${machine}`,
  },
} satisfies Record<string, Kind>;
