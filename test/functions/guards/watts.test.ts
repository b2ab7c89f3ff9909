import { expect, onTestFinished, test } from "vitest";
import { powerController } from "#adapters/power/watcher.ts";
import { type ActIntent, createMemoryStore, type EventStore, type GuardSources, powerKey, runController, wattsKey } from "#events";
import { wattsGuard } from "#functions/guards/watts.ts";
import powerOn from "#functions/power/power-on.ts";
import { preflightRun } from "#functions/shared/rules/acts.ts";
import { createWattsBudget } from "#functions/shared/rules/watts.ts";
import { crashEverywhere, createFakeWorld, type FakeWorld } from "#functions/testing/mod.ts";
import { notTheSameLookAgain } from "../everywhere.ts";
import { shows, startRig } from "../rig.ts";

const off = (name: string) => ({ name, watts: 500, off: true });
const seenOff = ({ kv }: EventStore, machine: string) => kv.put("seen", powerKey(machine), { machine, state: "off" }, 0);
const intentOf = (machine: string) =>
  ({ machine, run: `run-${machine}`, verb: "power-on", function: powerOn, observed: { is: "not-done" } }) as unknown as ActIntent;

/** `a` is on, `b` and `c` are off, and each draws 500 W. */
async function start(limit: number) {
  const rig = await startRig({
    machines: [{ name: "a", watts: 500, offFor: "5m" }, off("b"), off("c")],
    policy: { watts: { limit } },
    watch: true,
  });
  const { runtime, world } = rig;
  onTestFinished(
    runController(
      runtime,
      powerController({ power: world.ports.power, machines: () => ["a", "b", "c"], isMetered: (name) => name !== "c", runtime }),
    ),
  );
  await rig.clock.sleep(200_000);
  return rig;
}

test("an unknown draw counts as the largest of the pool, or as 1,000 W, and each rack has its own limit", () => {
  const take = createWattsBudget({ perRack: 900 }, [
    { name: "a", pool: "gpu", rack: "r1", most: 600, isOn: true },
    { name: "b", pool: "gpu", rack: "r1", isOn: false },
    { name: "c", pool: "gpu", rack: "r2", isOn: false },
    { name: "d", pool: "new", rack: "r2", isOn: false },
  ]);
  expect(take("b")).toContain(
    "b may draw 600 W and the machines that are on in rack r1 may draw 600 W, but watts.perRack is 900 W. The draw of b is an estimate",
  );
  expect([take("a"), take("c"), take("c")]).toEqual([undefined, undefined, undefined]);
  expect(take("d")).toContain("1000 W and the machines that are on in rack r2 may draw 600 W");
});

test("a list counts the fleet once, and judges each machine beside the others", async () => {
  const { ports, runtime } = await start(900);
  let counts = 0;
  const machines = () => {
    counts += 1;
    return ports.inventory.machines();
  };
  const guard = wattsGuard({ limit: 900 }, runtime, { ...ports, inventory: { ...ports.inventory, machines } });
  const says = [];
  for (const name of ["a", "b", "c"]) says.push((await guard.preview({ ...intentOf(name), run: preflightRun })).says);
  expect({ says, counts }).toEqual({ says: ["allow", "wait", "wait"], counts: 1 });
});

test("a machine whose BMC has reported a false Off counts as on", async () => {
  const { clock, ports, runtime } = await start(1000);
  const verdict = async () => (await wattsGuard({ limit: 1000 }, runtime, ports).preview(intentOf("c"))).says;
  expect(await verdict()).toBe("allow");
  const { revision, value } = await runtime.store.kv.get("seen", powerKey("b"));
  await runtime.store.kv.put("seen", powerKey("b"), { ...value, disproved: {} }, revision);
  await clock.sleep(1000);
  expect(await verdict()).toBe("wait");
});

test("stores real changes of the draw, and ignores impossible readings", async () => {
  const { clock, runtime, world } = await start(1000);
  const stored = (name: string) => runtime.store.kv.get("capacity", wattsKey(name));
  const after = async (...readings: number[]) => {
    world.ports.power.of("a").powerReading = async () => (readings.length > 1 ? readings.shift() : readings[0]) ?? 0;
    await clock.sleep(300_000);
    return stored("a");
  };
  expect((await stored("b"))?.value).toEqual({ now: 6, standby: 6 });
  expect(await stored("c")).toBeUndefined();
  expect(await stored("a")).toEqual(await after(177));
  expect((await after(65_535))?.value).toEqual({ most: 180 });
  expect((await after(9999, 400, 200))?.value).toEqual({ now: 200, most: 400 });
  expect((await after(5000))?.value).toEqual({ now: 5000, most: 5000 });
});

test("a machine waits, and people are told, until another is switched off", async () => {
  const rig = await start(1000);
  expect(await rig.ended(await rig.say("power-on-requested", { machine: "b" }))).toBe("ok");
  const run = await rig.say("power-on-requested", { machine: "c" });
  await rig.until("it is listed", async () => (await rig.runtime.attention.all()).some(({ id }) => id === "held/watts"));
  expect(rig.world.machine("c").writes).toEqual([]);
  await rig.say("power-off-requested", { machine: "b" });
  expect(await rig.ended(run)).toBe("ok");
});

test("a machine keeps its share during a power cycle, and comes on again although the limit is exceeded", async () => {
  const rig = await start(500);
  await shows(rig, await rig.say("power-on-requested", { machine: "b" }), "watts.limit is 500 W");
  const cycle = await rig.say("power-cycle", { machine: "a" });
  await rig.clock.sleep(210_000);
  expect(rig.world.machine("a").power()).toBe("off");
  rig.world.machine("c").press("on");
  expect(await rig.ended(cycle)).toBe("ok");
  expect(rig.world.machine("b").writes).toEqual([]);
});

test("an order to stay off frees the share of a machine whose power was cut", async () => {
  const rig = await start(500);
  const run = await rig.say("power-on-requested", { machine: "b" });
  await rig.say("power-cycle", { machine: "a" });
  await rig.clock.sleep(120_000);
  await rig.say("power-off-requested", { machine: "a" });
  expect(await rig.ended(run)).toBe("ok");
});

test("a machine that is retired while its power is cut gives up its share", async () => {
  const rig = await start(500);
  const cycle = await rig.say("power-cycle", { machine: "a" });
  await rig.clock.sleep(120_000);
  await rig.say("run-cancel-requested", { run: cycle, reason: "it smokes" });
  await rig.say("node-retired", { machine: "a" });
  await rig.say("power-on-requested", { machine: "b" });
  await rig.clock.sleep(120_000);
  expect(rig.world.machine("b").power()).toBe("on");
});

test("a person corrects a false peak that keeps machines off", async () => {
  const rig = await start(1000);
  for (const idle of [1900, 180]) {
    rig.world.machine("a").host.watts.idle = idle;
    await rig.clock.sleep(120_000);
  }
  const run = await rig.say("power-on-requested", { machine: "b" });
  await shows(rig, run, "the machines that are on may draw 1900 W");
  await rig.say("peak-corrected", { machine: "a", watts: 450 });
  expect(await rig.ended(run)).toBe("ok");
});

test("a preview shows the limit, and reserves nothing", async () => {
  const { runtime, world } = await start(1000);
  const preview = async (limit: number) => (await wattsGuard({ limit }, runtime, world.ports).preview?.(intentOf("b")))?.says;
  expect([await preview(999), await preview(1000)]).toEqual(["wait", "allow"]);
  expect(await runtime.store.kv.get("capacity", "watts-shares.now")).toBeUndefined();
});

test("a run with a share waits if somebody has switched another machine on since, and the later share yields", async () => {
  const { clock, runtime, world } = await startRig({ machines: ["a", "b", "c"].map(off) });
  onTestFinished(runController(runtime, powerController({ power: world.ports.power, machines: () => ["a", "b", "c"], runtime })));
  await clock.sleep(200_000);
  const claims = { holder: async (name) => ({ run: `run-${name}` }) };
  const guard = wattsGuard({ limit: 1000 }, { ...runtime, claims }, world.ports);
  const verdicts = async () => [(await guard.check(intentOf("a"))).says, (await guard.check(intentOf("b"))).says];
  expect([await verdicts(), await verdicts()].flat()).toEqual(["allow", "allow", "allow", "allow"]);
  world.machine("c").press("on");
  await clock.sleep(600_000);
  expect(await verdicts()).toEqual(["allow", "wait"]);
});

test("three workers that reserve at once among 1,200 machines fill the limit exactly", async () => {
  const names = Array.from({ length: 1200 }, (_, index) => `m-${index}`);
  const { runtime, world } = await startRig({ machines: names.map(off) });
  for (const name of names) await seenOff(runtime.store, name);
  const asked = [0, 30, 60].flatMap((from) => {
    const guard = wattsGuard({ limit: 20_000 }, runtime, world.ports);
    return names.slice(from, from + 30).map((name) => guard.check(intentOf(name)));
  });
  expect((await Promise.all(asked)).filter(({ says }) => says === "allow")).toHaveLength(40);
});

test("wherever the worker crashes, the machine comes on once and has one share", async () => {
  const histories = await crashEverywhere<{ world: FakeWorld; store: EventStore }>(
    powerOn,
    {
      store: async (clock) => createMemoryStore({ clock }),
      world: (clock, store) => ({ world: createFakeWorld(clock, { machines: [off("a")] }), store }),
      ports: ({ world }) => ({ ...world.ports }),
      guards: (runtime: GuardSources["runtime"], { world }) => [wattsGuard({ limit: 500 }, runtime, world.ports)],
      data: { machine: "a" },
    },
    () => undefined,
    { at: notTheSameLookAgain(3) },
  );
  expect(histories.length).toBeGreaterThan(20);
  for (const {
    hit,
    status,
    world: { store, world },
  } of histories) {
    expect([status, world.machine("a").did.on], hit?.label).toEqual(["ok", 1]);
    expect((await store.kv.get("capacity", "watts-shares.now"))?.value, hit?.label).toMatchObject([{ machine: "a" }]);
  }
});
