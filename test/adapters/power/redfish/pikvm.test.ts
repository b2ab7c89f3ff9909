import { expect, onTestFinished, test } from "vitest";
import { redfish } from "#adapters/power/redfish/driver.ts";
import { steadyClock } from "#events/testing/mod.ts";
import { simulated } from "#test/contracts/power/rig.ts";
import { powerContract, powerFaultContract } from "#test/contracts/power.ts";
import { eventually } from "#test/eventually.ts";
import { createHost } from "#test/lab/host.ts";
import { createPikvm } from "#test/lab/pikvm.ts";
import { configured, permitFor, secret } from "../configured.ts";

const login = { user: "admin", password: "not-admin" };

/** `w1` is on the PiKVM's own wires, and the others are behind its switch. */
async function rig(state: "on" | "off", others: readonly string[] = [], comet?: "word" | "flag") {
  const clock = steadyClock(100);
  const make = (name: string) => createHost({ name, clock, power: state, bootMs: 1000, offMs: 500, shutdownMs: 500 });
  const [host, ports] = [make("w1"), others.map(make)];
  const pikvm = await createPikvm({ host, ports, ...login, ...(comet && { comet }) });
  onTestFinished(() => pikvm.close());
  const bmc = { kind: "redfish", address: "127.0.0.1", port: pikvm.port, user: login.user, password: secret };
  const open = (systems: Record<string, string | undefined>) => {
    const machines = Object.entries(systems).map(([name, system]) => [name, { bmc: { ...bmc, system } }]);
    return configured(Object.fromEntries(machines), { clock, password: login.password, hosts: [host, ...ports] });
  };
  return { host, ports, pikvm, open };
}

const make = async (state: "on" | "off", comet?: "word") => {
  const { host, open } = await rig(state, [], comet);
  const power = open({ w1: undefined }).of("w1");
  return simulated(host, { power, expecting: () => power, permit: permitFor, close: power.close });
};
const differs = { cannot: ["prove-off", "boot-once", "virtual-media", "identity"], hidesFirmwareUpdates: true } as const;
powerContract("redfish, PiKVM", (state) => make(state), differs);
powerContract("redfish, Comet", (state) => make(state, "word"), differs);
powerFaultContract("redfish, PiKVM", (state) => make(state), differs);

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
  expect(await power.state()).toEqual({
    state: "on",
    raw: expect.stringContaining("check the LED's wire"),
    todo: expect.stringMatching(/^Check the wire/),
  });
  expect((await power.on(permitFor("power-on"))).did).toBe("already");
  expect(host.power()).toBe("on");
});

test("a person who asks for the console is sent to its web page, and not told to turn on IPMI", async () => {
  const open = (await rig("on")).open({ w1: undefined }).consoleOf("w1");
  const opening = open?.({ output: () => undefined, ended: () => undefined }, { takeOver: false, signal: AbortSignal.timeout(20_000) });
  await expect(opening).rejects.toMatchObject({ code: "LO_UNSUPPORTED", hint: expect.stringMatching(/^Use the remote screen/) });
});

test.each(["word", "flag"] as const)(
  "a Comet that has the state as a %s cuts a machine that hangs, and does not start it",
  async (comet) => {
    const { host, open } = await rig("on", [], comet);
    host.faults.hang = true;
    const power = open({ w1: undefined }).of("w1");
    expect(await power.state()).toEqual({ state: "on", raw: "on" });
    expect((await power.on(permitFor("power-on"))).did).toBe("already");
    expect((await power.off(permitFor("force-off"), "hard")).did).toBe("sent");
    await eventually(() => expect(host.power()).toBe("off"));
    expect(await power.state()).toMatchObject({ state: "unknown", seems: "off" });
  },
);

test.each([
  [{ power: "sleep" }, "on"],
  [{ enabled: false, power: "off" }, "unknown"],
  [{ power: "" }, "unknown"],
])("an ATX board that reports %j does not seem off", async (board, state) => {
  const { open, pikvm } = await rig("off", [], "word");
  Object.assign(pikvm.board, board);
  const status = await open({ w1: undefined }).of("w1").state();
  expect([status.state, status.seems]).toEqual([state, undefined]);
});

test("the PiKVM's own ATX board says nothing about a port of its switch", async () => {
  const { open, pikvm } = await rig("off", ["w2"]);
  pikvm.board.enabled = false;
  expect(await open({ w2: "SwitchPort0" }).of("w2").state()).toMatchObject({ seems: "off" });
});

test("a Comet that refuses an order because it is busy is not believed to be off already", async () => {
  const { open, pikvm } = await rig("on", [], "word");
  pikvm.faults.busy = true;
  await expect(open({ w1: undefined }).of("w1").off(permitFor("force-off"), "hard")).rejects.toMatchObject({ effect: "none" });
});
