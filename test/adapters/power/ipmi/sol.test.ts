import { describe, expect, it, onTestFinished } from "vitest";
import { parseConfig } from "#config/load.ts";
import { createPowers } from "#config/wire/powers.ts";
import { createFakeWorld } from "#functions/testing/mod.ts";
import { createRig as createRedfishRig } from "#test/adapters/power/redfish/rig.ts";
import { eventually } from "#test/eventually.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { isInSession } from "./relay.ts";
import { failure, rigsPerTest, settled, timeouts, watch } from "./rig.ts";

const makeRig = rigsPerTest();
const isSol = (datagram: Buffer) => datagram[5] === 0xc1;
const long = Array.from({ length: 300 }, (_, index) => index).join(" ");

it("shows a machine start while its power is switched, and leaves nothing open", async () => {
  const { bmc, permit, power } = await makeRig({ host: { power: "off" } });
  const serial = await watch(power);
  await power.on(permit("power-on"));
  await eventually(() => expect(serial.shown()).toBe("ACME Box1: POST\r\nm1 is up\r\n"));
  await power.close();
  expect([bmc.serial.isOpen(), bmc.sessions(), serial.ends]).toEqual([false, 0, ["Lightsout is stopping or reloading"]]);
});

it("stops only when a console that was just left is closed at the BMC", async () => {
  const { bmc, power } = await makeRig();
  void (await watch(power)).close();
  await power.close();
  expect(bmc.sessions()).toBe(0);
});

it("types and shows every character once, although packets are lost, doubled and taken in part", async () => {
  let count = 0;
  const pass = (datagram: Buffer) =>
    !isSol(datagram) ? [datagram] : ++count % 19 === 0 ? [] : count % 3 ? [datagram] : [datagram, datagram];
  const { bmc, power } = await makeRig({ pass, power: { timeouts: { ...timeouts, packetMs: 100, tries: 8 } } });
  bmc.serial.settings.takes = 50;
  const serial = await watch(power);
  await Promise.all([serial.type(Buffer.from(long)), serial.type(Buffer.from("!"))]);
  expect(bmc.serial.typed()).toBe(`${long}!`);
  await eventually(() => expect(serial.shown()).toBe(`${long}!`));
});

it("refuses a second person, who can take it over and is not disconnected by the first", async () => {
  const { bmc, client, power } = await makeRig();
  const first = await watch(power);
  expect(await failure(watch(client()))).toMatchObject({ code: "LO_BMC_BUSY", hint: expect.stringContaining("--take-over") });
  const second = await watch(client(), true);
  await eventually(() => expect(first.ends).toEqual([expect.stringContaining("took it over")]));
  await first.close();
  bmc.serial.print("hello");
  await eventually(() => expect(second.shown()).toBe("hello"));
});

it("opens although the answer to its activation is lost", async () => {
  let lost = 0;
  const rig = await makeRig({
    pass: (datagram, to) => (to === "to-client" && isInSession(datagram) && rig.bmc.serial.isOpen() && lost++ === 0 ? [] : [datagram]),
  });
  const serial = await watch(rig.power);
  await serial.type(Buffer.from("x"));
  expect([rig.bmc.serial.typed(), serial.ends]).toEqual(["x", []]);
});

it("asks as administrator where the BMC demands that, and says what to turn on", async () => {
  const { bmc, power } = await makeRig();
  bmc.serial.settings.privilege = 4;
  await (await watch(power)).close();
  bmc.serial.settings.enabled = false;
  await expect(watch(power)).rejects.toMatchObject({ code: "LO_UNSUPPORTED", hint: expect.stringContaining("Serial over LAN") });
  expect(bmc.sessions()).toBe(0);
});

it("does not open the console of another machine", async () => {
  const { client, commands } = await makeRig();
  expect((await failure(watch(client({ expect: { serial: "SN-other" } }), true))).code).toBe("LO_BMC_IDENTITY");
  expect(commands().filter((command) => /^6\/4[89]$/.test(command))).toEqual([]);
});

it("keeps an idle session, says that a machine which is off takes no keys, and ends when the BMC restarts", async () => {
  const { bmc, commands, host, power } = await makeRig({ power: { timeouts: { ...timeouts, packetMs: 100, idleMs: 20 } } });
  const serial = await watch(power);
  await eventually(() => expect(commands().filter((command) => command === "6/1").length).toBeGreaterThan(2));
  host.press("force-off", "finger");
  await settled(host, "off");
  expect((await failure(serial.type(Buffer.from("x")))).message).toContain("accepted 0 of 1 characters");
  bmc.forgetSessions();
  await eventually(() => expect(serial.ends).toEqual(["the BMC does not answer"]));
});

describe("a Redfish BMC", () => {
  async function start(isIpmiOn: boolean) {
    const { bmc, clock, close, host } = await createRedfishRig();
    const ipmi = await createIpmiBmc({ host, clock, user: "root", password: "calvin-and-hobbes" });
    const documents: Record<string, object> = {
      "/redfish/v1/Managers/iDRAC.Embedded.1": {
        SerialConsole: { ServiceEnabled: true, ConnectTypesSupported: ["SSH", "IPMI"] },
        NetworkProtocol: { "@odata.id": "/redfish/v1/Protocols" },
      },
      "/redfish/v1/Protocols": { IPMI: { ProtocolEnabled: isIpmiOn, Port: ipmi.port }, SSH: { ProtocolEnabled: true, Port: 2200 } },
    };
    bmc.intercept = ({ path }) => documents[path] && { status: 200, body: documents[path] };
    const keys = { kind: "redfish", address: "127.0.0.1", port: bmc.port, user: "root", password: `\${env:BMC}` };
    const text = JSON.stringify({ machines: { w1: { serial: host.identity.serial, bmc: keys } } });
    const { machines } = parseConfig(text, { file: "lightsout.yaml", folder: "/", env: { BMC: "calvin-and-hobbes" } });
    const { os } = createFakeWorld(clock, { machines: ["w1"] }).ports;
    const powers = createPowers({ machines, clock, os, pins: { get: () => bmc.fingerprint(), set: () => undefined } });
    onTestFinished(async () => {
      await powers.close();
      await Promise.all([ipmi.close(), close()]);
    });
    const openConsole = powers.consoleOf("w1");
    return { ipmi, power: { ...powers.of("w1"), ...(openConsole && { openConsole }) } };
  }

  it("gives its console over IPMI, with the same login", async () => {
    const { ipmi, power } = await start(true);
    await (await watch(power)).type(Buffer.from("x"));
    expect(ipmi.serial.typed()).toBe("x");
  });

  it("without IPMI is not asked over it, and the error has the ssh command", async () => {
    const { ipmi, power } = await start(false);
    await expect(watch(power)).rejects.toMatchObject({
      code: "LO_UNSUPPORTED",
      hint: expect.stringContaining("ssh -p 2200 root@127.0.0.1"),
    });
    expect(ipmi.requests).toEqual([]);
  });
});
