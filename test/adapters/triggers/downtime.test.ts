import { expect, onTestFinished, test } from "vitest";
import { powerController } from "#adapters/power/watcher.ts";
import { createDowntimeFinder } from "#adapters/triggers/downtime.ts";
import { createMachineLabels } from "#adapters/triggers/labels.ts";
import { silencesController } from "#adapters/triggers/silences.ts";
import { controllerProblem, runController } from "#events";
import { lost, type Rig, rack, startRig } from "#test/functions/rig.ts";
import { alike, minutes, startAsleep } from "#test/functions/scaling/site.ts";
import { siteOf } from "./rig.ts";

const machine = "gpu-02";

async function watch(rig: Rig) {
  const { inventory, readinessOf } = await siteOf(rig);
  const away = createDowntimeFinder(rig.runtime, inventory, readinessOf);
  await rig.clock.sleep(2000);
  /** The reasons for which the machine is silenced from now until the run has ended, in order; `-` while it is not. */
  const during = async (run: string, name = machine) => {
    const reasons: string[] = [];
    await rig.until("the run ends", async () => {
      const isOver = ["finished", "parked"].includes((await rig.summary(run))?.status ?? "");
      const why = (await away()).get(name)?.replace(/ \(.*/, "") ?? "-";
      if (why !== reasons.at(-1)) reasons.push(why);
      return isOver;
    });
    return reasons;
  };
  return { away, during };
}

test.each([
  ["succeeds", {}, {}, "ok"],
  ["fails", { neverBoots: true }, {}, "failed"],
  ["is parked", {}, { silentAfterMs: 120 * minutes }, "parked"],
])("a power cycle silences its machine until it %s", async (_, host, bmc, end) => {
  const rig = await startRig({ machines: rack });
  const { during } = await watch(rig);
  Object.assign(rig.world.machine(machine).host, host);
  Object.assign(rig.world.machine(machine).bmc, bmc);
  const run = await rig.say("power-cycle", { machine, hard: true });
  expect((await during(run)).slice(-2)).toEqual(["power-cycle is in progress", "-"]);
  expect(await rig.ended(run)).toBe(end);
});

test("a run that is held up with its machine off silences it for an hour only", async () => {
  const rig = await startRig({ machines: rack });
  const { away } = await watch(rig);
  await rig.say("power-cycle", { machine });
  await rig.until("it is off", () => rig.world.machine(machine).power() === "off");
  await rig.say("freeze-requested", { reason: "stop" });
  await rig.clock.sleep(55 * minutes);
  expect([...(await away()).keys()]).toEqual([machine]);
  await rig.clock.sleep(10 * minutes);
  expect((await away()).size).toBe(0);
});

test("a recovery silences nothing, nor does an order that waits", async () => {
  const rig = await startRig({ machines: rack });
  const { away, during } = await watch(rig);
  expect(await during(await lost(rig))).toEqual(["-"]);
  await rig.say("freeze-requested", { reason: "stop" });
  await rig.say("power-off-requested", { machine: "gpu-03" });
  rig.world.machine("gpu-03").hang();
  await rig.clock.sleep(2 * minutes);
  expect((await away()).size).toBe(0);
});

test("a machine that a person has switched off is silenced until it runs again", async () => {
  const rig = await startRig({ machines: rack });
  const { away } = await watch(rig);
  await rig.ended(await rig.say("power-off-requested", { machine }));
  await rig.clock.sleep(minutes);
  expect([...(await away())]).toEqual([[machine, "alice powered it off"]]);
  rig.world.machine(machine).press("on");
  await rig.clock.sleep(2 * minutes);
  expect((await away()).size).toBe(0);
});

test.each(["by hand", "on an order"])("an old power-off silences no outage of a machine that was started again %s", async (how) => {
  const rig = await startRig({ machines: rack });
  onTestFinished(runController(rig.runtime, powerController({ power: rig.ports.power, machines: () => [machine], runtime: rig.runtime })));
  const { away } = await watch(rig);
  const box = rig.world.machine(machine);
  const silencedLater = () => rig.clock.sleep(15 * minutes).then(async () => (await away()).has(machine));
  await rig.ended(await rig.say("power-off-requested", { machine }));
  expect(await silencedLater()).toBe(true);
  if (how === "by hand") box.press("on");
  else {
    await rig.ended(await rig.say("power-on-requested", { machine }));
    await rig.say("freeze-requested", { reason: "stop" });
    await rig.say("power-off-requested", { machine });
  }
  expect(await silencedLater()).toBe(false);
  box.hang();
  expect(await silencedLater()).toBe(false);
  box.press("off");
  expect(await silencedLater()).toBe(false);
});

test("a sleeping machine is silenced until it has woken, or has failed to", async () => {
  const site = await startAsleep({ machines: alike(2) });
  const { during } = await watch(site);
  site.world.machine("gpu-2").host.neverBoots = true;
  for (const name of ["gpu-1", "gpu-2"])
    expect(await during(await site.say("wake-requested", { machine: name }), name)).toEqual(["it is asleep", "wake is in progress", "-"]);
});

test("an act goes on while Alertmanager hangs, and a person is told until it answers", async () => {
  const rig = await startRig({ machines: rack });
  const hanging = Promise.withResolvers<never[]>();
  let answer = hanging.promise;
  const silences = { list: () => answer, put: async () => undefined, expire: async () => undefined };
  const machines = createMachineLabels(rig.ports.inventory, { machineLabels: ["node"], match: {} });
  const keeper = runController(rig.runtime, silencesController(rig.runtime, { silences, machines, away: (await watch(rig)).away }));
  onTestFinished(keeper);
  expect(await rig.ended(await rig.say("power-cycle", { machine }))).toBe("ok");
  hanging.reject(new Error("no answer"));
  await rig.clock.sleep(7 * minutes);
  expect(keeper.health().state).toBe("failing");
  expect(controllerProblem(keeper.health())).toMatchObject({ kind: "alertmanager", why: "no answer" });
  answer = Promise.resolve([]);
  await rig.clock.sleep(2 * minutes);
  expect(keeper.health().state).toBe("ok");
});
