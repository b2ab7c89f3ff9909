import { expect, test } from "vitest";
import { createMemoryStore, createSettings, type Hold, holdsCovering } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";

const place = { name: "gpu-01", pool: "gpus", rack: "a1" };
const hold = (scope: Hold["scope"], name: string, until?: string): Hold => ({
  ...{ scope, name, reason: "fans", by: "ana", since: "2026-01-01T00:00:00.000Z" },
  ...(until === undefined ? {} : { until }),
});

function start() {
  const clock = createFakeTime().clock();
  const store = createMemoryStore({ clock });
  return { clock, store, settings: createSettings(store) };
}

test.each([
  ["itself", hold("machine", "gpu-01")],
  ["its pool", hold("pool", "gpus")],
  ["its rack", hold("rack", "a1")],
  ["everything", hold("all", "the move to hall 2")],
])("a hold on %s covers a machine until it is released", async (_, given) => {
  const { clock, settings } = start();
  await settings.setHold(hold("machine", "gpu-02"));
  await settings.setHold(hold("all", "over", new Date(clock.now() - 1000).toISOString()));
  expect(await settings.holdOn(place, clock.now())).toBeUndefined();
  await settings.setHold(given);
  expect(await settings.holdOn(place, clock.now())).toEqual(given);
  expect(await settings.holds(clock.now())).toEqual(expect.arrayContaining([given, hold("machine", "gpu-02")]));
  expect(await settings.dropHold(given.scope, given.name)).toBe(true);
  expect(await settings.dropHold(given.scope, given.name)).toBe(false);
  expect(await settings.holdOn(place, clock.now())).toBeUndefined();
});

test("two holds on everything exist side by side", async () => {
  const { clock, settings } = start();
  await settings.setHold(hold("all", "the move"));
  await settings.setHold(hold("all", "the audit"));
  await settings.dropHold("all", "the move");
  expect(await settings.holds(clock.now())).toEqual([hold("all", "the audit")]);
});

test("a hold on everything that an earlier version wrote is still valid and can be released", async () => {
  const { clock, settings, store } = start();
  await store.kv.put("settings", "hold.all.move", { ...hold("all", "move") }, 0);
  expect(await settings.holdOn(place, clock.now())).toEqual(hold("all", "move"));
  expect(await settings.holds(clock.now())).toEqual([hold("all", "move")]);
  expect(await settings.dropHold("all", "move")).toBe(true);
  expect(await settings.holds(clock.now())).toEqual([]);
});

test("checking whether a machine is held lists the settings only once", async () => {
  const { clock, settings, store } = start();
  await settings.setHold(hold("machine", "gpu-01"));
  let lists = 0;
  const list: typeof store.kv.list = (bucket) => {
    lists += 1;
    return store.kv.list(bucket);
  };
  const counted = createSettings({ ...store, kv: { ...store.kv, list } });
  await counted.migrateHolds();
  for (let looks = 0; looks < 5; looks += 1) expect(await counted.holdOn(place, clock.now())).toBeDefined();
  expect(lists).toBe(1);
});

test("a release that is repeated gets its first start time, until its event is stored or a day has passed", async () => {
  const clock = createFakeTime().clock();
  const settings = createSettings(createMemoryStore({ clock }));
  const began = new Date(clock.now()).toISOString();
  expect(await settings.releaseBegins("one", clock.now())).toBeUndefined();
  expect(await settings.releaseBegins("one", clock.now() + 60_000)).toBe(began);
  await settings.releaseStored("one");
  expect(await settings.releaseBegins("one", clock.now())).toBeUndefined();
  await settings.forgetReleases(clock.now() + 1);
  expect(await settings.releaseBegins("one", clock.now())).toBeUndefined();
});

test("a thousand holds are not compared with each of a thousand machines", () => {
  let reads = 0;
  const names = Array.from({ length: 1000 }, (_, index) => `gpu-${index}`);
  const shared = [hold("rack", "a1"), hold("pool", "other"), hold("all", "restore")];
  const holds = [...shared, ...names.map((name) => hold("machine", name))].map(
    (one) => new Proxy(one, { get: (target, key) => ++reads && Reflect.get(target, key) }),
  );
  const found = names.map((name) => holdsCovering(holds, { ...place, name }));
  expect(reads).toBeLessThan(10_000);
  expect(found[7]?.map(({ name }) => name)).toEqual(["a1", "restore", "gpu-7"]);
});
