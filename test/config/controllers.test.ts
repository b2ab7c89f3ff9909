import { expect, onTestFinished, test } from "vitest";
import { exposition } from "#adapters/http/metrics.ts";
import { createArms } from "#adapters/netboot/arms.ts";
import { type Controller, controllerHealth, controllerSources, createAttention, isBroken, isLeader } from "#events";
import { createFakeUps } from "#functions/testing/mod.ts";
import { assemble } from "../functions/assemble.ts";
import { only, startControllers } from "../functions/controllers.ts";
import { nothing, startSite } from "../functions/repair/site.ts";
import { type Rig, startRig } from "../functions/rig.ts";
import { scaleOf } from "../functions/scaling/site.ts";

const minutes = 60_000;
const faults = {
  fails: { run: () => Promise.reject(new TypeError("a bug")), why: "a bug" },
  hangs: { run: () => new Promise<never>(() => undefined), why: expect.stringContaining("no progress") },
};

const listed = async ({ runtime }: Rig) => (await runtime.attention.all()).filter(({ kind }) => kind === "controller");
const isClear = async (rig: Rig) => (await listed(rig)).length === 0 && !controllerHealth(rig.runtime).some(isBroken);

/** A site that needs every controller. `broken` replaces their methods, by "<controller> <method>". */
async function startAll() {
  const supply = { name: "ups", device: createFakeUps(), feeds: new Set(["a"]), off: [], back: { after: "5m" } };
  const machines = [
    { name: "a", gpus: 1, repair: "restart", recordConsole: true } as const,
    { name: "cp", role: "control-plane", pool: "control" } as const,
    { name: "pve1", hypervisor: { node: "pve1" }, alive: "tcp://192.0.2.1:8006" },
  ];
  const rig = await startRig({ machines, supplies: [supply], policy: { scale: scaleOf({ min: 1 }) } });
  rig.world.api.watchMs = 10_000;
  const controllers: Controller[] = [];
  const broken = new Map<string, () => Promise<never>>();
  const adapt = (controller: Controller) => {
    controllers.push(controller);
    const breakable = (method: string) =>
      controller[method] && ((round) => (broken.get(`${controller.name} ${method}`) ?? controller[method])(round));
    return { ...controller, reconcile: breakable("reconcile"), problems: breakable("problems") };
  };
  const arms = createArms({ kv: rig.runtime.store.kv, clock: rig.clock });
  onTestFinished(await startControllers(rig, { adapt, arms, config: { drift: { schedule: "0 3 * * *" } } }));
  await rig.clock.sleep(minutes);
  return { rig, controllers, broken };
}

test.for([
  ["reconcile", "fails"],
  ["reconcile", "hangs"],
  ["problems", "fails"],
  ["problems", "hangs"],
] as const)("each controller whose %s %s is listed within 15 minutes, until it works again", async ([method, fault]) => {
  const { broken, controllers, rig } = await startAll();
  expect(controllers.length).toBeGreaterThanOrEqual(20);
  for (const { name } of controllers.filter((controller) => controller[method])) {
    broken.set(`${name} ${method}`, faults[fault].run);
    const inMemory = () => controllerHealth(rig.runtime).filter(isBroken);
    const isKnown = async () => (await listed(rig)).length > 0;
    await rig.until(`${name} is listed`, isKnown, 15 * minutes);
    expect(inMemory()).toMatchObject([{ name }]);
    expect(await listed(rig)).toMatchObject([{ id: `controller/${name}`, why: faults[fault].why }]);
    broken.clear();
    await rig.until(`${name} is cleared`, () => isClear(rig), 10 * minutes);
  }
});

test("the controllers declare their stored sources, which are derived, and which outlive the worker", async () => {
  const { controllers } = await startAll();
  const namesWith = (trait: string) => controllers.filter((controller) => controller[trait]).map(({ name }) => name);
  const renamed = controllers.flatMap(({ name, source = name }) => (source === name ? [] : `${name}: ${source}`));
  expect(renamed).toEqual(["recovery: cluster", "scaling: capacity"]);
  expect(namesWith("isDerived")).toEqual(["proofs", "recovery", "workloads", "blackout", "firmware-drift", "gpus", "drift"]);
  expect(namesWith("outlivesWorker")).toEqual(["store-health", "power", "talos", "gpus", "ups", "ups-storage", "attention"]);
});

test("the entries of a controller that is switched off end, and those of an unknown source stay", async () => {
  const rig = await startRig({ machines: ["a"] });
  const { attention } = rig.runtime;
  for (const source of [...controllerSources, "unknown"]) {
    await attention.sync(source, [{ id: `old/${source}`, severity: "news", what: "An old problem", machines: [], commands: [] }]);
  }
  expect(await attention.all()).toHaveLength(controllerSources.length + 1);
  onTestFinished(await startControllers(rig, { watchesCluster: false, adapt: only(["attention"]) }));
  await rig.clock.sleep(minutes);
  expect(await attention.all()).toMatchObject([{ id: "old/unknown" }]);
});

test("a controller that fails on an instance that does not lead is listed, and its metric is 0", async () => {
  const rig = await startRig({ machines: ["a"] });
  const other = assemble({ store: rig.runtime.store, clock: rig.clock, world: rig.world, functions: [] });
  await other.worker.start();
  onTestFinished(other.worker.stop);
  const [leader, follower] = (await isLeader(rig.runtime)) ? [rig, other] : [other, rig];
  const adapt = (controller: Controller) => (controller.name === "power" ? { ...controller, reconcile: faults.fails.run } : controller);
  onTestFinished(await startControllers(leader));
  onTestFinished(await startControllers(follower, { adapt }));
  await rig.clock.sleep(15 * minutes);
  expect(await leader.worker.runtime.attention.all()).toMatchObject([{ id: "controller/power", severity: "urgent" }]);
  const figures = { upToDate: true, controllers: controllerHealth(follower.worker.runtime) };
  const text = (await Array.fromAsync(exposition(figures, { site: "test", version: "0" }))).join("");
  expect(text).toContain('lightsout_controller_up{controller="power"} 0');
  expect(text).toContain('lightsout_controller_last_success_timestamp_seconds{controller="recovery"} 1767226');
  expect(text).not.toContain('controller="drift"');
});

/** Rejects the writes of keys with this prefix. Returns the fix. */
function failWrites({ runtime: { store } }: Rig, prefix: string) {
  const { put } = store.kv;
  store.kv.put = (bucket, key, ...rest) =>
    key.startsWith(prefix) ? Promise.reject(new Error("write refused")) : put(bucket, key, ...rest);
  return () => Object.assign(store.kv, { put });
}

test("while health records cannot be written, that is listed, and the repair follows the fix", async () => {
  const { box, done, pass, rig, serves } = await startSite({ repair: "power-cycle" });
  const fix = failWrites(rig, "health.");
  box.sickness.begin("hung-runtime");
  await pass(15);
  expect(await listed(rig)).toMatchObject([{ id: "controller/diagnosis", severity: "urgent", why: "write refused" }]);
  expect(done()).toEqual(nothing);
  fix();
  await rig.until("it is repaired", () => done().off === 1 && serves());
  expect(await listed(rig)).toEqual([]);
});

test.for([
  ["power", "power.w1"],
  ["talos", "w1"],
  ["gpus", "gpus.w1"],
  ["baseline", "baseline.w1"],
])("the %s controller does not swallow a failed write for one machine", async ([name, key]) => {
  const rig = await startRig({ machines: [{ name: "w1", gpus: 1 }, "w2"] });
  const fix = failWrites(rig, key);
  onTestFinished(await startControllers(rig));
  await rig.clock.sleep(15 * minutes);
  expect(await listed(rig)).toMatchObject([{ id: `controller/${name}`, why: "write refused" }]);
  fix();
  await rig.until("it is cleared", () => isClear(rig), 5 * minutes);
});

test("a machine or a cluster that does not answer is no failure of a controller", async () => {
  const { rig } = await startAll();
  rig.world.machine("a").isolate();
  rig.world.machine("a").bmc.silent = true;
  rig.world.api.reachable = false;
  await rig.clock.sleep(30 * minutes);
  expect(controllerHealth(rig.runtime).filter(isBroken)).toEqual([]);
});

test("a quorum-loss controller that is stuck is urgent, although the API is down and no call to it returns", async () => {
  const { broken, rig } = await startAll();
  rig.world.api.reachable = false;
  await rig.clock.sleep(minutes);
  const { cluster } = rig.ports;
  for (const method of ["node", "nodes", "pods", "version", "now"]) cluster[method] = faults.hangs.run;
  broken.set("quorum-loss reconcile", faults.hangs.run);
  const entry = async () => (await listed(rig)).find(({ id }) => id === "controller/quorum-loss");
  await rig.until("it is listed", async () => (await entry()) !== undefined, 10 * minutes);
  expect(await entry()).toMatchObject({ severity: "urgent", what: expect.stringMatching(/hangs$/), why: faults.hangs.why });
});

test("the end of a store outage stores no entry of a controller", async () => {
  const rig = await startRig({ machines: [{ name: "a", gpus: 1 }] });
  const fix = failWrites(rig, "");
  onTestFinished(await startControllers(rig));
  await rig.clock.sleep(20 * minutes);
  expect(controllerHealth(rig.runtime).filter(isBroken).length).toBeGreaterThan(1);
  fix();
  const stored = createAttention(rig.runtime.store, rig.clock);
  await expect(
    rig.until("an entry", async () => (await stored.all()).some(({ kind }) => kind === "controller"), 10 * minutes),
  ).rejects.toThrow("not in");
});
