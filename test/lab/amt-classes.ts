import type { Clock } from "#events";
import type { AmtBoot } from "./amt-boot.ts";
import { type Instance, reference } from "./amt-soap.ts";
import type { Host, HostLogEntry } from "./host.ts";

/** How a simulated AMT is set up, and what is wrong with it. Read at every use, so a test may change it at any time. */
export interface AmtSettings {
  /** In `client` mode it accepts a boot override, and the machine ignores it. */
  controlMode: "admin" | "client";
  /** Without it, AMT is silent while the machine is off. `power`: by its power package; `link`: by its link policy. */
  deafWhileOff: "link" | "power" | undefined;
  /** It answers nobody until mains was cut for 30 s. */
  wedged: boolean;
  /** The operating system is in modern standby: "on" is accepted and does nothing. A start or a request for full power ends it. */
  standby: boolean;
  /** It drops the first request after ten seconds without one. */
  failsFirst: boolean;
  /** How long the link is down after each change of power. */
  linkDropMs: number;
  /** The operating system runs Intel's agent, so AMT can ask it to shut down. */
  agent: boolean;
  /** Somebody has a KVM session open, so AMT refuses to switch off. */
  redirecting: boolean;
  /** Its redirection port is turned on. */
  listens: boolean;
  /** Older firmware: shows the power state only in a list, and knows no modern standby. */
  old: boolean;
  idleMinutes: number;
  /** The address that it says it has. */
  address: string;
}

/** An AMT without faults, in a machine that runs Talos. */
export const healthyAmt = (): AmtSettings => ({
  ...{ controlMode: "admin", deafWhileOff: undefined, wedged: false, standby: false, failsFirst: false, linkDropMs: 0 },
  ...{ agent: false, redirecting: false, listens: true, old: false, idleMinutes: 65_535, address: "127.0.0.1" },
});

const chassis = reference("CIM_Chassis", { CreationClassName: "CIM_Chassis", Tag: "CIM_Chassis" });
const system = reference("CIM_ComputerSystem", { CreationClassName: "CIM_ComputerSystem", Name: "ManagedSystem" });
const schemes = ["Desktop: ON in S0", "Desktop: ON in S0, ME Wake in S3, S4-5"];

/** The changes of power that AMT offers now. */
export function offeredStates(host: Host, { agent }: AmtSettings): number[] {
  return host.power() === "off" ? [2, 5] : [10, 8, 5, 11, ...(agent && host.osUp() ? [4, 7, 14, 12] : [])];
}

/** The instances of each class. Their properties are those of Intel's recordings in go-wsman-messages, where it has one. */
export function createClasses(
  host: Host,
  settings: AmtSettings,
  boot: AmtBoot,
  realm: string,
): Record<string, () => Instance[] | undefined> {
  const identity = () => ({ ...host.identity, ...host.faults.reports });
  const power = (): Instance => ({
    className: "CIM_AssociatedPowerManagementService",
    AvailableRequestedPowerStates: offeredStates(host, settings),
    PowerState: host.reportedPower() === "off" ? 8 : 2,
    UserOfService: system,
  });
  const lastStart = () => host.log.findLast(({ what }) => what === "power-on" || what === "reset");
  return {
    CIM_AssociatedPowerManagementService: () => (settings.old ? undefined : [power()]),
    CIM_ServiceAvailableToElement: () => [{ UserOfService: system }, power()],
    IPS_PowerManagementService: () => (settings.old ? undefined : [{ OSPowerSavingState: settings.standby ? 3 : 2 }]),
    CIM_ComputerSystemPackage: () => [{ Antecedent: chassis, Dependent: system, PlatformGUID: storedGuid(identity().uuid) }],
    CIM_BIOSElement: () => [{ Name: "Primary BIOS", PrimaryBIOS: true, Version: host.bios }],
    CIM_Chassis: () => [
      { Manufacturer: identity().manufacturer, Model: identity().model, SerialNumber: identity().serial, Tag: "CIM_Chassis" },
    ],
    IPS_HostBootReason: () => [
      { PreviousSxState: lastStart()?.what === "power-on" ? 7 : 0, Reason: lastStart()?.via === "amt" ? 2 : 1, ReasonDetails: "" },
    ],
    AMT_SetupAndConfigurationService: () => [{ ProvisioningMode: settings.controlMode === "admin" ? 1 : 4, ProvisioningState: 2 }],
    IPS_OptInService: () => [{ OptInRequired: settings.controlMode === "admin" ? 0 : 4_294_967_295, OptInState: 0 }],
    AMT_GeneralSettings: () => [
      { DigestRealm: realm, HostName: host.name, IdleWakeTimeout: settings.idleMinutes, PingResponseEnabled: true },
    ],
    AMT_EthernetPortSettings: () => [
      {
        DHCPEnabled: true,
        IPAddress: settings.address,
        InstanceID: "Intel(r) AMT Ethernet Port Settings 0",
        LinkIsUp: true,
        LinkPolicy: settings.deafWhileOff === "link" ? [1] : [1, 14],
        MACAddress: (host.macs[0] ?? "").replaceAll(":", "-"),
        SharedMAC: true,
      },
      { DHCPEnabled: true, InstanceID: "Intel(r) AMT Ethernet Port Settings 1", LinkIsUp: false, MACAddress: "00-00-00-00-00-00" },
    ],
    AMT_SystemPowerScheme: () => schemes.map((Description, index) => ({ Description, InstanceID: `SCHEME ${index}` })),
    CIM_ElementSettingData: () => [
      ...schemes.map((_, index) => ({
        IsCurrent: (index === 0) === (settings.deafWhileOff === "power") ? 1 : 2,
        ManagedElement: system,
        SettingData: reference("AMT_SystemPowerScheme", { InstanceID: `SCHEME ${index}` }),
      })),
      { IsNext: boot.isNext() ? 3 : 2, ManagedElement: system, SettingData: boot.configuration },
    ],
    CIM_OrderedComponent: boot.order,
    AMT_BootSettingData: () => [boot.settings()],
    AMT_RedirectionService: () => [{ EnabledState: 32_771, ListenerEnabled: settings.listens }],
    AMT_BootCapabilities: () => [{ BIOSSetup: true, ForceCDorDVDBoot: true, ForceHardDriveBoot: true, ForcePXEBoot: true, SOL: true }],
  };
}

/** As SMBIOS stores it: the first three groups little-endian. */
function storedGuid(uuid: string): string {
  const groups = uuid.split("-").map((group, index) => (index < 3 ? Buffer.from(group, "hex").reverse().toString("hex") : group));
  return groups.join("").toUpperCase();
}

/** Sensor type, offset, severity and code of the events that the firmware reports. AMT logs nothing when power goes. */
const logged: Partial<Record<HostLogEntry["what"], readonly [number, number, number, number]>> = {
  "power-on": [37, 0, 1, 0],
  reset: [37, 0, 1, 0],
  "os-up": [15, 2, 1, 19],
};

/** The event log in base64, newest first. */
export function logRecords(host: Host): string[] {
  const records = host.log.flatMap(({ at, what }) => {
    const [sensorType, offset, severity, code] = logged[what] ?? [];
    if (sensorType === undefined) return [];
    const record = Buffer.from(
      [0, 0, 0, 0, 0xff, sensorType, 0x6f, offset, 0x68, severity, 0xff, 0x22, 0, 0x40, code, 0, 0, 0, 0, 0, 0].map(Number),
    );
    record.writeUInt32LE(amtSeconds({ now: () => at }, host));
    return [record.toString("base64")];
  });
  return records.reverse();
}

/** What AMT's clock shows. */
export const amtSeconds = (clock: Pick<Clock, "now">, host: Host): number => Math.floor((clock.now() + host.faults.bmcClockAheadMs) / 1000);
