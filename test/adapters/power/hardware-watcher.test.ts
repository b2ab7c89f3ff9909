import { expect, onTestFinished, test } from "vitest";
import { unknownHardware } from "#adapters/power/hardware.ts";
import { hardwareController } from "#adapters/power/hardware-watcher.ts";
import { createMemoryStore, createWorker, encodeToken, hardwareRecord, LightsoutError, powerKey, runController } from "#events";
import { createFakeTime } from "#functions/testing/mod.ts";

const [minute, hour] = [60_000, 3_600_000];

async function watching(count = 2) {
  const clock = createFakeTime().clock();
  const store = createMemoryStore({ clock });
  const notes = [];
  const log = { fact: () => undefined, note: (_, message) => notes.push(message) };
  const { runtime } = createWorker({ site: "test", store, clock, functions: [], ports: {}, guards: () => [], log });
  const machines = Array.from({ length: count }, (_, index) => `m${index}`);
  const put = async (bucket, key, value) => store.kv.put(bucket, key, value, (await store.kv.get(bucket, key))?.revision ?? 0);
  const met = (machine, more = {}) => put("seen", powerKey(machine), { machine, state: "on", bmc: { from: "first" }, ...more });
  for (const machine of machines) await met(machine);
  const asked = [];
  const bmcs = { answer: async (_machine, _signal) => unknownHardware };
  const watch = (worker = "worker-1") => {
    void put("leases", worker, {});
    const hardware = (machine) => (last, signal) => {
      asked.push({ machine, worker, at: clock.mono(), isFull: last === undefined });
      return bmcs.answer(machine, signal);
    };
    const power = { of: (machine) => ({ hardware: hardware(machine) }) };
    const stop = runController(runtime, hardwareController({ power, machines, runtime: { ...runtime, worker: () => worker } }));
    onTestFinished(stop);
    return stop;
  };
  onTestFinished(() => clock.kill());
  const of = (machine) => asked.filter((one) => one.machine === machine);
  const stored = async (machine) => (await store.kv.get("seen", hardwareRecord.key(machine)))?.value;
  return { asked, bmcs, clock, met, notes, of, put, store, stored, watch };
}

test("reads once an hour, every part once a day, and does not begin anew after a restart", async () => {
  const { clock, of, stored, watch } = await watching();
  const stop = watch();
  await clock.sleep(10 * minute);
  expect(await stored("m0")).toMatchObject({ ...unknownHardware, from: "first" });
  await stop();
  watch();
  await clock.sleep(10 * minute);
  expect(of("m0")).toHaveLength(1);
  await clock.sleep(25 * hour);
  expect(of("m0").length).toBeGreaterThanOrEqual(25);
  expect(of("m0").length).toBeLessThanOrEqual(26);
  expect(of("m0").filter(({ isFull }) => isFull)).toHaveLength(2);
  expect(clock.now() - Date.parse((await stored("m0")).at)).toBeLessThan(hour + minute);
});

test("spreads 5,000 machines over the hour, and two workers share them", async () => {
  const { asked, clock, put, watch } = await watching(5000);
  await put("leases", "b", {});
  watch("a");
  watch("b");
  await clock.sleep(59 * minute);
  expect(new Set(asked.map(({ machine }) => machine)).size).toBe(5000);
  expect(asked).toHaveLength(5000);
  const perMinute = Map.groupBy(asked, ({ at, worker }) => `${worker} ${Math.floor(at / minute)}`);
  expect(Math.max(...[...perMinute.values()].map(({ length }) => length))).toBeLessThan(120);
});

test("leaves a BMC alone that is silent, not met yet, or whose machine a run holds", async () => {
  const { asked, clock, met, put, store, watch } = await watching(4);
  await met("m0", { silent: { since: "", why: "no answer" } });
  await met("m1", { bmc: undefined });
  const claim = await put("claims", encodeToken("m2"), { run: "r1" });
  watch();
  await clock.sleep(30 * minute);
  expect(asked.map(({ machine }) => machine)).toEqual(["m3"]);
  await Promise.all([met("m0"), met("m1"), store.kv.delete("claims", encodeToken("m2"), claim)]);
  await clock.sleep(2 * minute);
  expect(asked.map(({ machine }) => machine)).toEqual(["m3", "m0", "m1", "m2"]);
});

test("a reading that fails keeps the last one, is logged once, and one that hangs delays no other", async () => {
  const { bmcs, clock, notes, of, stored, watch } = await watching(3);
  watch();
  await clock.sleep(minute);
  const first = await stored("m0");
  bmcs.answer = async (machine, signal) => {
    if (machine === "m0") throw new LightsoutError("LO_BMC_PROTOCOL", "broke off");
    if (machine === "m1") await clock.sleep(100 * hour, signal);
    return unknownHardware;
  };
  await clock.sleep(2.4 * hour);
  expect(await stored("m0")).toEqual(first);
  expect(notes).toEqual([expect.stringContaining("cannot read the hardware health of m0: broke off")]);
  expect(["m0", "m1", "m2"].map((machine) => of(machine).length)).toEqual([7, 2, 3]);
});

test("reads a machine again when it has been switched on and is through its POST", async () => {
  const { clock, met, of, watch } = await watching();
  watch();
  await clock.sleep(5 * minute);
  await met("m0", { since: new Date(clock.now()).toISOString() });
  await clock.sleep(9 * minute);
  expect(of("m0")).toHaveLength(1);
  await clock.sleep(30 * minute);
  expect([of("m0").length, of("m1").length]).toEqual([2, 1]);
});

test("reads every part at once when the machine gets another BMC", async () => {
  const { clock, met, of, watch } = await watching();
  watch();
  await clock.sleep(5 * minute);
  await met("m0", { bmc: { from: "second" } });
  await clock.sleep(2 * minute);
  expect(of("m0").map(({ isFull }) => isFull)).toEqual([true, true]);
});
