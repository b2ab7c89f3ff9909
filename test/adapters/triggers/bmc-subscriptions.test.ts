import { expect, onTestFinished, test } from "vitest";
import { createDestinations } from "#adapters/triggers/bmc/destinations.ts";
import { allSubscribed } from "#adapters/triggers/bmc/records.ts";
import { subscriptionsController } from "#adapters/triggers/bmc/subscriptions.ts";
import { Secret } from "#adapters/values.ts";
import {
  type Clock,
  createMemoryStore,
  createRecords,
  createWorker,
  forEachConcurrently,
  type PowerSeen,
  powerKey,
  systemClock,
} from "#events";
import { createRig } from "#test/adapters/power/redfish/rig.ts";
import type { Interception } from "#test/lab/redfish-bmc.ts";
import { type PersonalityName, personalities } from "#test/lab/redfish-personalities.ts";
import type { BmcRequest } from "#test/lab/redfish-service.ts";

const isWrite = ({ method, path }: BmcRequest) => method !== "GET" && path.includes("EventService");
const ours = expect.stringMatching(/^https:\/\/receiver\/lightsout\/home\/w1\/[0-9a-f]{32}$/);

async function prepare(personality: PersonalityName = "dell") {
  const rig = await createRig(personality);
  onTestFinished(rig.close);
  const power = rig.power();
  const store = createMemoryStore({ clock: systemClock });
  const log = { fact: () => undefined, note: () => undefined };
  const { runtime } = createWorker({ site: "home", store, clock: systemClock, functions: [], ports: {}, guards: () => [], log });
  await store.kv.put("leases", "me", {}, 0);
  const see = (more: Partial<PowerSeen> = {}) => createRecords(store.kv, "seen").change(powerKey("w1"), () => ({ machine: "w1", ...more }));
  await see();

  /** Starts a keeper and waits for its first round. `next` lets time pass and waits for one more. */
  const start = async ({ frozen = false, key = "key", selfSigned = true, wanted = true, worker = "me" } = {}) => {
    let passed = 0;
    const clock: Clock = { ...systemClock, mono: () => passed };
    const receiver = wanted ? { url: "https://receiver", key: new Secret(key), machines: new Set(["w1"]) } : undefined;
    const destinations = createDestinations("home", new Map(Object.entries({ w1: "a", sibling: "a", far: "b" })), receiver);
    const { reconcile } = subscriptionsController({
      ...{ destinations, power: { of: () => power }, selfSigned, isLeftAlone: async () => frozen },
      runtime: { ...runtime, clock, worker: () => worker },
    });
    const next = (minutes: number) => {
      passed += minutes * 60_000;
      return reconcile({ signal: new AbortController().signal, each: forEachConcurrently });
    };
    await next(0);
    return next;
  };
  const { bmc } = rig;
  return {
    ...{ ...rig, power, see, start },
    listed: () => [...bmc.events.subscriptions.values()].map(({ Destination }) => String(Destination)),
    writes: () => bmc.requests.filter(isWrite).map(({ method }) => method),
    trouble: async () => (await allSubscribed(runtime))[0]?.trouble,
    add: (Destination: string) => power.events?.subscribe(Destination, new AbortController().signal),
    change: (part: object) => [...bmc.events.subscriptions.values()].map((one) => Object.assign(one, part)),
    onWrite(instead: (request: BmcRequest) => Interception | undefined) {
      bmc.intercept = (request) => (isWrite(request) ? instead(request) : undefined);
    },
  };
}

test.each(Object.keys(personalities) as PersonalityName[])("%s: is subscribed once, found after a restart, and removed", async (name) => {
  const { asked, listed, start, writes } = await prepare(name);
  await start();
  await start();
  expect(listed()).toEqual([ours]);
  await start({ wanted: false });
  expect([listed(), writes()]).toEqual([[], ["POST", "DELETE"]]);
  asked();
  await start({ wanted: false });
  expect(asked()).toEqual([]);
});

test("removes copies and those of an old key or name, and leaves those of other programs, sites and machines", async () => {
  const { add, listed, start } = await prepare();
  await start({ key: "old" });
  const [old = ""] = listed();
  const others = ["https://monitor/events", old.replace("/home/", "/office/"), old.replace("/w1/", "/sibling/")];
  for (const destination of [...others, old.replace("/w1/", "/renamed/"), old.replace("/w1/", "/far/")]) await add(destination);
  const next = await start();
  await add(listed().at(-1) ?? "");
  await next(20);
  expect(listed()).toEqual([...others, ours]);
  expect(listed()).not.toContain(old);
});

test("subscribes again as soon as a BMC is back from a restart, and within 20 minutes if it has stopped sending", async () => {
  const { asked, change, listed, permit, power, see, start, writes } = await prepare("openbmc");
  const next = await start();
  asked();
  await next(1);
  expect(asked()).toEqual([]);
  await power.resetController(permit("reset-controller"));
  await see({ silent: { since: "", why: "" } });
  await next(1);
  await expect.poll(() => power.state(), { timeout: 30_000 }).toBeDefined();
  await see();
  await next(1);
  expect(listed()).toEqual([ours]);
  change({ Status: { State: "Disabled" } });
  await next(20);
  expect(writes()).toEqual(["POST", "POST", "DELETE", "POST"]);
});

test("a lost answer makes no second subscription", async () => {
  const { onWrite, start, trouble, writes } = await prepare();
  onWrite(() => "then-drop");
  await (await start())(5);
  expect([writes(), await trouble()]).toEqual([["POST"], undefined]);
});

test("a BMC that lists nothing of what it creates is asked twice, however often Lightsout restarts", async () => {
  const { onWrite, start, trouble, writes } = await prepare();
  onWrite(() => ({ status: 201 }));
  for (let restart = 0; restart < 4; restart += 1) await start();
  expect([writes(), await trouble()]).toEqual([["POST", "POST"], expect.stringContaining("does not list")]);
});

test("a BMC that only pretends to delete gets no further subscription", async () => {
  const { onWrite, start, trouble, writes } = await prepare();
  await start({ key: "old" });
  onWrite(() => ({ status: 204 }));
  await start();
  expect([writes(), await trouble()]).toEqual([["POST", "DELETE"], expect.stringContaining("still lists")]);
});

test("refusals are shown without the token and tried again, also with the form of older services", async () => {
  const { listed, onWrite, start, trouble } = await prepare("supermicro");
  onWrite(({ body }) => ({ status: 400, body: { error: { message: JSON.stringify(body) } } }));
  const next = await start();
  await next(5);
  expect(await trouble()).toContain('/lightsout/home/w1/…"');
  onWrite(({ body }) => ("EventTypes" in (body as object) ? undefined : { status: 400 }));
  await next(5);
  expect([listed(), await trouble()]).toEqual([[ours], undefined]);
});

test("writes nothing for another worker, under a freeze, while events are off, or to the BMC of another machine", async () => {
  const { bmc, host, start, trouble, writes } = await prepare();
  await start({ worker: "another" });
  await start({ frozen: true });
  bmc.events.enabled = false;
  await start();
  expect(await trouble()).toContain("IPMILan.1.AlertEnable");
  bmc.events.enabled = true;
  host.faults.reports = { serial: "ANOTHER1" };
  await start();
  expect([writes(), await trouble()]).toEqual([[], expect.stringContaining("belongs to another machine")]);
});

test("reports a BMC that would refuse the self-signed certificate", async () => {
  const { change, start, trouble } = await prepare();
  const next = await start();
  change({ VerifyCertificate: true });
  await next(20);
  expect(await trouble()).toContain("bmcEvents.tls");
});

test("OpenBMC is asked not to verify a self-signed receiver, also if it was subscribed before", async () => {
  const { change, start, trouble } = await prepare("openbmc");
  await start({ selfSigned: false });
  expect(change({})).toMatchObject([{ VerifyCertificate: true }]);
  await start();
  expect([change({}), await trouble()]).toMatchObject([[{ VerifyCertificate: false }], undefined]);
});

test("a BMC that refuses VerifyCertificate is subscribed without it, once", async () => {
  const { listed, onWrite, start, writes } = await prepare("openbmc");
  onWrite(({ body }) => ("VerifyCertificate" in (body as object) ? { status: 400 } : undefined));
  await start();
  await start();
  expect([listed(), writes()]).toEqual([[ours], ["POST", "POST"]]);
});
