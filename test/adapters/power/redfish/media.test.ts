import { afterEach, describe, expect, test } from "vitest";
import { GateClosedError } from "#events";
import type { PersonalityName } from "#test/lab/redfish-personalities.ts";
import { createRig, type Rig, verdict } from "./rig.ts";

const image = "http://10.0.10.2:7481/assets/metal-amd64.iso";
const uri = "http://10.0.10.2:7481/efi/ipxe.efi";

let rig: Rig;
const start = async (personality: PersonalityName = "dell") => {
  rig = await createRig(personality);
  const power = rig.power();
  const boot = (...[target, from]: [Parameters<typeof power.bootOnce>[1], string?]) =>
    power.bootOnce(rig.permit("boot-once"), target, from);
  return { power, boot };
};
afterEach(() => rig.close());
const writes = () =>
  rig.bmc.requests
    .filter(({ method, path }) => method !== "GET" && !path.includes("Sessions"))
    .map(({ method, path, body }) => `${method} ${path.split("/").at(-1)} ${JSON.stringify(body)}`);

describe("UEFI HTTP boot", () => {
  test("is set for one boot, with its address, and read back", async () => {
    const { boot, power } = await start();
    expect((await boot("http", uri)).did).toBe("sent");
    expect(rig.host.boot).toMatchObject({ target: "http", once: true, uri });
    expect(await power.bootOverride()).toMatchObject({ target: "http", once: true, uri });
    expect((await boot("http", uri)).did).toBe("already");
    expect((await boot("http", `${uri}?2`)).did).toBe("sent");
  });

  test("also switches a machine to UEFI that would start without it", async () => {
    const { boot } = await start();
    rig.host.boot = { target: "none", once: false, mode: "Legacy" };
    await boot("http", uri);
    expect(rig.host.boot).toMatchObject({ target: "http", mode: "UEFI" });
  });

  test("is supported by a BMC without a list of targets only if it has a property for the address (iDRAC10)", async () => {
    const { boot, power } = await start();
    const shown: Record<string, unknown> = { BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: "None", HttpBootUri: "" };
    rig.bmc.intercept = ({ method, path, body }) => {
      if (!path.endsWith("Systems/System.Embedded.1")) return undefined;
      if (method === "PATCH") Object.assign(shown, (body as { Boot: object }).Boot);
      return { status: 200, body: { PowerState: "Off", Boot: shown } };
    };
    expect((await power.capabilities()).has("boot-http")).toBe(true);
    expect((await boot("http", uri)).did).toBe("sent");
    delete shown.HttpBootUri;
    await expect(boot("http", `${uri}?2`)).rejects.toMatchObject({ code: "LO_UNSUPPORTED" });
  });
});

describe("virtual media", () => {
  test.each(["dell", "hpe", "supermicro", "lenovo", "ami"] as const)(
    "%s: inserts an image, boots from it once, and ejects it",
    async (personality) => {
      const { boot, power } = await start(personality);
      expect((await power.capabilities()).has("virtual-media")).toBe(true);
      expect((await boot("cd", image)).answer).toContain(`inserted ${image}`);
      expect(rig.host.boot).toMatchObject({ target: "cd", once: true });
      expect((await boot("cd", image)).did).toBe("already");
      expect((await boot("none", image)).answer).toContain(`ejected ${image}`);
      expect(rig.host.boot.target).toBe("none");
      // Some BMCs still name an image after it was ejected. The client treats the drive as empty, and inserts a new image.
      expect((await boot("none", image)).did).toBe("already");
      expect((await boot("cd", `${image}?2`)).answer).toContain("inserted");
    },
  );

  test("sends as few properties as possible, and the protocol only if the BMC needs it", async () => {
    const { boot } = await start();
    await boot("cd", image);
    expect(writes()[0]).toBe(`POST VirtualMedia.InsertMedia ${JSON.stringify({ Image: image })}`);
    await boot("none", image);
    let asked = 0;
    rig.bmc.intercept = ({ path, body }) => {
      if (!path.endsWith("InsertMedia") || "TransferProtocolType" in (body as object)) return undefined;
      asked += 1;
      const info = { MessageId: "Base.1.8.ActionParameterMissing", MessageArgs: ["InsertMedia", "TransferProtocolType"] };
      return { status: 400, body: { error: { "@Message.ExtendedInfo": [info] } } };
    };
    await boot("cd", image);
    expect(asked).toBe(1);
    expect(writes()).toContain(`POST VirtualMedia.InsertMedia ${JSON.stringify({ Image: image, TransferProtocolType: "HTTP" })}`);
  });

  test("uses the manager's drives if the system's own collections have none (iDRAC10)", async () => {
    const { boot } = await start();
    const system = "/redfish/v1/Systems/System.Embedded.1";
    rig.bmc.intercept = ({ method, path }) => {
      if (method !== "GET") return undefined;
      if (path === `${system}/VirtualMedia`) return { status: 200, body: { Members: [{ "@odata.id": `${path}/1` }] } };
      if (path === `${system}/VirtualMedia/1`) return { status: 200, body: { MediaTypes: ["USBStick"], Inserted: false } };
      if (path !== system) return undefined;
      const Boot = { BootSourceOverrideEnabled: "Once", BootSourceOverrideTarget: "Cd" };
      const Links = { ManagedBy: [{ "@odata.id": "/redfish/v1/Managers/iDRAC.Embedded.1" }] };
      return { status: 200, body: { PowerState: "Off", Boot, Links, VirtualMedia: { "@odata.id": `${system}/VirtualMedia` } } };
    };
    expect((await boot("cd", image)).answer).toBe(`inserted ${image}`);
  });

  test("keeps and names an image that somebody else inserted, and sets nothing", async () => {
    const { boot } = await start();
    await boot("cd", "http://elsewhere/windows.iso");
    await boot("none");
    const before = writes().length;
    await expect(boot("cd", image)).rejects.toMatchObject({
      message: expect.stringContaining("http://elsewhere/windows.iso"),
      effect: "none",
    });
    expect((await boot("none", image)).did).toBe("already");
    expect(writes()).toHaveLength(before);
    expect(rig.host.boot.target).toBe("none");
  });

  test("replaces an image that an interrupted install has left", async () => {
    const { boot } = await start();
    const older = image.replace("assets/", "assets/v1.12.0/");
    await boot("cd", older);
    expect((await boot("cd", image)).answer).toBe(`ejected ${older}; inserted ${image}`);
    expect(rig.host.medium).toBe(image);
  });

  test("the check finds somebody else's image, and writes nothing", async () => {
    const { power } = await start();
    expect(await power.checkBoot("cd", image)).toEqual({ needsDhcp: false });
    rig.host.medium = "http://elsewhere/assets/windows.iso";
    await expect(power.checkBoot("cd", image)).rejects.toThrow("windows.iso");
    expect(writes()).toEqual([]);
  });

  test("inserts nothing if the gate is closed", async () => {
    const { power } = await start();
    const shut = rig.permit("boot-once", {
      async gate() {
        throw new Error("shut");
      },
    });
    await expect(power.bootOnce(shut, "cd", image)).rejects.toThrow("shut");
    expect(writes()).toEqual([]);
  });

  test("has an unknown effect if the gate closes between the image and the override", async () => {
    const { power } = await start();
    let passed = 0;
    const shutting = rig.permit("boot-once", {
      async gate() {
        passed += 1;
        if (passed > 1) throw new GateClosedError("w1", "boot-once", "shut");
      },
    });
    expect(await verdict(power.bootOnce(shutting, "cd", image))).toBe("LO_GATE_CLOSED, unknown");
    expect(writes()).toHaveLength(1);
  });

  test("fails if an accepted image is not in the drive, because the machine would boot something else", async () => {
    const { boot } = await start();
    rig.bmc.intercept = ({ path }) => (path.endsWith("InsertMedia") ? { status: 204 } : undefined);
    expect(await verdict(boot("cd", image))).toBe("LO_BMC_REFUSED, unknown");
    expect(rig.host.boot.target).toBe("none");
  });

  test("has no effect if the image is refused, and may have one if the answer is lost", async () => {
    const { power } = await start();
    const short = rig.power({ timeouts: { requestMs: 150 } });
    rig.bmc.intercept = ({ path }) => (path.endsWith("InsertMedia") ? { status: 403 } : undefined);
    expect(await verdict(power.bootOnce(rig.permit("boot-once"), "cd", image))).toBe("LO_BMC_REFUSED, none");
    rig.bmc.intercept = ({ path }) => (path.endsWith("InsertMedia") ? "then-hang" : undefined);
    expect(await verdict(short.bootOnce(rig.permit("boot-once"), "cd", image))).toMatch(/, unknown$/);
    rig.bmc.intercept = undefined;
    expect((await power.bootOnce(rig.permit("boot-once"), "cd", image)).did).toBe("sent");
    expect(writes().filter((write) => write.includes("InsertMedia"))).toHaveLength(2);
  });
});

test("a BMC without a virtual drive or UEFI HTTP boot is refused, and nothing is sent", async () => {
  const { boot, power } = await start("openbmc");
  const can = await power.capabilities();
  expect([can.has("boot-http"), can.has("virtual-media")]).toEqual([false, false]);
  await expect(boot("http", uri)).rejects.toThrow("not UefiHttp");
  await expect(boot("cd", image)).rejects.toThrow("no virtual CD drive");
  expect(rig.host.boot.target).toBe("none");
});
