import { expect, onTestFinished, test } from "vitest";
import { handOverTimers } from "#events";
import { readGrace } from "#functions/recovery/controllers/grace.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { assemble } from "../assemble.ts";
import { only, startControllers } from "../controllers.ts";
import { rack, startRig } from "../rig.ts";
import { startSite } from "../scaling/site.ts";
import { fastSite } from "./fast-site.ts";

const watch = ["incidents", "recovery", "late-leases", "storms"];

/** Returns a function that reloads as `serve` does: the new instance starts before the old one stops. */
function reloader(rig, options = {}, names = watch) {
  let current = { worker: rig.worker, stop: rig.stopControllers };
  const close = async ({ stop, worker }) => {
    await stop();
    await worker.stop();
  };
  onTestFinished(() => close(current));
  return async () => {
    const next = assemble({ store: rig.runtime.store, clock: rig.clock, world: rig.world, functions: [nodeLost], ...options });
    handOverTimers(current.worker.runtime, next.worker.runtime);
    await next.worker.start();
    const old = current;
    current = { worker: next.worker, stop: await startControllers(next, { adapt: only(names) }) };
    await close(old);
  };
}

/** Hangs the machine, and returns the seconds until it is cut. */
async function secondsUntilCut({ clock }, box, everyFifteenSeconds = async () => undefined) {
  box.hang();
  for (let second = 1; second < 400; second += 1) {
    await clock.sleep(1000);
    if (box.did.off > 0) return second;
    if (second % 15 === 0) await everyFifteenSeconds();
  }
  return Number.POSITIVE_INFINITY;
}

test("repeated reloads during a hang delay neither its detection nor its recovery", async () => {
  const hang = async (reloads: boolean) => {
    const rig = await startRig({ machines: rack.slice(0, 3), functions: [nodeLost], watch, patience: "105s" });
    await rig.clock.sleep(60_000);
    const grace = await readGrace(rig.runtime.store);
    const seconds = await secondsUntilCut(rig, rig.world.machine("gpu-02"), reloads ? reloader(rig) : undefined);
    expect(await readGrace(rig.runtime.store)).toEqual(grace);
    return seconds;
  };
  const usual = await hang(false);
  expect(usual).toBeLessThan(130);
  expect(Math.abs((await hang(true)) - usual)).toBeLessThan(10);
});

test("repeated reloads keep the evidence for an early cut", async () => {
  const { box, rig } = await fastSite();
  expect(await secondsUntilCut(rig, box, reloader(rig, { written: {} }))).toBeLessThan(90);
});

/** Hangs the machine, and lets a second instance take its recovery over shortly before the early cut. Returns the site. */
async function handOverRecovery(options, meanwhile = (_box) => undefined) {
  const site = await fastSite(options);
  const { box, pass, rig } = site;
  const other = assemble({ store: rig.runtime.store, clock: rig.clock, world: rig.world, functions: [nodeLost], written: {} });
  onTestFinished(await startControllers(other, { adapt: only(["recovery", "late-leases"]) }));
  await pass(30);
  box.hang();
  await rig.until("the recovery begins", site.recovery);
  meanwhile(box);
  await pass(12);
  await other.worker.start();
  onTestFinished(() => other.worker.stop());
  await rig.stopControllers();
  await rig.worker.stop();
  expect(site.cuts()).toBe(0);
  return site;
}

test.each(["counter", "stage"])("another instance that takes a recovery over has its own evidence from a %s", async (kind) => {
  const { untilCut } = await handOverRecovery({ signal: { kind } });
  expect(await untilCut()).toBeLessThan(30);
});

test("another instance that takes a recovery over does not cut a machine that has begun to restart", async () => {
  const { box, cuts, rig } = await handOverRecovery({}, (hung) => hung.panic(0));
  await rig.until("it is back", () => box.isReady());
  expect(cuts()).toBe(0);
});

test("a reload during an outage of the API does not spare the grace period after it", async () => {
  const rig = await startRig({ machines: rack.slice(0, 3), functions: [nodeLost], watch });
  await rig.clock.sleep(60_000);
  rig.world.machine("gpu-02").hang();
  rig.world.api.reachable = false;
  await reloader(rig)();
  await rig.clock.sleep(120_000);
  rig.world.api.reachable = true;
  await rig.clock.sleep(30_000);
  expect(await rig.runtime.incidents.of("gpu-02")).toBeUndefined();
  await rig.clock.sleep(30_000);
  expect(await rig.runtime.incidents.of("gpu-02")).toMatchObject({ state: "open" });
});

test("repeated reloads do not keep an idle machine awake", async () => {
  const names = ["recovery", "power", "scaling"];
  const site = await startSite({ machines: ["idle"], watch: names });
  const reload = reloader(site, { functions: site.runtime.specs }, names);
  for (let count = 0; count < 3; count += 1) await site.clock.sleep(180_000).then(reload);
  expect(site.on()).toEqual(["idle"]);
  await site.clock.sleep(240_000);
  expect(site.on()).toEqual([]);
});
