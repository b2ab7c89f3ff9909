import { expect, onTestFinished, test } from "vitest";
import { redfish } from "#adapters/power/redfish/driver.ts";
import { steadyClock } from "#events/testing/mod.ts";
import { simulated } from "#test/contracts/power/rig.ts";
import { powerContract, powerFaultContract } from "#test/contracts/power.ts";
import { createHost } from "#test/lab/host.ts";
import { createPikvm } from "#test/lab/pikvm.ts";
import { configured, permitFor, secret } from "../configured.ts";

const login = { user: "admin", password: "not-admin" };

/** `w1` is on the PiKVM's own wires, and the others are behind its switch. */
async function rig(state: "on" | "off", others: readonly string[] = []) {
  const clock = steadyClock(100);
  const make = (name: string) => createHost({ name, clock, power: state, bootMs: 1000, offMs: 500, shutdownMs: 500 });
  const [host, ports] = [make("w1"), others.map(make)];
  const pikvm = await createPikvm({ host, ports, ...login });
  onTestFinished(() => pikvm.close());
  const bmc = { kind: "redfish", address: "127.0.0.1", port: pikvm.port, user: login.user, password: secret };
  const open = (systems: Record<string, string | undefined>) => {
    const machines = Object.entries(systems).map(([name, system]) => [name, { bmc: { ...bmc, system } }]);
    return configured(Object.fromEntries(machines), { clock, password: login.password, hosts: [host, ...ports] });
  };
  return { host, ports, pikvm, open };
}

const make = async (state: "on" | "off") => {
  const { host, open } = await rig(state);
  const power = open({ w1: undefined }).of("w1");
  return simulated(host, { power, expecting: () => power, permit: permitFor, close: power.close });
};
const differs = { cannot: ["prove-off", "boot-once", "virtual-media", "identity"], hidesFirmwareUpdates: true } as const;
powerContract("redfish, PiKVM", make, differs);
powerFaultContract("redfish, PiKVM", make, differs);

test("a PiKVM is recognised without a login", async () => {
  const { pikvm } = await rig("on");
  const found = await redfish.probe({ host: "127.0.0.1", port: pikvm.port, legacy: false, signal: AbortSignal.timeout(20_000) });
  expect(found).toMatchObject({ maker: "PiKVM", version: "1.6.0" });
});

test("behind a switch only the named port is switched, and without a name none", async () => {
  const { host, open, ports } = await rig("off", ["w2", "w3"]);
  const powers = open({ w1: undefined, w2: "SwitchPort7", w3: "SwitchPort1" });
  await expect(powers.of("w1").on(permitFor("power-on"))).rejects.toMatchObject({
    hint: expect.stringContaining("one of 0, SwitchPort0, SwitchPort1"),
  });
  await expect(powers.of("w2").on(permitFor("power-on", "w2"))).rejects.toThrow("lists no system SwitchPort7");
  await powers.of("w3").on(permitFor("power-on", "w3"));
  expect([host, ...ports].map(({ count }) => count.on)).toEqual([0, 0, 1]);
  expect((await powers.of("w3").identity()).configured).toBe("system SwitchPort1");
  expect(() => open({ w2: "SwitchPort0", w3: "SwitchPort0" })).toThrow("The same BMC address");
});

test("a loose LED wire does not make power on press the button of a machine that serves", async () => {
  const { host, open, pikvm } = await rig("on");
  pikvm.looseLeds.add("0");
  const power = open({ w1: undefined }).of("w1");
  expect(await power.state()).toEqual({ state: "on", raw: expect.stringContaining("check that wire") });
  expect((await power.on(permitFor("power-on"))).did).toBe("already");
  expect(host.power()).toBe("on");
});

test("a person who asks for the console is sent to its web page, and not told to turn on IPMI", async () => {
  const open = (await rig("on")).open({ w1: undefined }).consoleOf("w1");
  const opening = open?.({ output: () => undefined, ended: () => undefined }, { takeOver: false, signal: AbortSignal.timeout(20_000) });
  await expect(opening).rejects.toMatchObject({ code: "LO_UNSUPPORTED", hint: expect.stringMatching(/^Use its web page/) });
});
