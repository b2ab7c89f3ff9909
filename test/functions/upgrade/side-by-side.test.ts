import { expect, test } from "vitest";
import { countOf } from "#functions/shared/rules/upgrade/rollout-plan.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { controlPlanes } from "../clusters.ts";
import { lastOf, type Rig, startRig } from "../rig.ts";

const to = "v1.14.0";
const workers = (count, pool = "w") => Array.from({ length: count }, (_, index) => ({ name: `${pool}-${index + 1}`, pool }));

async function start(machines, limits, more = {}) {
  const policy = { upgrade: { soak: "1m", within: "20m", ...limits }, ...more };
  return await startRig({ machines, etcd: machines.some(({ role }) => role), functions: [rollout, upgrade], policy });
}

async function approved(rig: Rig) {
  const run = await rig.say("rollout-requested", { version: to });
  await rig.answer(run, true);
  return run;
}

/** Every set of machines that was out of service together, until the run has ended. */
async function awayDuring(rig: Rig, run: string) {
  const seen = new Map<string, string[]>();
  const look = async () => {
    const away = rig.world.machines().flatMap((one) => (one.node.unschedulable || !one.isReady() ? one.name : []));
    seen.set(away.join(), away);
    return (await rig.summary(run))?.status === "finished";
  };
  await rig.until("it ends", look, 3 * 3_600_000);
  return [...seen.values()];
}

const most = (sets: string[][]) => Math.max(...sets.map(({ length }) => length));
const upgraded = (rig: Rig) => rig.world.machines().flatMap(({ did, name }) => (did.upgrade > 0 ? name : []));

test("workers go side by side after their canary, and control planes alone", async () => {
  const rig = await start([...controlPlanes, ...workers(8)], { maxUnavailable: { percent: 40 } });
  const run = await approved(rig);
  const away = await awayDuring(rig, run);
  expect(await rig.ended(run)).toBe("ok");
  expect(most(away)).toBe(3);
  expect(most(away.filter((set) => set.some((name) => name === "w-1" || name.startsWith("cp"))))).toBe(1);
  expect(rig.world.machines().map(({ did }) => did.upgrade)).toEqual(Array(11).fill(1));
  expect(rig.world.violations()).toEqual([]);
});

test("a pool's limit replaces the site's, and machines under different limits are not away together", async () => {
  const mixed = workers(5, "a").flatMap((one, index) => [one, workers(5, "b")[index]]);
  const rig = await start(mixed, { maxUnavailable: 2, pools: new Map([["b", { maxUnavailable: 4 }]]) });
  const away = await awayDuring(rig, await approved(rig));
  const of = (pool: string) => away.filter((set) => set.some((name) => name.startsWith(pool)));
  expect([most(of("a")), most(of("b"))]).toEqual([2, 4]);
  expect(of("a").filter((set) => of("b").includes(set))).toEqual([]);
});

test("after a failure no machine begins, and those under way end", async () => {
  const rig = await start(workers(8), { maxUnavailable: 3 });
  rig.world.machine("w-3").system.faults.pullFails = "manifest unknown";
  const run = await approved(rig);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toMatch(/w-3: failed: .*Upgraded: w-1, w-2, w-4\. Not started: w-5, w-6, w-7, w-8/);
  expect(rig.world.machines().filter((one) => !one.isReady() || one.node.unschedulable)).toEqual([]);
});

test("a machine that is down for another reason counts, unless it is held", async () => {
  const rig = await start(workers(9), { maxUnavailable: 3 });
  const run = await approved(rig);
  rig.world.machine("w-9").host.sick = "PLEG is not healthy";
  expect(most(await awayDuring(rig, run))).toBe(3);

  const other = await start(workers(4), {});
  const waiting = await approved(other);
  await other.until("the canary is back", () => other.world.machine("w-1").did.uncordon === 1);
  other.world.machine("w-4").host.sick = "PLEG is not healthy";
  await other.clock.sleep(1_200_000);
  expect(upgraded(other)).toEqual(["w-1"]);
  await other.say("hold-requested", { scope: "machine", name: "w-4", reason: "new fans" });
  expect(await other.ended(waiting)).toBe("ok");
  expect(upgraded(other)).toEqual(["w-1", "w-2", "w-3"]);
});

test.each([
  [undefined, 1],
  [3, 3],
])("with storage that cannot be checked and maxUnavailable %s, %i go at a time", async (maxUnavailable, atOnce) => {
  const rig = await start(workers(4), { maxUnavailable });
  rig.ports.storage.health = async () => ({ healthy: true, unchecked: true, why: "Piraeus" });
  expect(most(await awayDuring(rig, await approved(rig)))).toBe(atOnce);
});

test("with replicated storage one machine goes at a time, and the question does not promise more", async () => {
  const rig = await start(workers(4), { maxUnavailable: 3 });
  rig.world.storage.replicated = true;
  const run = await approved(rig);
  expect(most(await awayDuring(rig, run))).toBe(1);
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.journal(run)).find(({ is }) => is === "asked")).toMatchObject({
    ask: expect.stringMatching(/canary\? A machine whose/),
  });
});

test.each([
  [4, 2],
  [6, 1],
])("a pool of 6 that keeps %i awake gives %i at a time", async (min, atOnce) => {
  const scale = new Map([["w", { minAt: () => min, idle: "1h", airing: "7d", drain: false, node: "keep", by: "lightsout" }]]);
  const rig = await start(workers(6), { maxUnavailable: 5 }, { scale });
  const run = await approved(rig);
  expect(most(await awayDuring(rig, run))).toBe(atOnce);
  expect(await rig.ended(run)).toBe("ok");
});

test("no machine joins during quiet hours, and the rollout goes on after them", async () => {
  let until: number | undefined;
  const quietUntil = (now: number) => (until !== undefined && now < until ? until : undefined);
  const rig = await start(workers(7), { maxUnavailable: 3 }, { hasQuiet: true, quietUntil });
  const run = await approved(rig);
  await rig.until("three are cordoned", () => rig.world.machine("w-4").did.cordon === 1);
  until = rig.clock.now() + 48 * 3_600_000;
  await rig.clock.sleep(47 * 3_600_000);
  expect(upgraded(rig)).toEqual(["w-1", "w-2", "w-3", "w-4"]);
  expect(await rig.runsOf("w-5")).toEqual([]);
  await rig.clock.sleep(3_600_000);
  expect(await rig.ended(run)).toBe("ok");
});

test("a rollout that must ask does so for one machine too", async () => {
  const rig = await start(workers(3), {});
  const run = await rig.say("rollout-requested", { machines: ["w-2"], version: to, ask: true });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  expect((await rig.summary(run))?.reason).toBe("Upgrade w-2 to Talos v1.14.0? A machine whose reboot hangs is power-cycled once.");
  await rig.answer(run, true);
  await rig.ended(run);
  expect(upgraded(rig)).toEqual(["w-2"]);
});

test("a share is rounded down, but lets one machine go", () => {
  expect([5, 19, 200].map((machines) => countOf({ percent: 10 }, machines))).toEqual([1, 1, 20]);
  expect(countOf({ percent: 29 }, 100)).toBe(29);
});

test("an upgrade waits a minute for a drained pod's volume, and then continues", async () => {
  const rig = await start(workers(2), {});
  const box = rig.world.machine("w-1");
  Object.assign(box, { pods: [{ name: "db-0", owner: "StatefulSet/db", volumes: ["pvc-1"] }], volumes: ["pvc-1"] });
  box.host.volumesStuck = true;
  const run = await rig.say("upgrade-requested", { machine: "w-1", version: to });
  await rig.until("it is drained", () => box.pods.length === 0);
  const before = { ...box.did };
  await rig.clock.sleep(45_000);
  expect([box.did, box.isReady()]).toEqual([before, true]);
  expect(await rig.ended(run)).toBe("ok");
});
