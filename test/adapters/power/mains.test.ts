import { X509Certificate } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { describe, expect, it, onTestFinished } from "vitest";
import type { NativeOutletDriver } from "#adapters/power/mains/driver.ts";
import { type NativeOutletKind, nativeOutletDrivers, nativeOutletKinds } from "#adapters/power/mains/drivers.ts";
import { createMeter } from "#adapters/power/meter.ts";
import { createMemoryStore, createWorker, effectOf, systemClock, wattsKey } from "#events";
import { createFakeWorld } from "#functions/testing/mod.ts";
import { mainsPermit, openOutlet, openOutlets, outletContract, secretReference, showsSecret } from "#test/contracts/outlet.ts";
import { codeOf, failure } from "#test/contracts/power/rig.ts";
import { createHost } from "#test/lab/host.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import type { OutletsOptions } from "#test/lab/outlets.ts";
import { start } from "./outlets.ts";

const devices: readonly (readonly [string, NativeOutletKind, OutletsOptions?])[] = [
  ["Shelly, first generation", "shelly", { generation: 1 }],
  ["Shelly", "shelly"],
  ["Shelly over HTTPS", "shelly", { https: true }],
  ["Tasmota", "tasmota"],
  ["Tasmota in German", "tasmota", { words: ["AUS", "AN"] }],
  ["Home Assistant", "homeassistant"],
  ["APC", "apc"],
  ["APC over SNMP v3", "apc", { v3: true }],
  ["older APC", "apc-rpdu"],
  ["Raritan", "raritan"],
];

for (const [name, kind, options] of devices) {
  outletContract(name, async () => {
    const device = await start(kind, options);
    return { ...device, id: kind === "homeassistant" ? undefined : device.id };
  });

  describe(`outlet with faults: ${name}`, () => {
    /** A PDU that loses an answer stays silent; a plug breaks the connection. */
    const quick = { timeoutMs: nativeOutletDrivers[kind].port === 161 ? 250 : 5000 };

    it("does not repeat an order whose answer is lost, and says that it may have happened", async () => {
      const { faults, open, orders } = await start(kind, options);
      faults.losesAnswers = true;
      const error = await failure(open(0, quick).off(mainsPermit("mains-off")));
      expect([effectOf(error), showsSecret(error), orders()]).toEqual(["unknown", false, [[false], []]]);
    });

    it("says that nothing happened while the device is offline, and works when it is back", async () => {
      const { faults, open } = await start(kind, options);
      faults.offline = true;
      const error = await failure(open(0, { timeoutMs: 20 }).off(mainsPermit("mains-off")));
      expect([effectOf(error), showsSecret(error)]).toEqual(["none", false]);
      faults.offline = false;
      expect((await open().state()).state).toBe("on");
    });

    it("sends on without a reading if it is told to", async () => {
      const { open, orders } = await start(kind, options);
      const outlet = open();
      // A run has always tried to read it, which gives a Shelly its challenge.
      await outlet.state();
      expect((await outlet.on(mainsPermit("mains-on"), { skipsReading: true })).did).toBe("sent");
      expect(orders()).toEqual([[true], []]);
    });

    it("still reads on when the relay is stuck", async () => {
      const { open, relays } = await start(kind, options);
      for (const relay of relays) relay.fault = "stuck";
      const outlet = open();
      await outlet.off(mainsPermit("mains-off"));
      expect((await outlet.state()).state).toBe("on");
    });

    it("measures what its machine draws, if it has a meter", async () => {
      const { open } = await start(kind, options, [undefined, createHost({ name: "m0", clock: systemClock })]);
      expect(await open(1).watts()).toBe(kind === "apc-rpdu" ? undefined : 180);
    });
  });
}

it("a machine with two supplies loses mains only when both outlets are off", async () => {
  const host = createHost({ name: "m0", clock: systemClock });
  const [a, b] = [await start("apc", {}, [host]), await start("tasmota", {}, [host])];
  await a.open().off(mainsPermit("mains-off"));
  expect([host.osUp(), await b.open().watts()]).toEqual([true, 180]);
  await b.open().off(mainsPermit("mains-off"));
  expect([host.power(), host.faults.noMains]).toEqual(["off", true]);
});

describe("a device that feeds 24 machines", () => {
  const all = async (kind: NativeOutletKind, options?: Parameters<typeof openOutlets>[1]) => {
    const device = await start(kind, {}, Array.from({ length: 24 }));
    const entries = device.relays.map((_, index) => device.keys(index, secretReference));
    return { ...device, outlets: openOutlets(entries, options) };
  };

  it("gets one request at a time", async () => {
    const { outlets, web } = await all("tasmota");
    let [open, most] = [0, 0];
    web?.server.on("connection", () => {
      open += 1;
      most = Math.max(most, open);
    });
    web?.fail(() => void open--);
    await Promise.all(outlets.map((outlet) => outlet.state()));
    expect([most, web?.requests.length]).toEqual([1, 24]);
  });

  it("is waited for once when it is silent, and is asked again afterwards", async () => {
    const { faults, outlets, pdu } = await all("apc", { timeoutMs: 100 });
    faults.offline = true;
    const errors = await Promise.all(outlets.map((outlet) => failure(outlet.state())));
    expect([new Set(errors.map(codeOf)), pdu?.datagrams.length]).toEqual([new Set(["LO_BMC_TIMEOUT"]), 3]);
    faults.offline = false;
    expect((await outlets[5]?.state())?.state).toBe("on");
  });

  it("gets a wrong token only once, so that it does not ban Lightsout", async () => {
    const { outlets, web } = await all("homeassistant", { secret: "wrong" });
    const errors = await Promise.all(outlets.map((outlet) => failure(outlet.state())));
    expect([new Set(errors.map(codeOf)), web?.requests.length]).toEqual([new Set(["LO_BMC_AUTH"]), 1]);
  });
});

it.each([
  ["unavailable", { state: "unavailable" }, "unavailable"],
  ["assumed", { state: "off", attributes: { assumed_state: true } }, "off, only assumed"],
  ["not loaded after a restart", { state: "unavailable", attributes: { restored: true } }, "unavailable, only restored"],
])("a switch that Home Assistant shows as %s proves nothing, and gets the order", async (_, instead, raw) => {
  const { open } = await start("homeassistant", { instead });
  expect(await open().state()).toEqual({ state: "unknown", raw });
  expect((await open().off(mainsPermit("mains-off"))).did).toBe("sent");
});

it("does not send a Shelly's order again when the nonce expires at the gate, and switches at the next attempt", async () => {
  const { open, orders } = await start("shelly", { nonceUses: 2 });
  const outlet = open();
  await outlet.state();
  expect(await failure(outlet.off(mainsPermit("mains-off")))).toMatchObject({ code: "LO_BMC_BUSY", effect: "none" });
  expect(orders()).toEqual([[], []]);
  expect((await outlet.off(mainsPermit("mains-off"))).did).toBe("sent");
});

it("sends one datagram after the gate, also when the PDU answers it with a report of SNMP v3", async () => {
  const { open, pdu } = await start("apc", { v3: true });
  let before = 0;
  const gate = async () => {
    before = pdu?.datagrams.length ?? 0;
    pdu?.removeUser();
  };
  const error = await failure(open().off(mainsPermit("mains-off", { gate })));
  expect([String(error), pdu?.datagrams.length]).toEqual([expect.stringContaining("reports an SNMP v3 error"), before + 1]);
});

it.each([
  ["shelly", { generation: 1 }, { version: "generation 1", maker: "Shelly SHPLG-S", locked: true, outlets: 2 }],
  ["shelly", {}, { version: "generation 2", locked: true }],
  ["shelly", { https: true }, { certificate: expect.objectContaining({ subject: "CN=shellyplugsg4" }) }],
  ["tasmota", {}, { locked: true }],
  ["tasmota", { password: "" }, { version: "14.3.0(tasmota)", locked: false, outlets: 2 }],
  ["homeassistant", {}, { locked: true }],
] as const)("recognises %s %o without a secret, and as nothing else", async (kind, options, expected) => {
  const { port } = await start(kind, options);
  for (const each of nativeOutletKinds) {
    const driver: NativeOutletDriver = nativeOutletDrivers[each];
    const found = await driver.probe({ host: "127.0.0.1", port, signal: AbortSignal.timeout(60_000) }).catch(() => undefined);
    expect(found).toEqual(each === kind ? expect.objectContaining(expected) : undefined);
  }
});

it("believes no answer of SNMP v3 without a signature, and survives datagrams that are no SNMP", async () => {
  const { keys, port } = await start("apc", { v3: true });
  const forger = createSocket("udp4");
  onTestFinished(() => void forger.close());
  let client = 0;
  forger.on("message", (datagram, from) => {
    if (from.port !== port) client = from.port;
    else {
      forger.send(datagram.subarray(0, 20), client);
      // Turns the unsigned report, with which the PDU names itself, into an answer.
      datagram[datagram.lastIndexOf(Buffer.from([0x04, 0x00, 0xa8])) + 2] = 0xa2;
    }
    forger.send(datagram, from.port === port ? client : port);
  });
  await once(forger.bind(0, "127.0.0.1"), "listening");
  const error = await failure(openOutlet({ ...keys(0, secretReference), port: forger.address().port }).state());
  expect(error).toMatchObject({ code: "LO_BMC_PROTOCOL", message: expect.stringContaining("not signed") });
});

it("sends the token of Home Assistant only to a certificate that it trusts", async () => {
  const { keys, web } = await start("homeassistant");
  const { cert, key } = createLabCertificate("Home Assistant");
  const proxy = createServer({ cert, key }, (socket) => web?.server.emit("connection", socket));
  onTestFinished(() => void proxy.close());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const open = (tls?: object) => openOutlet({ ...keys(0, secretReference), port: (proxy.address() as AddressInfo).port, tls });
  for (const tls of [undefined, { pin: "ab".repeat(32) }]) expect(codeOf(await failure(open(tls).state()))).toBe("LO_BMC_CERTIFICATE");
  expect(web?.requests).toEqual([]);
  expect((await open({ pin: new X509Certificate(cert).fingerprint256 }).off(mainsPermit("mains-off"))).did).toBe("sent");
});

it("counts what the outlets deliver together for a machine whose BMC has no meter", async () => {
  const host = createHost({ name: "m0", clock: systemClock });
  const [a, b, unmetered] = [await start("raritan", {}, [host]), await start("shelly", {}, [host]), await start("apc-rpdu")];
  const outlets = [a.open(), b.open()];
  const store = createMemoryStore({ clock: systemClock });
  const log = { fact: () => undefined, note: () => undefined };
  const { runtime } = createWorker({ site: "test", store, clock: systemClock, functions: [], ports: {}, guards: () => [], log });
  const { power } = createFakeWorld(systemClock, { machines: ["m0"] }).ports;
  const measure = async (state: "on" | "unknown") => {
    await createMeter({ power, mains: { outlets: () => outlets } }, runtime)("m0", state, false, AbortSignal.timeout(10_000));
    return (await store.kv.get("capacity", wattsKey("m0")))?.value;
  };
  expect(await measure("unknown")).toEqual({ now: 180 });
  expect(await measure("on")).toEqual({ now: 180, most: 180 });
  outlets.push(unmetered.open());
  expect(await measure("on")).toEqual({ most: 180 });
});
