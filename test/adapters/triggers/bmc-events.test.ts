import { expect, onTestFinished, test } from "vitest";
import { powerController } from "#adapters/power/watcher.ts";
import { createAlertPublisher } from "#adapters/triggers/bmc/alerts.ts";
import { findInBmcEvents, subscribedRecord } from "#adapters/triggers/bmc/records.ts";
import { createRereads } from "#adapters/triggers/bmc/rereads.ts";
import { bmcAlerted, type Clock, createMemoryStore, createSettings, createWorker, machineFoundOff } from "#events";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { createRig } from "#test/adapters/power/redfish/rig.ts";
import { post } from "#test/lab/redfish-events.ts";
import { freePort } from "#test/peers/free-port.ts";
import { createSite, eventually } from "./site.ts";

async function prepare() {
  const rig = await createRig();
  onTestFinished(rig.close);
  // Long pauses never end, so the power is polled only once, and the attention list changes only when it is told to.
  const clock: Clock = { ...rig.clock, sleep: (ms, signal) => rig.clock.sleep(ms > 20_000 ? 1e9 : ms, signal) };
  const site = createSite(clock, { PASSWORD: "calvin-and-hobbes", KEY: "k".repeat(32) });
  const bmc = { kind: "redfish", address: "127.0.0.1", port: rig.bmc.port, user: "root", password: `\${env:PASSWORD}` };
  const machines = { w1: { serial: rig.host.identity.serial, bmc }, w2: { bmc: { ...bmc, port: 1 } } };
  return { ...rig, site, machines, bmcEvents: { listen: `127.0.0.1:${await freePort()}`, key: `\${env:KEY}` } };
}

test("only a machine's own BMC reaches functions and people, makes Lightsout read it, and is unsubscribed in the end", async () => {
  const { bmc, bmcEvents, host, machines, site } = await prepare();
  const first = await site.start({ machines, bmcEvents });
  const { bus } = first.worker.runtime;
  await eventually(() => expect(bmc.events.subscriptions.size).toBe(1));
  const url = String([...bmc.events.subscriptions.values()][0]?.Destination);
  const { origin } = new URL(url);

  const forged = JSON.stringify({ Events: [{ Severity: "Critical", Message: "forged" }] });
  for (const wrong of [url.replace("/w1/", "/w2/"), url.slice(0, -32), url.slice(0, -32).padEnd(url.length, "0"), `${origin}/v1/events`])
    expect(await post(wrong, forged)).toBe(404);
  for (const wrong of [url, `${origin}/`, `${origin}/healthz`]) expect(await post(wrong, "", "GET")).toBe(404);
  expect(await post(url, forged.padEnd(300_000))).not.toBe(200);
  for (const garbage of ["", "{", "null", '{"Events":[1,null,{"Severity":7}]}']) expect(await post(url, garbage)).toBe(200);

  const fan = { MessageId: "IDRAC.2.8.FAN0001", MessageSeverity: "Critical", Message: "Fan 1\nhas failed" };
  expect(await bmc.events.send(fan, fan, { Severity: "OK", Message: "A user logged in" })).toEqual([200]);
  await post(url, JSON.stringify({ Alerts: [{ MessageId: "Drive.Worn", MessageArgs: ["2"], Severity: "Warning" }] }));
  const told = async () => (await site.attention()).map(({ severity, what }) => `${severity}: ${what}`);
  await eventually(async () => expect(await told()).toContain("normal: The BMC of w1 reports (critical): Fan 1 has failed"));

  host.press("force-off", "button");
  await eventually(() => expect(host.power()).toBe("off"));
  await bmc.events.send({ Severity: "Warning", Message: "The system was powered off." });
  await eventually(async () => expect(await bus.since(machineFoundOff, "w1", 0)).toHaveLength(1));
  expect((await bus.since(bmcAlerted, "w1", 0)).map(({ event }) => event.data)).toEqual([
    { machine: "w1", severity: "critical", code: "IDRAC.2.8.FAN0001", message: "Fan 1 has failed" },
    { machine: "w1", severity: "warning", code: "Drive.Worn", message: "Drive.Worn 2" },
  ]);
  const found = await site.doctor({ machines: { w1: machines.w1 }, bmcEvents });
  expect(found).toContain("ok w1/events: its BMC has the subscription");
  expect(JSON.stringify([found, site.notes, await site.store.kv.list("seen")])).not.toContain(url.slice(-32));

  await site.start({ machines });
  await first.close();
  await eventually(() => expect(bmc.events.subscriptions.size).toBe(0));
});

test("the BMC of a held machine is left alone", async () => {
  const { bmc, bmcEvents, machines, site } = await prepare();
  const { dropHold, setHold } = createSettings(site.store);
  await setHold({ scope: "machine", name: "w1", reason: "firmware", by: "sam", since: "2026-01-01T00:00:00Z" });
  const first = await site.start({ machines, bmcEvents });
  const lists = () => bmc.requests.filter(({ method, path }) => method === "GET" && /Subscriptions\/?$/.test(path));
  await eventually(() => expect(lists().length).toBeGreaterThan(1));
  expect(bmc.events.subscriptions.size).toBe(0);
  await first.close();
  await dropHold("machine", "w1");
  await site.start({ machines, bmcEvents });
  await eventually(() => expect(bmc.events.subscriptions.size).toBe(1));
});

test("the doctor subscribes to nothing, and finds events that are off, a short key and an address that BMCs cannot use", async () => {
  const { bmc, bmcEvents, machines, site } = await prepare();
  const finds = (more: object) => site.doctor({ machines: { w1: machines.w1 }, bmcEvents: { ...bmcEvents, ...more } });
  expect(await finds({})).toMatch(/no BMC can reach 127.0.0.1.*Lightsout subscribes when it starts/s);
  expect(bmc.events.subscriptions.size).toBe(0);
  bmc.events.enabled = false;
  expect(await finds({ key: `\${env:PASSWORD}` })).toMatch(/fewer than 32 characters.*failure w1.events: events are disabled/s);
  for (const more of [{ listen: "0.0.0.0:7482" }, { url: "http://10.0.0.1" }])
    expect(await finds(more)).toContain("a specific HTTPS address");
});

function inFakeTime() {
  const clock = createFakeTime().clock();
  onTestFinished(clock.kill);
  const [store, log] = [createMemoryStore({ clock }), { fact: () => undefined, note: () => undefined }];
  return createWorker({ site: "home", store, clock, functions: [], ports: {}, guards: () => [], log }).runtime;
}

test("a flood of warnings makes five events an hour, hides no critical one, and leaves the list after a day", async () => {
  const runtime = inFakeTime();
  const { bus, clock, store } = runtime;
  await store.kv.put("seen", subscribedRecord.key("w1"), { machine: "w1" }, 0);
  const flood = (alert = createAlertPublisher(runtime)) =>
    Promise.all(
      Array.from({ length: 1000 }, (_, at) => alert("w1", [{ severity: at === 999 ? "critical" : "warning", message: `${at}` }])),
    );
  await flood();
  await clock.sleep(3_000_000);
  await flood();
  expect((await bus.since(bmcAlerted, "w1", 0)).map(({ event }) => event.data.message)).toEqual(["0", "1", "2", "3", "4", "999"]);
  await clock.sleep(600_000);
  await flood();
  expect(await bus.since(bmcAlerted, "w1", 0)).toHaveLength(12);
  const find = findInBmcEvents(runtime, () => ({ pool: "all", domains: [] }));
  expect(await find()).toMatchObject([{ severity: "normal" }, { severity: "news", why: "w1, newest first: 4 · 3 · 2 · 1 · 0" }]);
  await clock.sleep(24 * 3_600_000);
  await store.kv.put("seen", subscribedRecord.key("w2"), { machine: "w2", trouble: "no room" }, 0);
  expect(await find()).toMatchObject([{ kind: "bmc-subscriptions", machines: ["w2"], why: "no room" }]);
});

test("a flood reads one BMC every ten seconds, and at most a hundred BMCs in a second", async () => {
  const { clock } = inFakeTime();
  const reads: number[] = [];
  const { hint, stop } = createRereads(clock, async () => void reads.push(clock.mono()));
  for (; clock.mono() < 15_000; await clock.sleep(50)) hint("w1");
  await clock.sleep(100_000);
  expect(reads.splice(0)).toEqual([0, 10_000, 20_000, 30_000]);
  for (let machine = 0; machine < 1000; machine += 1) hint(`w${machine}`);
  await clock.sleep(995);
  await stop();
  expect(reads).toHaveLength(100);
});

test("an event changes no power state by itself, and one that comes before the change still shows it", async () => {
  const runtime = inFakeTime();
  const { bus, clock } = runtime;
  const world = createFakeWorld(clock, { machines: ["w1"] });
  const { readNow } = powerController({ power: world.ports.power, machines: () => [], runtime: { ...runtime, worker: () => "me" } });
  createRereads(clock, readNow).hint("w1");
  await clock.sleep(1000);
  expect(await bus.since(machineFoundOff, "w1", 0)).toEqual([]);
  world.machine("w1").press("off");
  await clock.sleep(15_000);
  expect(await bus.since(machineFoundOff, "w1", 0)).toHaveLength(1);
});
