import { afterEach, beforeEach, expect, it } from "vitest";
import type { Power } from "#adapters/power/port.ts";
import { effectOf } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import { eventually } from "#test/eventually.ts";
import type { Host } from "#test/lab/host.ts";
import { codeOf, type Differences, failure, type SimulatedRig } from "./rig.ts";

/**
 * What a power protocol promises when the machine or its BMC misbehaves. The simulator must read `faults.bmcDead` again before it
 * answers, so that a request can be executed and its answer lost.
 */
export function faulty(make: (state: "on" | "off") => Promise<SimulatedRig>, differs: Differences): void {
  let rig: SimulatedRig;
  let power: Power;
  let host: Host;
  beforeEach(async () => {
    rig = await make("on");
    ({ power, host } = rig);
  });
  afterEach(() => rig.close());

  const offNow = async () => {
    host.press("force-off", "finger");
    await eventually(() => expect(host.power()).toBe("off"));
  };
  /** The next request is executed and its answer, like everything after it, is lost. */
  const dieAfterPress = () => {
    const real = host.press;
    host.press = (action, via) => {
      const did = real(action, via);
      host.faults.bmcDead = true;
      return did;
    };
  };

  it("never reports a machine as off while it is still shutting down", async () => {
    host.faults.slowOffMs = 60_000;
    host.press("force-off", "finger");
    expect(host.power()).toBe("powering-off");
    expect((await power.state()).state).not.toBe("off");
  });

  // A device that only sees an LED has its own supply, cannot refuse by the machine's state, and has no identity to get wrong.
  if (differs.cannot?.includes("prove-off")) {
    it("does not report off without mains, nor if its reading is wrong", async () => {
      host.faults.liesOff = true;
      expect((await power.state()).state).not.toBe("off");
      host.mains(false);
      expect((await power.state()).state).not.toBe("off");
    });
  } else knowing(() => rig, offNow);

  it("switches the machine off once and on once", async () => {
    await power.off(rig.permit("force-off"), "hard");
    await eventually(() => expect(host.power()).toBe("off"));
    await power.on(rig.permit("power-on"));
    expect(host.count).toEqual({ off: 1, on: 1, reset: 0 });
  });

  it("sends a reset once if its answer is lost, and reports an unknown effect", async () => {
    if (!(await power.capabilities()).has("reset")) return;
    await power.state();
    dieAfterPress();
    expect(effectOf(await failure(power.reset(rig.permit("reset"))))).toBe("unknown");
    expect(rig.pressed()).toEqual(["reset"]);
  });

  it("has an unknown effect if the answer to an off is lost", async () => {
    await power.state();
    dieAfterPress();
    expect(effectOf(await failure(power.off(rig.permit("force-off"), "hard")))).toBe("unknown");
    expect(rig.pressed()).toContain("force-off");
  });

  it("ignores placeholders", async () => {
    host.faults.reports = { uuid: "00000000-0000-0000-0000-000000000000", serial: "To be filled by O.E.M." };
    expect((await power.off(rig.permit("force-off"), "hard")).did).toBe("sent");
  });

  it("fails if the BMC accepts a boot override and ignores it", async () => {
    if (!(await power.capabilities()).has("boot-once")) return;
    Object.defineProperty(host, "boot", { get: () => ({ target: "none", once: false, mode: "UEFI" }), set: () => {} });
    rig.ignoreBoot?.();
    expect(codeOf(await failure(power.bootOnce(rig.permit("boot-once"), "pxe")))).toBe("LO_BMC_REFUSED");
  });

  it("reads from the log that power was lost and that the machine was switched on", async () => {
    if (!(await power.capabilities()).has("event-log")) return;
    host.mains(false);
    host.mains(true);
    host.press("on", "bmc");
    const said = (await power.eventLog()).map((entry) => entry.power).filter((meaning) => meaning !== undefined);
    if (differs.logsNoPower) return expect(said).toEqual([]);
    expect(said.indexOf("ac-lost")).toBeGreaterThanOrEqual(0);
    expect(said.lastIndexOf("turned-on")).toBeGreaterThan(said.lastIndexOf("ac-lost"));
  });

  it("reads the power draw", async () => {
    if ((await power.capabilities()).has("power-reading")) expect(await power.powerReading()).toBe(host.watts());
  });

  it(differs.hidesFirmwareUpdates ? "answers during a firmware update, which it cannot see" : "reports a firmware update", async () => {
    host.faults.firmwareUpdate = true;
    expect((await power.activity()).firmwareUpdate).toBe(!differs.hidesFirmwareUpdates);
  });
}

/** What a device promises that knows its machine and its power. */
function knowing(now: () => SimulatedRig, offNow: () => Promise<void>): void {
  it("fails and does not report off if standby power is gone, and answers again when it is back", async () => {
    const { host, power } = now();
    host.mains(false);
    expect(effectOf(await failure(power.state()))).toBe("none");
    host.mains(true);
    expect((await power.state()).state).toBe("off");
  });

  it("returns already if the BMC refuses and the machine is in the wanted state", async () => {
    const { host, power, ...rig } = now();
    host.faults.refusesAlready = true;
    await offNow();
    const permit = mintPermit({ ...rig.permit("power-on"), gate: async () => void host.press("on", "finger") });
    expect((await power.on(permit)).did).toBe("already");
    expect(host.count.on).toBe(1);
  });

  it("fails if the BMC refuses and the machine is not in the wanted state", async () => {
    const { host, power, ...rig } = now();
    host.faults.refusesAlready = true;
    host.faults.liesOff = true;
    const error = await failure(power.on(rig.permit("power-on")));
    expect(codeOf(error)).toBe("LO_BMC_REFUSED");
    expect(effectOf(error)).toBe("none");
  });

  it.each([
    ["uuid", { uuid: "7d0e1a52-93c4-4b1f-8a6e-0c2f5d917b34" }],
    ["serial", { serial: "SN-OF-ANOTHER" }],
  ])("sends nothing if the BMC starts to report another %s", async (_, reports) => {
    const { host, power, ...rig } = now();
    await power.state();
    host.faults.reports = reports;
    const error = await failure(power.off(rig.permit("force-off"), "hard"));
    expect(codeOf(error)).toBe("LO_BMC_IDENTITY");
    expect(effectOf(error)).toBe("none");
    expect(rig.pressed()).toEqual([]);
  });
}
