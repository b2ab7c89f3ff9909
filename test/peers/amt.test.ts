// @module-tag peer

import { execFile, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { fingerprintOf } from "#adapters/power/tls.ts";
import { useRig } from "#test/adapters/power/amt/rig.ts";
import { eventually } from "#test/eventually.ts";
import { missing, namedPeer, peer } from "./peer.ts";

const module = "github.com/device-management-toolkit/go-wsman-messages/v2";
const client =
  namedPeer("AMT_CLIENT") ?? missing("Intel's AMT client", "Go: go build -C test/peers/amt-client -o <file>, and name it in AMT_CLIENT");
const sources =
  namedPeer("AMT_SOURCES") ??
  missing(
    "Intel's recordings of AMT",
    `They come with the module that the client builds on. Build it, and name in AMT_SOURCES what this prints: go list -C test/peers/amt-client -m -f {{.Dir}} ${module}`,
  );

describe.skipIf(!client)("Intel's Go client, with digest and TLS", () => {
  async function start() {
    const rig = await useRig({ settings: { agent: true } });
    const run = async (command: string, password = "Secret-1") => {
      const args = [`127.0.0.1:${rig.bmc.port}`, fingerprintOf(rig.bmc.fingerprint()), "admin", password, command];
      return JSON.parse((await promisify(execFile)(client ?? "", args)).stdout) as unknown;
    };
    return { ...rig, run };
  }

  test("switches the simulator off, sends it to the network, and reads what our driver reads", async () => {
    const { host, power, pressed, run } = await start();
    const booted: string[] = [];
    host.loader = async (_, { target }) => booted.push(target) > 0;
    expect(await run("off")).toEqual({ returned: [0] });
    await eventually(() => expect(host.power()).toBe("off"));
    expect(await run("pxe")).toEqual({ returned: [0, 0, 0, 0] });
    await eventually(() => expect(host.osUp()).toBe(true));
    expect([pressed(), booted]).toEqual([["force-off", "on"], ["pxe"]]);

    const { serial, uuids } = await power.identity();
    expect(await run("read")).toEqual({
      ...{ power: 2, listed: 2, offered: [10, 8, 5, 11, 4, 7, 14, 12], saving: 2, bootReason: 2, mode: "AdminControlMode" },
      ...{ guid: uuids[1]?.replaceAll("-", "").toUpperCase(), serial, mac: host.macs[0]?.replaceAll(":", "-"), linkPolicy: [1, 14] },
      log: ["Starting operating system boot process", expect.stringContaining("System firmware started")],
    });
    expect((await power.eventLog()).map(({ message }) => message)).toEqual([
      "the firmware started",
      "firmware: starting the operating system",
    ]);
  });

  test("is refused with a wrong password", async () => {
    const { pressed, run } = await start();
    await expect(run("off", "wrong")).rejects.toThrow("401");
    expect(pressed()).toEqual([]);
  });
});

const amtterm = peer("amtterm");

test.skipIf(!amtterm)("amtterm shows the simulator's serial console, and types on it", async () => {
  const { bmc } = await useRig({ tls: "plain" });
  const child = spawn(amtterm ?? "", ["-q", "-u", "admin", "127.0.0.1", String(bmc.port + 2)], { env: { AMT_PASSWORD: "Secret-1" } });
  onTestFinished(() => void child.kill());
  let shown = "";
  child.stdout.on("data", (chunk: Buffer) => {
    shown += chunk.toString();
  });
  await eventually(() => expect(bmc.serial.isOpen()).toBe(true));
  bmc.serial.print("login: ");
  child.stdin.write("root");
  await eventually(() => expect([shown, bmc.serial.typed()]).toEqual(["login: root", "root"]));
});

describe.skipIf(!sources)("our driver, answered by Intel's recordings of real hardware", () => {
  const recordings: Readonly<Record<string, string>> = {
    CIM_AssociatedPowerManagementService: "cim/associatedpower/managementservice",
    CIM_ServiceAvailableToElement: "cim/service/availabletoelement",
    CIM_PowerManagementService: "cim/power/managementservice",
    CIM_ComputerSystemPackage: "cim/computer/systempackage",
    CIM_Chassis: "cim/chassis",
    IPS_PowerManagementService: "ips/power/managementservice",
    IPS_HostBootReason: "ips/hostbootreason",
    IPS_OptInService: "ips/optin",
    AMT_BootCapabilities: "amt/boot/capabilities",
    AMT_BootSettingData: "amt/boot/settingdata",
    AMT_EthernetPortSettings: "amt/ethernetport",
    AMT_GeneralSettings: "amt/general",
    AMT_MessageLog: "amt/messagelog",
    AMT_SetupAndConfigurationService: "amt/setupandconfiguration",
    AMT_SystemPowerScheme: "amt/systempowerscheme",
    AMT_TimeSynchronizationService: "amt/timesynchronization",
  };
  const uuid = "55e3ae13-bfd2-61bb-17a0-88aedd7037ea";

  /** The simulator answers for the classes that Intel has not recorded. */
  async function start(...without: string[]) {
    const rig = await useRig({ settings: { old: true }, client: { expect: { uuid, serial: "JRQN0243007J" } } });
    rig.bmc.intercept = ({ call }) => {
      const [className = "", method = ""] = call.split(".");
      const folder = without.includes(className) ? undefined : recordings[className];
      const file = join(sources ?? "", "pkg/wsman/wsmantesting/responses", folder ?? "", `${method.toLowerCase()}.xml`);
      return folder === undefined ? undefined : { status: 200, body: readFileSync(file, "utf8") };
    };
    return rig;
  }

  test("reads the power in both ways, and the identity, and is told that its request was accepted", async () => {
    const { permit, power } = await start();
    expect(await power.state()).toEqual({ state: "on", raw: "on" });
    expect(await power.capabilities()).toContain("graceful-off");
    expect(await (await start("CIM_AssociatedPowerManagementService")).power.capabilities()).toContain("graceful-off");
    const { uuids, ...identity } = await power.identity();
    expect([uuids[0], identity]).toMatchObject([
      uuid,
      { serial: "JRQN0243007J", manufacturer: "Intel(R) Client Systems", model: "NUC9V7QNX" },
    ]);
    expect(await power.off(permit("force-off"), "hard")).toEqual({ did: "sent", answer: "RequestPowerStateChange 8: ReturnValue 0" });
  });

  test("reads the event log and the boot reason", async () => {
    const { power } = await start();
    expect(await power.eventLog({ limit: 2 })).toEqual([
      { at: "2023-09-13T00:45:22.000Z", severity: "ok", message: "firmware: configuring PCI" },
      { at: "2024-01-06T03:26:27.000Z", severity: "critical", message: "10 logins to AMT have failed" },
    ]);
    expect((await power.activity()).raw).toBe("last started not by AMT");
  });

  test("finds what doctor checks", async () => {
    const { checks = [], clock, macs } = await (await start()).power.about();
    expect([macs, clock]).toEqual([["00:be:43:d8:22:a4"], 1_704_586_865_000]);
    expect(checks.map(({ name, result, seen }) => `${result} ${name}: ${seen}`)).toEqual([
      "ok link while off: its link policy keeps the link up",
      "ok address while off: by DHCP: the server must always give 00:be:43:d8:22:a4 this address",
      'warning power policy: "Mobile: ON in S0, ME Wake in S3, S4-5 (AC only)", but AMT sleeps after 1 min and then misses the first requests',
      "ok control mode: Admin Control Mode",
      "ok user consent: not required",
    ]);
  });

  test("writes back only those boot settings that Intel's client writes", async () => {
    const { bmc, permit, power } = await start();
    await power.bootOnce(permit("boot-once"), "pxe");
    const names = (xml = "") => [...xml.matchAll(/<h:(\w+)>/g)].map(([, name]) => name);
    const theirs = names(readFileSync(join(sources ?? "", "pkg/wsman/amt/boot/settingdata.go"), "utf8"));
    const ours = names(bmc.requests.find(({ call }) => call === "AMT_BootSettingData.Put")?.xml);
    expect(theirs.filter((name) => !ours.includes(name))).toEqual(["RSEPassword", "UefiBootParametersArray", "UefiBootNumberOfParams"]);
    expect(ours.filter((name) => !theirs.includes(name))).toEqual([]);
  });
});
