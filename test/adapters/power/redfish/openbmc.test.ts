import { describe, expect, test } from "vitest";
import { pauseAfterRefusal, systemClock } from "#events";
import { problem } from "#test/lab/redfish-replay.ts";
import { firmwareRig, image, permit } from "./firmware/rig.ts";
import { rejection, verdict } from "./rig.ts";

const [system, chassis] = ["/redfish/v1/Systems/system", "/redfish/v1/Chassis/chassis"];

async function start(over = {}) {
  const time = { now: 0 };
  const rig = await firmwareRig("openbmc", { clock: { ...systemClock, mono: () => time.now }, ...over });
  const answer = (answers: object) => {
    rig.bmc.intercept = ({ path }) => answers[path.split("?")[0]];
  };
  return { ...rig, answer, time, forceOff: () => rig.power.off(permit("force-off"), "hard") };
}

describe("Off needs the chassis too", () => {
  test("the state is unknown until the power is gone, and a running machine costs one request", async () => {
    const { bmc, forceOff, pass, power } = await start();
    await power.state();
    const before = bmc.requests.length;
    await power.state();
    expect(bmc.requests).toHaveLength(before + 1);
    await forceOff();
    const status = await power.state();
    expect([status.state, status.seems, status.raw]).toEqual(["unknown", undefined, expect.stringContaining("chassis is On")]);
    await pass(4);
    expect(await power.state()).toEqual({ state: "off", raw: "Off" });
  });

  test("if the chassis never follows, a silent machine only seems off, and its BIOS is not flashed", async () => {
    const sign = { answered: true };
    const { firmware, forceOff, host, power, time } = await start({ life: async () => sign });
    host.faults.ignores.add("force-off");
    await forceOff();
    await power.state();
    time.now += 60_000;
    expect(await power.state()).not.toHaveProperty("seems");
    sign.answered = false;
    expect(await power.state()).toMatchObject({ state: "unknown", seems: "off", contradicted: true });
    await expect(firmware.update(permit("flash"), await image("bios"))).rejects.toThrow("only while the machine is off");
  });

  test("a machine that still responds after a minute is on, with a warning until its BMC restarts", async () => {
    const { forceOff, host, pass, power, time } = await start({ life: async () => ({ answered: true, seen: "Talos responds" }) });
    host.faults.ignores.add("force-off");
    await forceOff();
    expect((await power.state()).state).toBe("unknown");
    time.now += 60_000;
    expect(await power.state()).toMatchObject({ state: "on", contradicted: true, todo: expect.stringContaining("restart") });
    await power.resetController(permit("reset-controller"));
    await pass(300);
    expect(await power.state()).toEqual({ state: "on", raw: "On" });
  });

  test.each([
    ["an enclosure", { ChassisType: "Enclosure" }],
    ["the BMC's own board", { ChassisType: "Component" }],
    ["a box with two systems", { Links: { ComputerSystems: [{ "@odata.id": system }, { "@odata.id": `${system}2` }] } }],
    ["a chassis without a power state", { PowerState: undefined }],
  ])("%s does not count", async (_, body) => {
    const { answer, forceOff, power } = await start();
    answer({ [chassis]: { status: 200, body: { ChassisType: "RackMount", PowerState: "On", ...body } } });
    await forceOff();
    expect((await power.state()).state).toBe("off");
  });

  test.each([404, 500])("a chassis that now answers %i proves nothing", async (status) => {
    const { answer, forceOff, power } = await start();
    await forceOff();
    answer({ [chassis]: { status } });
    expect((await power.state()).state).toBe("unknown");
  });

  test("the chassis is found if the system's link leads nowhere", async () => {
    const { answer, forceOff, power } = await start();
    answer({
      [chassis]: { status: 404 },
      "/redfish/v1/Chassis": { status: 200, body: { Members: [{ "@odata.id": `${chassis}1` }] } },
      [`${chassis}1`]: { status: 200, body: { PowerState: "On" } },
    });
    await forceOff();
    expect((await power.state()).state).toBe("unknown");
  });
});

describe("a flash that outlasts its task", () => {
  const inventory = "/redfish/v1/UpdateService/FirmwareInventory";
  async function cancelled() {
    const rig = await start();
    rig.lab.faults.flashMs = 600_000;
    await rig.forceOff();
    await rig.pass(4);
    const { task } = await rig.firmware.update(permit("flash"), await image("bios"));
    await rig.pass(400);
    return { ...rig, find: () => rig.firmware.findTask({ kind: "update", before: [], task }) };
  }

  test("runs until the inventory shows its end, for its sender and for every other reader", async () => {
    const { find, firmware, pass, power } = await cancelled();
    expect(await find()).toMatchObject({ state: "running", raw: expect.stringContaining("Cancelled") });
    expect((await power.activity()).firmwareUpdate).toBe(true);
    expect(await verdict(firmware.update(permit("flash"), await image("bmc")))).toBe("LO_BMC_BUSY, none");
    await pass(300);
    expect([await find(), (await power.activity()).firmwareUpdate]).toEqual([undefined, false]);
  });

  test.each([
    ["running", "cannot be read", { status: 500 }],
    ["failed", "has a failed entry", { status: 200, body: { Members: [{ Status: { State: "Disabled", Health: "Warning" } }] } }],
  ])("is %s if the inventory %s", async (state, _, reply) => {
    const { answer, find, power } = await cancelled();
    answer({ [inventory]: reply });
    expect([(await find()).state, (await power.activity()).firmwareUpdate]).toEqual([state, state === "running"]);
  });
});

describe("a system that comes with status 500", () => {
  const Actions = { "#ComputerSystem.Reset": { target: `${system}/Actions/ComputerSystem.Reset` } };
  const partial = (more: object) => ({ [system]: { status: 500, body: { error: {}, PowerState: "On", Actions, ...more } } });

  test("is read and forced off, but the properties that it lacks are unknown", async () => {
    const { answer, forceOff, host, power, time } = await start();
    answer(partial({ UUID: host.identity.uuid }));
    expect([(await power.state()).state, (await forceOff()).did]).toEqual(["on", "sent"]);
    for (const read of [power.lastReset, power.bootOverride]) await expect(read()).rejects.toThrow("500");
    answer({});
    time.now += 301_000;
    expect(await power.capabilities()).toContain("boot-once");
  });

  test.each([
    ["no identity", {}, "LO_BMC_REFUSED"],
    ["not the value that is expected", { SerialNumber: "SN-m" }, "LO_BMC_REFUSED"],
    ["another identity", { UUID: "7d3f1a52-6b0e-4c19-9a47-52e8c1d0b6a3" }, "LO_BMC_IDENTITY"],
  ])("gets no request if it has %s", async (_, identity, code) => {
    const { answer, forceOff, writes } = await start();
    answer(partial(identity));
    expect([await verdict(forceOff()), writes()]).toEqual([`${code}, none`, []]);
  });
});

test("a BMC that is not ready refuses On for the time that it names, but a reset may have happened", async () => {
  const { bmc, forceOff, host, pass, power } = await start();
  bmc.intercept = ({ body }) => (body?.ResetType === "ForceRestart" ? problem(503, "ServiceTemporarilyUnavailable") : undefined);
  expect(await verdict(power.reset(permit("reset")))).toBe("LO_BMC_BUSY, unknown");
  await forceOff();
  await pass(4);
  host.faults.bmcBusy = true;
  expect(pauseAfterRefusal(await rejection(power.on(permit("power-on"))))).toBe(10_000);
});
