import { expect } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { controlPlane, losing, type Story, tellInstalled } from "./everywhere-install.ts";

const reset = (name: string, machines: readonly FakeMachineOptions[]): Story => ({
  spec: rebuild,
  data: { machine: name },
  machines: machines.map((one) => ({ ...one, withoutBmc: true })),
  machine: name,
  always(world, where) {
    // No crash may leave a machine without a BMC waiting for a person.
    expect(world.machine(name).did, where).toMatchObject({ reset: 1, wipe: 1, apply: 1, install: 0, off: 0 });
    expect(world.etcd.quorate(), where).toBe(true);
  },
  good(world, where) {
    expect([world.machine(name).isReady(), world.machine(name).node.unschedulable], where).toEqual([true, false]);
    const voters = world.etcd.members.filter(({ learner, lost }) => !learner && !lost);
    expect(voters, where).toHaveLength(machines.filter(({ role }) => role).length);
  },
});

const worker = reset("pi", [controlPlane("cp-01"), { name: "pi" }]);
tellInstalled(worker, "no BMC", "crash");
tellInstalled(worker, "no BMC, answers lost", "stop", losing);

const three = ["cp-01", "cp-02", "cp-03"].map((name) => controlPlane(name));
tellInstalled(reset("cp-01", three), "a control plane without a BMC, answers lost", "crash", losing);
