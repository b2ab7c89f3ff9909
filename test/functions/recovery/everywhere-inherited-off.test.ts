import { expect, test } from "vitest";
import { createIncidents, powerRecord } from "#events";
import nodeLost from "#functions/recovery/node-lost.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { assemble, guardsOf } from "../assemble.ts";
import { machine, notTheSameLookAgain } from "../everywhere.ts";
import { createHypervisors, vmBmc } from "../hypervisors/mod.ts";

const layout = { hosts: { pve1: [machine], pve2: ["gpu-01"], pve3: [] } };
const machines = [
  ...[machine, "gpu-01"].map((name) => ({ name, bmc: vmBmc(layout, name) })),
  { name: "pve1", hypervisor: { node: "pve1" }, alive: "tcp://198.51.100.10:8006" },
];

/** Stores what the controllers would have seen, and starts the host once the volume is free. */
async function playAround(world, store, clock): Promise<void> {
  for (const name of [machine, "pve1"]) {
    const bmc = { identity: { uuids: [world.machine(name).facts.uuid] }, can: [] };
    await powerRecord.change(store, name, () => ({ machine: name, bmc, ...(name === machine && { host: { id: "pve1", name: "pve1" } }) }));
  }
  await clock.sleep(50_000);
  await createIncidents(store).open(machine, "seen to go", clock.now());
  while (!world.machine(machine).node.unschedulable) await clock.sleep(1000);
  world.machine("pve1").bmc.silent = true;
  await clock.sleep(60_000);
  world.machine("pve1").bmc.silent = false;
  while (world.machine(machine).volumes.length > 0) await clock.sleep(5000);
  await clock.sleep(30_000);
  world.machine("pve1").press("on");
}

test("a VM whose host is off is tainted once and started once, wherever Lightsout crashes, although the Off lapses for a minute", async () => {
  const histories = await crashEverywhere(
    nodeLost,
    {
      world(clock, store) {
        const world = createFakeWorld(clock, { machines, patience: "60s" });
        const hypervisors = createHypervisors(world, clock, layout);
        const box = Object.assign(world.machine(machine), { pods: [{ name: "db-0", owner: "StatefulSet/db" }], volumes: ["pvc-1"] });
        for (const { host } of world.machines()) host.bootMs = 15_000;
        hypervisors.host("pve1").press("off");
        void playAround(world, store, clock);
        const { ports } = assemble({ store, clock, world: { ...world, ports: hypervisors.portsOf(world.ports, clock) }, functions: [] });
        return { box, ports, world };
      },
      ports: ({ ports }) => ({ ...ports }),
      guards: (runtime, scene) => guardsOf(runtime, scene),
      data: { machine },
    },
    ({ reason, status, world: { box, world } }) => {
      expect([status, world.violations(), box.writes.map(({ verb }) => verb), box.did.taint], reason).toEqual(["ok", [], ["power-on"], 1]);
      expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined });
    },
    { skipRepeats: true, at: notTheSameLookAgain(1, /append (intent|outcome)/) },
  );
  expect(histories.length).toBeGreaterThan(5);
});

/** Proxmox does not answer for the VM for 45 s after its cordon, and again after its power-off. */
function missReadings(box, clock): void {
  const began = new Map<number, number>();
  const get = (): boolean => {
    const { length } = box.writes;
    if (box.node.unschedulable && length < 2 && !began.has(length)) began.set(length, clock.mono());
    return clock.mono() - began.get(length) < 45_000;
  };
  Object.defineProperty(box.bmc, "silent", { get });
}

test("a hung VM that is unreadable before and after its power-off is cut once, wherever Lightsout crashes", async () => {
  const histories = await crashEverywhere(
    nodeLost,
    {
      world(clock, store) {
        const world = createFakeWorld(clock, { machines, patience: "60s" });
        const hypervisors = createHypervisors(world, clock, layout);
        const box = world.machine(machine);
        box.host.bootMs = 15_000;
        box.hang();
        void clock.sleep(50_000).then(() => createIncidents(store).open(machine, "seen to go", clock.now()));
        missReadings(box, clock);
        const { ports } = assemble({ store, clock, world, functions: [] });
        return { box, hypervisors, ports, world };
      },
      ports: ({ hypervisors, ports }, clock) => hypervisors.portsOf(ports, clock),
      guards: (runtime) => guardsOf(runtime, { ports: runtime.ports }),
      data: { machine },
    },
    ({ reason, status, world: { box, world } }) => {
      // A run that never sees the result of its power-off waits for an operator.
      const expected = status === "parked" ? ["parked", ["force-off"], 0] : ["ok", ["force-off", "power-on"], 1];
      expect([status, box.writes.map(({ verb }) => verb), box.did.taint], reason).toEqual(expected);
      expect(world.violations()).toEqual([]);
    },
    { at: notTheSameLookAgain(0, /append (intent|outcome)/) },
  );
  expect(histories.length).toBeGreaterThan(5);
});
