import { expect, onTestFinished, test } from "vitest";
import { type Controller, resyncMs } from "#events";
import { startControllers } from "../functions/controllers.ts";
import { type Rig, startRig } from "../functions/rig.ts";

const minutes = 60_000;
const hours = 60 * minutes;

/** A healthy site with all controllers and the default grace period, an hour after its start. */
async function startQuiet({ losesNotifications = false, controlPlanes = ["cp-1", "cp-2", "cp-3"] } = {}) {
  const machines = [
    ...controlPlanes.map((name) => ({ name, role: "control-plane", pool: "control" }) as const),
    { name: "w1", repair: "restart" } as const,
    "w2",
  ];
  const rig = await startRig({ machines, etcd: controlPlanes.length > 0, patience: "70s", adapt: () => undefined });
  rig.world.api.watchMs = 10_000;
  const rounds: Record<string, number> = {};
  const adapt = (controller: Controller): Controller => ({
    ...controller,
    ...(losesNotifications && controller.watch && { watch: (context) => controller.watch({ ...context, wake: () => undefined }) }),
    reconcile(round) {
      rounds[controller.name] = (rounds[controller.name] ?? 0) + 1;
      return controller.reconcile(round);
    },
  });
  onTestFinished(await startControllers(rig, { adapt, config: { grace: "2m" } }));
  await rig.clock.sleep(hours);
  expect(await rig.runtime.attention.all()).toEqual([]);
  for (const name in rounds) rounds[name] = 0;
  return { rig, rounds };
}

const timeUntil = async (rig: Rig, met: () => unknown, withinMs = hours) => {
  const began = rig.clock.mono();
  await rig.until("it is noticed", met, withinMs);
  return rig.clock.mono() - began;
};
const isListed = (rig: Rig, kind: string) => async () => (await rig.runtime.attention.all()).some((entry) => entry.kind === kind);

test("in a quiet hour, the controllers that read no device run only for their resync", async () => {
  const { rig, rounds } = await startQuiet();
  await rig.clock.sleep(hours);
  const resting =
    "expiry storms late-leases evictions proofs manual-fences late-returns cordons firmware firmware-drift attestations crashes drift repair surplus".split(
      " ",
    );
  for (const name of resting) {
    expect(rounds[name], name).toBeGreaterThanOrEqual(Math.floor(hours / resyncMs));
    expect(rounds[name], name).toBeLessThanOrEqual(Math.ceil(hours / resyncMs));
  }
  expect(rounds.recovery).toBeLessThanOrEqual(66);
  expect(Object.values(rounds).reduce((sum, count) => sum + count)).toBeLessThan(1300);
});

test("in a quiet hour, Talos on each control plane is still asked every two minutes", async () => {
  const { rig } = await startQuiet();
  const talos = rig.world.ports.talos.of("cp-2");
  const { status } = talos;
  let asked = 0;
  talos.status = (signal) => {
    asked += 1;
    return status(signal);
  };
  await rig.clock.sleep(hours);
  expect(asked).toBeGreaterThanOrEqual(30);
});

test.for([0, 13, 27, 41, 54])("a machine that hangs %i s into a rest is lost as soon as its Node is Unknown", async (seconds) => {
  const { rig } = await startQuiet();
  await rig.clock.sleep(seconds * 1000);
  rig.world.machine("w2").hang();
  await rig.until("the watch shows it", () => rig.ports.cluster.seen()?.nodes.some(({ ready }) => ready === "unknown"));
  expect(await timeUntil(rig, async () => (await rig.runtime.incidents.of("w2"))?.state === "open")).toBeLessThanOrEqual(1000);
});

test("if every wake-up is lost, a hung machine is still recovered, once", async () => {
  const { rig } = await startQuiet({ losesNotifications: true });
  const machine = rig.world.machine("w2");
  machine.hang();
  await rig.until("it is back", () => machine.did.on === 1 && machine.isReady(), 15 * minutes);
  await rig.clock.sleep(hours);
  expect(machine.did).toMatchObject({ off: 1, on: 1 });
  expect(await rig.runtime.attention.all()).toEqual([]);
});

test("a mass failure is listed at once, although no lease is renewed after it", async () => {
  const { rig } = await startQuiet({ controlPlanes: [] });
  for (const machine of rig.world.machines()) machine.hang();
  await rig.until("the watch shows it", () => rig.ports.cluster.seen()?.nodes.every(({ ready }) => ready === "unknown"));
  expect(await timeUntil(rig, isListed(rig, "storm"))).toBeLessThanOrEqual(1000);
});

test.for([
  ["freeze", (rig: Rig) => rig.say("freeze-requested", { reason: "moving racks" }), 4 * hours],
  ["foreign-cordon", (rig: Rig) => Object.assign(rig.world.machine("w2").node, { unschedulable: true }), 4 * hours],
] as const)("a %s is listed when it has lasted long enough, although nothing changes then", async ([kind, begin, afterMs]) => {
  const { rig } = await startQuiet();
  await rig.clock.sleep(3 * minutes);
  await begin(rig);
  await rig.clock.sleep(afterMs - minutes);
  expect(await isListed(rig, kind)()).toBe(false);
  expect(await timeUntil(rig, isListed(rig, kind))).toBeLessThanOrEqual(3.5 * minutes);
});

test("a problem that only this process knows is listed within two minutes", async () => {
  const { rig } = await startQuiet();
  const problem = { kind: "clock", subject: "host", severity: "normal", what: "The clock is wrong", machines: [], commands: [] } as const;
  rig.runtime.localProblems.report("test", () => [problem]);
  expect(await timeUntil(rig, async () => (await rig.runtime.store.kv.list("attention")).length > 0)).toBeLessThanOrEqual(2 * minutes);
});
