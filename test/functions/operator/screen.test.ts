import { expect, onTestFinished, test } from "vitest";
import type { Series } from "#adapters/operator/port.ts";
import { createIncidents, type RunSummary, runController } from "#events";
import { historyController, withSample } from "#functions/operator/screen/history.ts";
import { createStories } from "#functions/operator/story.ts";
import { screenOf } from "../scaling/operator.ts";
import { alike, minutes, startSite } from "../scaling/site.ts";

test("the screen announces a sleep, shows it with its undo, and remembers who was awake", async () => {
  const site = await startSite({ machines: alike(2), scale: { min: 1 } });
  const { clock, ports, runtime, worker } = site;
  const screen = screenOf(site);
  for (const _worker of [1, 2]) onTestFinished(runController(runtime, historyController(runtime, ports, "UTC")));
  await clock.sleep(5 * minutes);
  expect((await screen.board()).next).toContainEqual(expect.objectContaining({ delay: "keep" }));

  await clock.sleep(20 * minutes);
  const { history, machines, runs } = await screen.board();
  const { id = "", lamps } = machines.find(({ state }) => state === "asleep") ?? {};
  expect(lamps?.slice(0, 2)).toEqual(["on", "off"]);
  expect(runs.filter(({ undo }) => undo)).toMatchObject([{ key: id, function: "sleep", status: "ok", undo: "wake" }]);
  expect(history.awake.map(([, awake]) => awake)).toEqual([2, 1]);
  expect((await screen.machine(id)).powered.map(([, on]) => on)).toEqual([1, 0]);

  await worker.accept({ type: "wake-requested", data: { machine: id, for: "2h" }, origin: "operator", source: "test", actor: "sam" });
  await clock.sleep(8 * minutes);
  expect((await screen.machine(id)).runs.flatMap(({ undo }) => undo ?? [])).toEqual(["sleep"]);
  expect(await screen.findRuns(`${id} WAKE`)).toMatchObject([{ function: "wake" }]);

  await worker.accept({ type: "wake-requested", data: { machine: id }, origin: "operator", source: "test", actor: "sam" });
  await clock.sleep(minutes);
  const own = (await screen.board()).runs.filter(({ key }) => key === id);
  expect(own.slice(0, 2)).toMatchObject([{ says: `${id} was not woken`, isNeedless: true }, { undo: "sleep" }]);
});

test("the card and the tile of a lost machine count from its last sign of life", async () => {
  const site = await startSite({ machines: alike(1), scale: { min: 1 } });
  const [{ name }] = site.ports.inventory.machines();
  const silentSince = site.clock.now() - 40_000;
  await createIncidents(site.runtime.store).open(name, "silent", site.clock.now(), { silentSince });
  const { down, machines } = await screenOf(site).board();
  expect([down[0].since, machines[0].since]).toEqual([silentSince, silentSince]);
});

test("a graph keeps one day, and claims nothing about the time in which Lightsout did not run", () => {
  let series: Series = [];
  for (let index = 0; index < 1000; index += 1) series = withSample(series, index, index * 5 * minutes);
  expect(series).toHaveLength(289);
  expect(withSample([[0, 300]], 300, 60 * minutes, 10 * minutes).flat()).toEqual([0, 300, 15 * minutes, null, 60 * minutes, 300]);
});

test("lists tell who ordered a run and why, and an upgrade that touched no machine says so", async () => {
  const site = await startSite({ machines: alike(3), scale: { idle: "10h" } });
  const screen = screenOf(site);
  const cycle = await site.say("power-cycle", { machine: "gpu-1", reason: "new firmware" }, { actor: "sam" });
  await site.ended(cycle);
  const told = { says: "gpu-1 was power-cycled", cause: "requested by sam: new firmware" };
  const { boots, runs } = await screen.machine("gpu-1");
  const details = await screen.run(cycle);
  expect([(await screen.board()).runs[0], runs[0], details, ...(await screen.findRuns("cycle"))]).toMatchObject([told, told, told, told]);
  expect(boots).toMatchObject([{ cold: true, run: cycle, tookMs: expect.any(Number) }]);
  expect(details.steps.filter(({ proves }) => proves).map(({ seen }) => seen)).toEqual(["Ready, with 1 GPU"]);

  const rollout = await site.say("rollout-requested", { pool: "workers" });
  await site.ended(rollout);
  expect(await screen.run(rollout)).toMatchObject({
    says: "The pool workers was not upgraded",
    reason: expect.stringContaining("already run"),
  });
});

test("a tile has the trust in force, as soon as it changes", async () => {
  const site = await startSite({ machines: alike(3), scale: { idle: "10h" } });
  Object.assign(site.ports.capacity, { needsDrills: true });
  const screen = screenOf(site);
  await site.say("trust-changed", { scope: "pool", name: "workers", trust: "auto" });
  await site.say("trust-changed", { scope: "machine", name: "gpu-2", trust: "observe" });
  const drill = await site.say("drill-requested", { machine: "gpu-3", now: true });
  await site.answer(drill, true);
  await site.ended(drill);
  expect((await screen.board()).machines.map(({ trust, trustLowered }) => [trust, trustLowered])).toEqual([
    ["ask", true],
    ["observe", undefined],
    ["auto", undefined],
  ]);
});

test("a tile has the running and the declared versions, also while its machine sleeps", async () => {
  const site = await startSite({ machines: alike(3), scale: { idle: "10h" } });
  await site.clock.sleep(minutes);
  await site.ended(await site.say("upgrade-requested", { machine: "gpu-1", version: "v1.13.10" }));
  await site.ended(await site.say("sleep-requested", { machine: "gpu-1" }));
  const [asleep, other] = (await screenOf(site).board()).machines.map(({ versions }) => versions);
  expect(asleep).toMatchObject({ talos: { running: "v1.13.10", declared: "v1.13.9" }, lastKnown: true, drift: expect.any(String) });
  expect([other?.talos.running, other?.drift]).toEqual(["v1.13.9", undefined]);
});

test("the cause of a run that was listed before its journal began is read again", async () => {
  const site = await startSite({ machines: alike(3), scale: { idle: "10h" } });
  const run = await site.say("drill-requested", { machine: "gpu-1", now: true });
  await site.until("it asks", async () => (await site.summary(run))?.status === "asking");
  const summary = (await site.summary(run)) as RunSummary;
  const story = createStories(site.runtime, site.worker.runs);
  await story({ ...summary, subject: "drill.unwritten" });
  expect((await story(summary)).cause.text).toBe("requested by alice");
});

test("in a mass failure, the board has a few cards, and every other machine has its card on its own page", async () => {
  const site = await startSite({ machines: alike(6), scale: { idle: "10h" } });
  const screen = screenOf(site);
  const databases = ["a", "b", "c", "d"].map((name) => ({ name, owner: `StatefulSet/${name}` }));
  const replaced = { name: "web", owner: "Deployment/web", evicted: true };
  for (const machine of site.world.machines().slice(0, 5)) {
    machine.pods = [{ name: "agent", daemonSet: true }, replaced, ...databases];
    machine.hang();
    await site.runtime.incidents.open(machine.name, "it hangs", site.clock.now());
  }
  await site.say("hold-requested", { scope: "machine", name: "gpu-1", reason: "new fan" });
  await site.clock.sleep(minutes);
  const pods = { names: ["default/a", "default/b", "default/c"], total: 4 };
  expect((await screen.board()).down).toMatchObject(["gpu-2", "gpu-3", "gpu-4"].map((machine) => ({ machine, pods })));
  expect((await screen.machine("gpu-5")).down).toMatchObject({ pods });
  expect((await screen.machine("gpu-6")).down).toBeUndefined();

  site.ports.cluster.podsWithOwners = () => new Promise(() => undefined);
  await site.clock.sleep(minutes);
  expect((await screen.board()).down).toHaveLength(3);
});
