// The template of `functions new --template nightly`, edited as the guide says, with the default budgets and every guard.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { newFunction } from "#config/commands/init/function.ts";
import { loadFunctions } from "#config/wire/functions.ts";
import { functionSchedules, schedulesController } from "#config/wire/schedules.ts";
import { createMemoryStore, dayMs, hourMs, runController } from "#events";
import { createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";
import { assemble } from "../assemble.ts";
import { rack } from "../rig.ts";

const six = rack.slice(0, 6);
const [first] = six;
const except = (name: string) => six.filter((other) => other !== name);

async function loadTemplate() {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-nightly-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { file } = await newFunction({ folder, name: "nightly", template: "nightly" });
  const source = readFileSync(file, "utf8");
  writeFileSync(file, source.replace('["worker-01", "vm-01"]', JSON.stringify(six)).replace('"UTC"', '"Europe/Berlin"'));
  return await loadFunctions(folder);
}

/** The time at which Berlin's clocks show this hour, on a day counted from 15 March. They go forward in the night before day 14. */
const berlin = (day: number, hour: number) => Date.parse("2026-03-15T00:00:00Z") + day * dayMs + (hour - (day < 14 ? 1 : 2)) * hourMs;

test("a wrong name fails the run, after the other machines got their requests", async () => {
  const time = createFakeTime({ turns: 0 });
  const { ports } = createFakeWorld(time.clock(), { machines: except(first) });
  const nightly = (await loadTemplate()).find(({ id }) => id === "nightly");
  const { lines, reason, status } = await testRun(nightly, { data: {}, ports: { ...ports }, time });
  expect([status, reason, lines]).toEqual(["failed", expect.stringContaining(first), expect.arrayContaining(['done "on gpu-06"'])]);
});

test("six machines are off on 30 nights and on each morning, across restarts, daylight saving time, a hold and a manual power on", async () => {
  const functions = await loadTemplate();
  const time = createFakeTime({ turns: 0 });
  const wallOffsetMs = berlin(0, 21) - time.clock().now();
  const clock = time.clock({ wallOffsetMs });
  const store = createMemoryStore({ clock });
  const world = createFakeWorld(clock, { machines: rack });

  async function start() {
    const own = time.clock({ wallOffsetMs });
    const { worker } = assemble({ store, clock: own, world, functions });
    await worker.start();
    const schedules = { schedules: functionSchedules(functions), timezone: "UTC", site: "test", accept: worker.accept, clock: own };
    const stopSchedules = runController(worker.runtime, schedulesController(schedules));
    return { worker, kill: () => own.kill(), stop: () => stopSchedules().then(() => worker.stop()) };
  }
  let instance = await start();
  onTestFinished(() => [instance, clock].forEach((one) => void one.kill()));
  const say = (type: string, data: object) => instance.worker.accept({ type, data, origin: "operator", source: "test", actor: "alice" });
  const off = () => rack.filter((name) => world.machine(name).power() === "off");
  async function settle() {
    do await clock.sleep(20_000);
    while ((await instance.worker.runs.open()).length > 0);
  }
  /** No instance runs in the idle hours, so they cost nothing, and each tick follows a restart. */
  async function skipTo(at: number) {
    await instance.stop();
    await clock.sleep(at - clock.now());
    instance = await start();
  }
  /** A tick that comes an hour early would be caught up at the start, and one that comes late would leave the machines as they are. */
  async function tick(at: number, meanwhile?: () => Promise<unknown>) {
    const before = off();
    await skipTo(at - 10_000);
    await clock.sleep(9000);
    expect([off(), await instance.worker.runs.open()]).toEqual([before, []]);
    await clock.sleep(3000);
    await meanwhile?.();
    await settle();
  }
  const reload = () => skipTo(clock.now());
  async function crash() {
    instance.kill();
    instance = await start();
  }

  await settle();
  for (let day = 0; day < 30; day++) {
    const isHeld = day === 4;
    if (isHeld) await say("hold-requested", { scope: "machine", name: first, reason: "long job" });
    await tick(berlin(day, 22), { 1: reload, 2: crash }[day]);
    expect(off(), `night ${day}`).toEqual(isHeld ? except(first) : six);
    if (isHeld) await say("hold-released", { scope: "machine", name: first });
    if (day === 7) {
      await say("power-on-requested", { machine: first });
      await settle();
      await reload();
      await settle();
      expect(off(), "after a manual power on").toEqual(except(first));
    }

    if (day === 9) await skipTo(berlin(day + 1, 11)).then(settle);
    else await tick(berlin(day + 1, 6), { 2: reload, 3: crash }[day]);
    const serving = rack.filter((name) => world.machine(name).isReady() && !world.machine(name).node.unschedulable);
    expect(serving, `morning ${day + 1}`).toEqual(rack);
  }
  expect(rack.map((name) => world.machine(name).did.on)).toEqual([29, 30, 30, 30, 30, 30, 0, 0, 0, 0]);
  expect(world.violations()).toEqual([]);
});
