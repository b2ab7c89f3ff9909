import { expect, onTestFinished, test } from "vitest";
import { recipientsOf } from "#adapters/notify/audience.ts";
import { startWatchdog } from "#adapters/notify/watchdog.ts";
import { createMemoryStore, createWorker, runController, withWriteHealth } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { clockController } from "#functions/monitoring/host/clock.ts";
import { storeController } from "#functions/monitoring/host/store.ts";
import { storeThrough } from "#test/events/runtime/rig.ts";
import { createPhones } from "#test/simulate/phones.ts";

const never = () => new Promise(() => undefined);

/** A worker with its self-checks and its watchdog. `faults` breaks its store and its clock. */
async function startHost() {
  const clock = createFakeTime({ turns: 0 }).clock();
  onTestFinished(clock.kill);
  const host = { faults: {}, beats: 0 };
  const memory = createMemoryStore({ clock });
  const faulty = {
    ...storeThrough(memory, (call, _, work) => host.faults.call?.(call) ?? work()),
    health: () => host.faults.health?.() ?? memory.health(),
    space: async () => host.faults.space ?? { is: "enough" },
  };
  const worker = createWorker({ site: "lab", store: withWriteHealth(faulty, clock), clock, functions: [], ports: {}, guards: () => [] });
  await worker.start();
  const { runtime } = worker;
  runController(runtime, storeController(runtime, "pi"));
  runController(runtime, clockController(runtime, { clockOffset: async () => host.faults.offset ?? 0 }, "pi"));
  const phones = createPhones(clock, { kind: "chat", people: ["sam"] });
  const context = { runtime, operator: { site: "lab" }, policy: { urgent: ["sam"] }, heartbeat: async () => void host.beats++ };
  const audience = { recipients: recipientsOf([phones.chat]), isUnreachable: () => false };
  startWatchdog(context, audience, { updatedAt: Number.POSITIVE_INFINITY }, () => undefined);
  return Object.assign(host, { attention: runtime.attention, phones, pass: (minutes: number) => clock.sleep(minutes * 60_000) });
}

const rejectWrites = (call: string) => (call.startsWith("put") ? Promise.reject(new Error("quota exceeded")) : undefined);
const disconnected = () => Promise.reject(new Error("not connected"));

test.for([
  ["disk is full", { space: { is: "full", detail: "The disk is full", fix: "Free space" } }],
  ["quota exceeded", { call: rejectWrites }],
  ["not connected", { call: disconnected, health: disconnected }],
  ["did not answer", { call: (call: string) => (call === "list attention" ? never() : undefined), health: never }],
])("a store that fails with '%s' is listed, notifies once and stops the heartbeat until it works", async ([cause, faults]) => {
  const host = await startHost();
  await host.pass(1);
  host.faults = faults;
  await host.pass(5);
  const why = expect.stringContaining(cause);
  expect(await host.attention.all()).toMatchObject([{ id: "store/pi", severity: "urgent", why }]);
  expect(host.phones.of("sam")).toMatchObject([{ severity: "urgent", lines: expect.arrayContaining([why]) }]);
  host.beats = 0;
  await host.pass(30);
  expect(host.beats).toBe(0);
  host.faults = {};
  await host.pass(3);
  expect(await host.attention.all()).toEqual([]);
  expect(host.phones.of("sam")).toMatchObject([{ over: true }]);
  expect(host.beats).toBeGreaterThan(0);
});

test("an outage of one minute notifies nobody", async () => {
  const host = await startHost();
  host.faults = { call: disconnected, health: disconnected };
  await host.pass(1);
  host.faults = {};
  await host.pass(10);
  expect(host.phones.of("sam")).toEqual([]);
});

test("low space is a warning, and the heartbeat continues", async () => {
  const host = await startHost();
  host.faults = { space: { is: "low", detail: "500 MiB free", fix: "Free space" } };
  await host.pass(10);
  expect(await host.attention.all()).toMatchObject([{ id: "store-space/pi", severity: "normal", hands: "Free space" }]);
  expect(host.beats).toBe(14);
});

test.for([
  [6 * 3_600_000, /^The clock of pi is 6 ?h.* ahead of/, ["cluster", "clock/pi"]],
  [-600_000, /^The clock of pi is 10 ?m.* behind/, ["cluster", "clock/pi"]],
  ["not-yet-valid", /clock of pi.* is not yet valid/, ["clock/pi"]],
  ["expired", /clock of pi.* has expired/, ["clock/pi"]],
])("the clock offset %s is a problem until the clock is corrected", async ([offset, what, ids]) => {
  const host = await startHost();
  host.faults = { offset };
  await host.pass(1);
  expect(await host.attention.all()).toEqual([]);
  await host.pass(3);
  expect(await host.attention.all()).toMatchObject([{ what: expect.stringMatching(what) }]);
  await host.attention.raise({ id: "cluster", kind: "cluster", severity: "urgent", what: "No answer", machines: [], commands: [] });
  expect((await host.attention.all()).map(({ id }) => id)).toEqual(ids);
  host.faults = { offset: 60_000 };
  await host.pass(2);
  expect(await host.attention.all()).toMatchObject([{ id: "cluster" }]);
});
