import { expect, test } from "vitest";
import { builtinFunctions } from "#config/wire/functions.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { serves } from "../power/outlets/mains-site.ts";
import { lost, type Rig, rack, startRig } from "../rig.ts";

const machine = "gpu-02";
const minutes = 60_000;
const agent = { name: "flannel-a", namespace: "kube-system", owner: "DaemonSet/flannel", daemonSet: true, toleratesOutOfService: true };
const broken = { ...agent, notReady: true };

async function start(watch: readonly string[] = []) {
  const rig = await startRig({ machines: rack.slice(0, 3), functions: builtinFunctions, watch });
  const box = Object.assign(rig.world.machine(machine), { pods: [agent] });
  return { rig, box, quarantine: async () => (await rig.runtime.ledger.of(machine)).quarantine };
}

const restarts: Record<string, (rig: Rig, box: FakeMachine) => Promise<string>> = {
  "a recovery": (rig) => lost(rig),
  "a power cycle": (rig) => rig.say("power-cycle", { machine }),
  "a reboot": (rig) => rig.say("machine-reboot-requested", { machine }),
  async "the power-on after a fence"(rig) {
    await rig.ended(await rig.say("power-off-requested", { machine, fence: true }));
    return rig.say("power-on-requested", { machine });
  },
  async "a recovery of the only Node for pods"(rig, box) {
    for (const other of rig.world.machines()) other.node.unschedulable = other !== box;
    return lost(rig);
  },
};

test.each(Object.entries(restarts))(
  "after %s, a machine without its network agent is quarantined until it passes a check",
  async (_, restart) => {
    const { box, quarantine, rig } = await start();
    const boot = box.kernel();
    const run = await restart(rig, box);
    await rig.until("it starts again", () => box.power() === "on" && box.kernel() !== boot);
    box.pods = [broken];
    expect(await rig.ended(run)).toBe("failed");
    expect(await quarantine()).toMatchObject({ failedCheck: true, reason: expect.stringContaining("DaemonSet kube-system/flannel") });
    expect(await rig.ended(await rig.say("check-requested", { machine }))).toBe("failed");
    box.pods = [agent];
    expect(await rig.ended(await rig.say("check-requested", { machine }))).toBe("ok");
    expect([serves(box), await quarantine()]).toEqual([true, undefined]);
  },
);

test.each([agent, broken])("a recovery requires only the DaemonSets that were ready (broken before: $notReady)", async (pod) => {
  const { box, rig } = await start();
  box.pods = [pod];
  expect([await rig.ended(await lost(rig)), serves(box)]).toEqual(["ok", true]);
});

test("a machine that returns late needs its DaemonSets too", async () => {
  const { box, quarantine, rig } = await start(["recovery", "late-returns"]);
  await rig.clock.sleep(3 * minutes);
  box.isolate();
  await rig.until("it is quarantined", quarantine);
  box.pods = [broken];
  box.isolate(false);
  await rig.until("its check fails", async () => (await quarantine())?.failedCheck);
  expect([box.node.unschedulable, box.node.taintedAt]).toEqual([true, undefined]);
  box.pods = [agent];
  await rig.clock.sleep(3 * minutes);
  expect([serves(box), await quarantine()]).toEqual([true, undefined]);
});

test.each(Object.entries(restarts))("after %s, a machine whose DaemonSet is ready too late is released", async (_, restart) => {
  const { box, quarantine, rig } = await start(["late-returns"]);
  await rig.ports.cluster.watch(() => undefined);
  const boot = box.kernel();
  const run = await restart(rig, box);
  await rig.until("it starts again", () => box.power() === "on" && box.kernel() !== boot);
  box.pods = [broken];
  await rig.ended(run);
  await rig.clock.sleep(2 * minutes);
  expect([(await quarantine())?.run, (await rig.runsOf(machine)).at(-1)?.run]).toEqual([run, run]);
  // This rig has no watcher that ends an incident.
  await rig.runtime.incidents.close(machine, rig.clock.now());
  box.pods = [agent];
  await rig.clock.sleep(2 * minutes);
  expect([serves(box), await quarantine()]).toEqual([true, undefined]);
});

test.each([
  ["on no Node any more", "ok", []],
  ["only on other Nodes", "failed", [agent]],
])("a recovery after which a DaemonSet has pods %s ends %s", async (_, status, elsewhere) => {
  const { box, rig } = await start();
  const run = await lost(rig);
  await rig.until("it is off", () => box.did.off);
  box.pods = [];
  rig.world.machine("gpu-01").pods = elsewhere;
  expect([await rig.ended(run), serves(box)]).toEqual([status, status === "ok"]);
});

test("a DaemonSet that runs only on this machine gets time to create its pod", async () => {
  const { box, rig } = await start();
  const run = await lost(rig);
  await rig.until("it is off", () => box.did.off);
  box.pods = [];
  await rig.until("it is Ready", () => box.did.untaint && box.isReady());
  await rig.clock.sleep(minutes / 2);
  box.pods = [broken];
  expect(await rig.ended(run)).toBe("failed");
});
