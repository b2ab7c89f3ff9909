import { afterEach, describe, expect, test, vi } from "vitest";
import { isArmed, overrideOf, planBoot } from "#adapters/power/redfish/boot.ts";
import { etagVariants } from "#adapters/power/redfish/etag.ts";
import { dell, supermicro } from "#adapters/power/redfish/vendors.ts";
import { UnsupportedError } from "#events";
import { createRig, type Rig, rejection, verdict } from "./rig.ts";

let rig: Rig | undefined;
afterEach(async () => {
  await rig?.close();
  rig = undefined;
});

const patches = (from: Rig) =>
  from.bmc.requests
    .filter(({ method }) => method === "PATCH")
    .map(({ path, headers, body }) => ({ path, match: headers["if-match"], body }));

describe("against a BMC", () => {
  test("sends only what differs, and reads it back", async () => {
    rig = await createRig("dell");
    const receipt = await rig.power().bootOnce(rig.permit("boot-once"), "pxe");
    expect(receipt).toEqual({ did: "sent", answer: "204; reads back Once Pxe UEFI" });
    expect(patches(rig).map(({ body }) => body)).toEqual([
      { Boot: { BootSourceOverrideEnabled: "Once", BootSourceOverrideTarget: "Pxe" } },
    ]);
  });

  test("does not write an override that is already set", async () => {
    rig = await createRig("dell");
    const power = rig.power();
    await power.bootOnce(rig.permit("boot-once"), "pxe");
    expect((await power.bootOnce(rig.permit("boot-once"), "pxe")).did).toBe("already");
    expect((await power.bootOnce(rig.permit("boot-once"), "disk")).did).toBe("sent");
    expect(patches(rig)[1]?.body).toEqual({ Boot: { BootSourceOverrideTarget: "Hdd" } });
  });

  test("sends every property each time to Supermicro, stays in UEFI mode, and uses UsbCd for the CD", async () => {
    rig = await createRig("supermicro");
    const power = rig.power();
    await power.bootOnce(rig.permit("boot-once"), "pxe");
    await power.bootOnce(rig.permit("boot-once"), "cd");
    expect(rig.host.boot).toEqual({ target: "cd", once: true, mode: "UEFI" });
    expect(patches(rig)[1]?.body).toEqual({
      Boot: { BootSourceOverrideEnabled: "Once", BootSourceOverrideTarget: "UsbCd", BootSourceOverrideMode: "UEFI" },
    });
  });

  test("sends If-Match to Lenovo in the first request", async () => {
    rig = await createRig("lenovo");
    await rig.power().bootOnce(rig.permit("boot-once"), "pxe");
    expect(patches(rig).map(({ match }) => typeof match)).toEqual(["string"]);
  });

  test("sends the strong form of If-Match after AMI refuses the weak one, and asks the gate before each", async () => {
    rig = await createRig("ami");
    const gate = vi.fn(async () => undefined);
    await rig.power().bootOnce(rig.permit("boot-once", { gate }), "pxe");
    expect(patches(rig).map(({ match }) => match?.slice(0, 2))).toEqual(["W/", expect.stringMatching(/^"/)]);
    expect(gate).toHaveBeenCalledTimes(2);
  });

  test("reports HPE as busy during POST, with no effect", async () => {
    rig = await createRig("hpe", { power: "off" });
    rig.host.press("on", "finger");
    expect(await verdict(rig.power().bootOnce(rig.permit("boot-once"), "pxe"))).toBe("LO_BMC_BUSY, none");
  });

  test("does not send a target that the BMC does not offer", async () => {
    rig = await createRig("dell");
    rig.bmc.intercept = ({ method, path }) =>
      method === "GET" && path.endsWith("System.Embedded.1")
        ? { status: 200, body: { PowerState: "On", Boot: { "BootSourceOverrideTarget@Redfish.AllowableValues": ["Hdd"] } } }
        : undefined;
    expect(await rejection(rig.power().bootOnce(rig.permit("boot-once"), "pxe"))).toBeInstanceOf(UnsupportedError);
    expect(patches(rig)).toEqual([]);
  });

  test("fails if an override reads back as persistent, because the machine would always boot from the network", async () => {
    rig = await createRig("dell");
    const power = rig.power();
    Object.defineProperty(rig.host, "boot", { get: () => ({ target: "pxe", once: false, mode: "UEFI" }), set: () => {} });
    expect(await verdict(power.bootOnce(rig.permit("boot-once"), "pxe"))).toBe("LO_BMC_REFUSED, unknown");
  });

  test("has an unknown effect if the override cannot be read back", async () => {
    rig = await createRig("dell");
    let patched = false;
    rig.bmc.intercept = ({ method }) => {
      if (patched) return "hang";
      patched = method === "PATCH";
      return undefined;
    };
    const power = rig.power({ timeouts: { requestMs: 1000 } });
    expect(await verdict(power.bootOnce(rig.permit("boot-once"), "pxe"))).toBe("LO_BMC_TIMEOUT, unknown");
  });

  test("writes properties to the settings resource if it accepts them (iDRAC10)", async () => {
    rig = await createRig("dell");
    const settings = "/redfish/v1/Systems/System.Embedded.1/Settings";
    const pending = { BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: "None" };
    rig.bmc.intercept = ({ method, path, body }) => {
      if (path === settings && method === "PATCH") Object.assign(pending, (body as { Boot: object }).Boot);
      if (path === settings) return { status: 200, headers: { ETag: '"7"' }, body: { Boot: pending } };
      if (method === "GET" && path.endsWith("System.Embedded.1")) {
        const Boot = { BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: "None" };
        return { status: 200, body: { PowerState: "Off", Boot, "@Redfish.Settings": { SettingsObject: { "@odata.id": settings } } } };
      }
      return undefined;
    };
    const power = rig.power();
    expect((await power.bootOnce(rig.permit("boot-once"), "pxe")).did).toBe("sent");
    expect(patches(rig)).toEqual([
      { path: settings, match: '"7"', body: { Boot: { BootSourceOverrideEnabled: "Once", BootSourceOverrideTarget: "Pxe" } } },
    ]);
    expect((await power.bootOverride()).target).toBe("pxe");
  });
});

test("has an unknown effect if only a part of the override was written", async () => {
  rig = await createRig("dell");
  const settings = "/redfish/v1/Systems/System.Embedded.1/Settings";
  const Boot = { BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: "None" };
  rig.bmc.intercept = ({ method, path }) => {
    if (path === settings) return { status: 200, body: { Boot: { BootSourceOverrideTarget: "None" } } };
    if (!path.endsWith("System.Embedded.1")) return undefined;
    if (method === "PATCH") return { status: 400 };
    return path.includes("Systems")
      ? { status: 200, body: { PowerState: "Off", Boot, "@Redfish.Settings": { SettingsObject: { "@odata.id": settings } } } }
      : undefined;
  };
  expect(await verdict(rig.power().bootOnce(rig.permit("boot-once"), "pxe"))).toBe("LO_BMC_REFUSED, unknown");
});

describe("as data", () => {
  test.each([
    [{ BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: "Pxe" }, "none", false],
    [{ BootSourceOverrideEnabled: "Continuous", BootSourceOverrideTarget: "Pxe" }, "pxe", false],
    [{ BootSourceOverrideEnabled: "Once", BootSourceOverrideTarget: "UefiHttp" }, "http", true],
    [{ BootSourceOverrideEnabled: "Once", BootSourceOverrideTarget: "UsbCd" }, "cd", true],
    [{ BootSourceOverrideEnabled: "Once", BootSourceOverrideTarget: "constructor" }, "other", true],
    [{}, "other", false],
  ])("%j reads as %s, once: %s", (Boot, target, once) => {
    expect(overrideOf({ Boot })).toMatchObject({ target, once });
  });

  test("only an override for one boot counts as armed", () => {
    expect(isArmed({ target: "pxe", once: false, raw: "" }, "pxe")).toBe(false);
    expect(isArmed({ target: "pxe", once: true, raw: "" }, "pxe")).toBe(true);
    expect(isArmed({ target: "none", once: false, raw: "" }, "none")).toBe(true);
  });

  test("does not send a boot mode to a system that does not report one (Supermicro X10)", () => {
    const system = { Boot: { BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: "None" } };
    expect(planBoot({ machine: "w1", system, settings: {}, target: "pxe", quirks: supermicro })).toEqual({
      system: { BootSourceOverrideEnabled: "Once", BootSourceOverrideTarget: "Pxe" },
      settings: {},
    });
  });

  test("chooses the resource for each property", () => {
    const system = { Boot: { BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: "None" } };
    const settings = { Boot: { BootSourceOverrideTarget: "None" } };
    expect(planBoot({ machine: "w1", system, settings, target: "pxe", quirks: dell })).toEqual({
      system: { BootSourceOverrideEnabled: "Once" },
      settings: { BootSourceOverrideTarget: "Pxe" },
    });
  });

  test("lists the forms of If-Match in the order in which they are tried", () => {
    expect(etagVariants('W/"ab-gzip"')).toEqual(['W/"ab-gzip"', '"ab-gzip"', '"ab"', "ab", undefined]);
    expect(etagVariants('"ab"')).toEqual(['"ab"', "ab", undefined]);
    expect(etagVariants(undefined)).toEqual([undefined, "*"]);
  });
});
