import { describe, expect, test } from "vitest";
import { amt } from "#adapters/power/amt/driver.ts";
import type { Power } from "#adapters/power/port.ts";
import { fingerprintOf } from "#adapters/power/tls.ts";
import { GateClosedError } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { failure } from "#test/contracts/power/rig.ts";
import { powerContract, powerFaultContract } from "#test/contracts/power.ts";
import { eventually } from "#test/eventually.ts";
import type { AmtSettings } from "#test/lab/amt-classes.ts";
import { envelope, written } from "#test/lab/amt-soap.ts";
import { makeRig, useRig } from "./rig.ts";

const make = (power: "on" | "off") => makeRig({ power });
const cannot = ["graceful-off", "last-reset", "power-reading", "identify", "reset-controller", "boot-http", "virtual-media"] as const;
const differs = { cannot, hidesFirmwareUpdates: true, logsNoPower: true } as const;
powerContract("amt", make, differs);
powerFaultContract("amt", make, differs);

const switches = "CIM_PowerManagementService.RequestPowerStateChange";
const answer = (body: string, status = 200) => ({ status, body: envelope({ action: "", id: "", resource: "" }, body) });
const returns = (ReturnValue: number) => answer(written("CIM_PowerManagementService", { ReturnValue }, "RequestPowerStateChange_OUTPUT"));
const saying = (text: string) => expect.stringContaining(text);

test("tells the versions of its firmware, and no health", async () => {
  const { host, power } = await useRig();
  const { firmware, parts } = await power.hardware();
  expect(firmware).toEqual({ bios: host.bios, bmc: (await power.identity()).firmware });
  expect(new Set(Object.values(parts))).toEqual(new Set(["unknown"]));
});

describe("power", () => {
  test("is cut with 8, which AMT offers, and not with 6", async () => {
    const { bmc, permit, power } = await useRig();
    await power.off(permit("force-off"), "hard");
    expect(bmc.requests.at(-1)?.xml).toContain("<h:PowerState>8</h:PowerState>");
  });

  test("of a machine in modern standby does not read as off, and it is woken by one request for full power", async () => {
    const { permit, power, writes } = await useRig({ settings: { standby: true } });
    expect(await power.state()).toEqual({ state: "on", suspended: true, raw: "on, in modern standby" });
    expect((await power.on(permit("power-on"))).did).toBe("sent");
    expect(writes()).toEqual(["IPS_PowerManagementService.RequestOSPowerSavingStateChange"]);
    expect(await power.state()).toEqual({ state: "on", raw: "on" });
  });

  test.each([
    [4, { state: "on", suspended: true }],
    [7, { state: "on", suspended: true }],
    [5, { state: "unknown" }],
  ])("state %i is no proof of off", async (PowerState, status) => {
    const { bmc, power } = await useRig();
    const className = "CIM_AssociatedPowerManagementService";
    bmc.intercept = ({ call }) => (call === `${className}.Get` ? answer(written(className, { PowerState })) : undefined);
    expect(await power.state()).toMatchObject(status);
  });

  test("is read and switched on older firmware, and without TLS if that is named", async () => {
    const { permit, power, pressed } = await useRig({ power: "off", settings: { old: true }, tls: "plain" });
    await power.on(permit("power-on"));
    expect([pressed(), (await power.state()).state]).toEqual([["on"], "on"]);
  });

  test("goes off gracefully only with Intel's agent; without it, the refusal says what else to do", async () => {
    const { bmc, permit, power, pressed } = await useRig();
    expect(await failure(power.off(permit("power-off"), "graceful"))).toMatchObject({ hint: saying("lightsout power off m1 --hard") });
    bmc.settings.agent = true;
    await power.off(permit("power-off"), "graceful");
    expect(pressed()).toEqual(["graceful-off"]);
  });

  test("cannot be cut while somebody has a KVM session open, and the error says so", async () => {
    const { permit, power } = await useRig({ settings: { redirecting: true } });
    expect(await failure(power.off(permit("force-off"), "hard"))).toMatchObject({ effect: "none", hint: saying("Close all KVM") });
  });
});

describe("a request that changes the machine is sent once", () => {
  test.each([
    ["its connection breaks", "drop", "unknown"],
    ["AMT is busy", answer("", 503), "unknown"],
    ["the answer is no XML", { status: 200, body: "<html>" }, "unknown"],
    ["AMT reports an internal error", returns(1), "unknown"],
    ["AMT is not ready", returns(2), "none"],
  ] as const)("if %s", async (_, instead, effect) => {
    const { bmc, permit, power, writes } = await useRig();
    bmc.intercept = ({ call }) => (call === switches ? instead : undefined);
    expect(await failure(power.off(permit("force-off"), "hard"))).toMatchObject({ effect, ...(effect === "none" && { retryAfterMs: 0 }) });
    expect(writes()).toEqual([switches]);
  });

  test("and not again with a new login if the nonce expires at the gate; the next act works", async () => {
    const { bmc, permit, power, pressed } = await useRig();
    const expiring = permit("force-off", async () => bmc.expireNonce());
    expect(await failure(power.off(expiring, "hard"))).toMatchObject({ effect: "none" });
    expect(pressed()).toEqual([]);
    expect((await power.off(permit("force-off"), "hard")).did).toBe("sent");
  });
});

describe("reads", () => {
  test("outlast a first request that fails, an expired nonce, and the link that drops after a change of power", async () => {
    const settings = { failsFirst: true, linkDropMs: 4000 };
    // On the usual clock of the rig, one TLS handshake could use up the ten seconds of retries.
    const { bmc, host, permit, power } = await useRig({ power: "off", settings, client: { clock: steadyClock(5) } });
    await power.on(permit("power-on"));
    bmc.expireNonce();
    expect((await power.state()).state).toBe("on");
    expect([host.count.on, bmc.failedLogins()]).toEqual([1, 0]);
  });

  test("are a second apart", async () => {
    const { bmc, clock, power } = await useRig();
    const times: number[] = [];
    bmc.intercept = () => void times.push(clock.mono());
    await Promise.all([power.state(), power.identity(), power.activity()]);
    expect(times).toHaveLength(5);
    expect(Math.min(...times.slice(1).map((at, index) => at - (times[index] ?? 0)))).toBeGreaterThanOrEqual(1000);
  });

  test("try a wrong password once, because AMT locks its accounts", async () => {
    const { bmc, power } = await useRig({ client: { password: "not-the-one" } });
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_AUTH", message: expect.not.stringContaining("not-the-one") });
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_LOCKED" });
    expect(bmc.failedLogins()).toBe(1);
  });

  test("send nothing to another certificate", async () => {
    const { bmc, power } = await useRig({ client: { tls: { pin: "0".repeat(64) } } });
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_CERTIFICATE" });
    expect(bmc.requests).toEqual([]);
  });

  test("of a wedged AMT say what helps, and work again after 30 s without mains", async () => {
    const { clock, host, power } = await useRig({ settings: { wedged: true } });
    host.mains(false);
    host.mains(true);
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_UNREACHABLE", hint: saying("unplug the machine for 30 s") });
    host.mains(false);
    await clock.sleep(30_000);
    host.mains(true);
    expect((await power.state()).state).toBe("off");
  });

  test("give the newest entries of a long log, and why the machine last started", async () => {
    const { bmc, host, permit, power } = await useRig();
    for (let resets = 0; resets < 150; resets += 1) host.press("reset", "finger");
    expect((await power.activity()).raw).toBe("last started not by AMT");
    await power.reset(permit("reset"));
    await eventually(() => expect(host.osUp()).toBe(true));
    const log = await power.eventLog({ limit: 60 });
    expect([log.length, log.at(-1)?.message]).toEqual([60, "firmware: starting the operating system"]);
    expect(bmc.requests.filter(({ call }) => call.endsWith("GetRecords"))).toHaveLength(2);
    expect((await power.activity()).raw).toBe("last started by remote control");
  });

  test("accept the uuid in the order in which AMT prints it", async () => {
    const { client, host, permit } = await useRig();
    host.faults.reports = { uuid: "55e3ae13-bfd2-61bb-17a0-88aedd7037ea" };
    for (const uuid of ["55e3ae13-bfd2-61bb-17a0-88aedd7037ea", "13aee355-d2bf-bb61-17a0-88aedd7037ea"])
      expect((await client({ expect: { uuid } }).on(permit("power-on"))).did).toBe("already");
  });
});

describe("one boot from the network", () => {
  const order = "CIM_BootConfigSetting.ChangeBootOrder";

  test("replaces what somebody has left set, in Intel's order, with the gate before each write", async () => {
    const { host, permit, power, writes } = await useRig({ power: "off" });
    host.boot = { target: "bios", once: true, mode: "UEFI" };
    const atGate: number[] = [];
    await power.bootOnce(
      permit("boot-once", async () => void atGate.push(writes().length)),
      "pxe",
    );
    expect(writes()).toEqual([order, "AMT_BootSettingData.Put", "CIM_BootService.SetBootConfigRole", order]);
    expect([atGate, host.boot.target]).toEqual([[0, 1, 2, 3], "pxe"]);
  });

  test.each([1, 2, 3])(
    "that is stopped after %i writes leaves a machine that boots as usual, and says that it has written",
    async (allowed) => {
      const { host, permit, power, writes } = await useRig({ power: "off" });
      host.boot = { target: "cd", once: true, mode: "UEFI" };
      const gate = async () => {
        if (writes().length === allowed) throw new GateClosedError("m1", "boot-once", "frozen");
      };
      expect(await failure(power.bootOnce(permit("boot-once", gate), "pxe"))).toMatchObject({
        effect: "unknown",
        message: saying("frozen"),
      });
      expect([host.boot.target, (await power.bootOverride()).target]).toEqual(["none", "none"]);
    },
  );

  test("is refused in Client Control Mode, where AMT would accept it and boot the disk", async () => {
    const { permit, power, writes } = await useRig({ settings: { controlMode: "client" } });
    expect(await power.capabilities()).not.toContain("boot-once");
    expect(await failure(power.bootOnce(permit("boot-once"), "pxe"))).toMatchObject({ message: saying("Client Control Mode") });
    expect(writes()).toEqual([]);
  });
});

describe("the serial console", () => {
  async function open(power: Power, takeOver = false) {
    const seen = { output: "", ended: [] as string[] };
    const output = (bytes: Uint8Array) => {
      seen.output += Buffer.from(bytes).toString();
    };
    const serial = await power.openConsole?.(
      { output, ended: (why) => seen.ended.push(why) },
      { takeOver, signal: AbortSignal.timeout(30_000) },
    );
    return { seen, serial };
  }

  test.each([undefined, "plain"] as const)("shows what the machine prints, and carries keys in order (tls: %s)", async (tls) => {
    const { bmc, power } = await useRig(tls && { tls });
    const { seen, serial } = await open(power);
    const long = "0123456789".repeat(3000);
    bmc.serial.print("login: ");
    await Promise.all([serial?.type(Buffer.from(long)), serial?.type(Buffer.from("\r"))]);
    await eventually(() => expect(seen.output).toBe(`login: ${long}\r`));
    await serial?.close();
    expect([bmc.serial.isOpen(), seen.ended]).toEqual([false, ["it was closed"]]);
  });

  test("that was left open does not keep the machine from being fenced", async () => {
    const { permit, power, pressed } = await useRig();
    const { seen } = await open(power);
    await power.off(permit("force-off"), "hard");
    expect([pressed(), seen.ended]).toEqual([["force-off"], [saying("Lightsout is forcing the machine off")]]);
  });

  test("has one user, and can be taken over from a user of the same worker", async () => {
    const { client, power } = await useRig();
    const first = await open(power);
    expect(await failure(open(power))).toMatchObject({ code: "LO_BMC_BUSY" });
    expect(await failure(open(client(), true))).toMatchObject({ code: "LO_BMC_BUSY" });
    await open(power, true);
    expect(first.seen.ended).toEqual(["another user took it over"]);
  });

  test("is refused for another machine, and if it is turned off; and ends when AMT goes away", async () => {
    const { bmc, client, power } = await useRig();
    expect(await failure(open(client({ expect: { serial: "OTHER" } })))).toMatchObject({ code: "LO_BMC_IDENTITY" });
    const { seen } = await open(power);
    bmc.settings.listens = false;
    expect(await failure(open(power))).toMatchObject({ code: "LO_UNSUPPORTED" });
    await bmc.close();
    await eventually(() => expect(seen.ended).toHaveLength(1));
  });
});

describe("doctor", () => {
  test.each<[Partial<AmtSettings>, string[]]>([
    [{}, []],
    [{ deafWhileOff: "link" }, ["failure: link while off"]],
    [{ deafWhileOff: "power" }, ["failure: power policy"]],
    [{ idleMinutes: 1 }, ["warning: power policy"]],
    [{ address: "10.0.20.99" }, ["warning: address while off"]],
    [{ controlMode: "client" }, ["warning: control mode", "warning: user consent"]],
  ])("judges an AMT with %o while its machine is on", async (settings, expected) => {
    const { host, power } = await useRig({ settings });
    const { checks = [], macs } = await power.about();
    expect(checks.flatMap(({ name, result }) => (result === "ok" ? [] : `${result}: ${name}`))).toEqual(expected);
    expect(macs).toEqual(host.macs);
  });
});

test.each([undefined, "plain"] as const)("init recognises AMT without a login (tls: %s)", async (tls) => {
  const { bmc } = await useRig(tls && { tls });
  const found = await amt.probe({ host: "127.0.0.1", port: bmc.port, legacy: false, signal: AbortSignal.timeout(30_000) });
  expect([found?.version, found?.certificate?.fingerprint]).toEqual(["16.1.25.2049", tls ? undefined : fingerprintOf(bmc.fingerprint())]);
  expect(bmc.failedLogins()).toBe(0);
});
