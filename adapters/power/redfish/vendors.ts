import { type Fields, link, links, text } from "../fields.ts";
import type { Capability } from "../port.ts";
import {
  amiFirmware,
  dellFirmware,
  type FirmwareQuirks,
  hpeFirmware,
  lenovoFirmware,
  openbmcFirmware,
  standardFirmware,
  supermicroFirmware,
} from "./firmware/quirks.ts";
import { idOf } from "./paths.ts";

/** What one vendor's firmware does differently. Data only: the code that uses it is the same for all vendors. */
export interface Quirks {
  readonly vendor: string;
  /** Compared with the service root's Vendor, Oem keys and Product, with the system's Manufacturer, and with `idsIn`. */
  readonly names: RegExp;
  /** Reset types for a warm reset, best first. */
  readonly reset: readonly string[];
  /** Send every boot property each time, including unchanged ones. */
  readonly bootSendAll: boolean;
  /** Override targets that mean CD, best first. */
  readonly cd: readonly string[];
  /** Virtual drives have no action to insert an image. The image is set with a PATCH. */
  readonly mediaByPatch?: true;
  /** The ids of the virtual drives that take a URL, if others are for uploads. */
  readonly preferredDrives?: RegExp;
  /** The properties of the system that hold its serials; first the one that the operating system reports. Default: SerialNumber. */
  readonly serialIn?: readonly string[];
  /** Ids of log services for the events of the hardware, best first. */
  readonly logs: readonly string[];
  /** Id of a log service that only repeats what others have. */
  readonly repeatingLog?: string;
  /** The EventTypes to subscribe to, whatever the service offers. */
  readonly eventTypes?: readonly string[];
  /** What a person does to turn events on. */
  readonly enableEvents?: string;
  /** Where the system reports the progress of POST, and the vendor's own values for it. */
  readonly post?: {
    readonly path: readonly string[];
    readonly running: readonly string[];
    readonly complete: readonly string[];
    readonly ended: readonly string[];
    readonly setup?: readonly string[];
  };
  /** Where the system counts its boots. */
  readonly bootCounter?: readonly string[];
  /** Where the UpdateService reports what it is doing, if that is not an `UpdateStatus` under `Oem`. */
  readonly updating?: readonly string[];
  /** An update may show only in the state of the UpdateService, and get no task. */
  readonly updatesWithoutTask?: true;
  /** Where the UpdateService links to its queue of updates. */
  readonly updateQueue?: readonly string[];
  /** Where a task reports the state of its job. */
  readonly job?: { readonly path: readonly string[] };
  /** Updates run as jobs of the JobService. */
  readonly usesJobService?: true;
  /** How it takes updates. Absent if it takes none. */
  readonly firmware?: FirmwareQuirks;
  /** For a service that gives no name: the Id of its root, and all links that the root may have. */
  readonly root?: { readonly id: string; readonly links: readonly string[] };
  /** Capabilities that its resources advertise, but that do not work. */
  readonly lacks?: readonly Capability[];
  /** It is wired to the buttons and the power LED of a machine, and knows nothing else about it. `board` shows the ATX board of `system`. */
  readonly frontPanel?: { readonly system: string; readonly board: string };
}

/**
 * Dell iDRAC 8, 9 and 10.
 * - iDRAC9 (R640, R6515) has no ForceOn, and older 2020 firmware (R740xd) lacks GracefulRestart. All of them have ForceRestart (sushy's
 *   Dell samples; github.com/quadsproject/badfish/issues/10).
 * - iDRAC10: Boot is read-only on the system and is written through its settings resource, which boot.ts detects
 *   (github.com/stmcginnis/gofish/pull/511).
 * - `Cd` is the virtual drive from iDRAC9 6.00 on, and the physical drive before (ironic;
 *   github.com/dell/iDRAC-Redfish-Scripting/issues/90).
 * - SKU is the service tag, which SMBIOS and the label call the serial. SerialNumber is that of the board (R750, iDRAC9 6.00.30.00).
 * - The task of a staged update is Starting or Pending, and its job is Scheduled (bmclib's Dell fixtures; ironic).
 * - The SEL is `Sel` under the manager (iDRAC9 4.x to 7.x).
 * - iDRAC9: a subscription names one event type, and events need the attribute IPMILan.1.AlertEnable (Dell's
 *   SubscriptionManagementREDFISH.py). After failed deliveries it is disabled (github.com/dell/iDRAC-Redfish-Scripting/issues/370).
 */
export const dell: Quirks = {
  vendor: "dell",
  firmware: dellFirmware,
  names: /^(dell|idrac|integrated dell|system\.embedded\.)/i,
  reset: ["ForceRestart"],
  bootSendAll: false,
  cd: ["Cd"],
  serialIn: ["SKU", "SerialNumber"],
  logs: ["Sel", "Lclog"],
  job: { path: ["Oem", "Dell", "JobState"] },
  eventTypes: ["Alert"],
  enableEvents: "Turn on alerts in iDRAC: set its attribute IPMILan.1.AlertEnable to Enabled",
};

/**
 * HPE iLO 4, 5 and 6.
 * - A warm reset is GracefulRestart (NVIDIA libredfish, hpe.rs: "hpe ilo does warm reset with gracefulrestart op").
 * - Gen9 has no BootSourceOverrideMode: only properties that the system shows are ever sent (ironic).
 * - PostState is under Oem.Hpe (iLO 5, 6) or Oem.Hp (iLO 4, not read); values from HPE's iLO REST API data model.
 * - An update that UEFI applies is Pending in the UpdateTaskQueue (HpeComponentUpdateTask in the iLO 6 resource definitions).
 * - The Integrated Management Log `IML` belongs to the system; power events are in `IEL` of the manager. `Event` has the alerts that
 *   were sent for both (DL360 Gen10 Plus, iLO 5 3.11).
 */
const hpe: Quirks = {
  vendor: "hpe",
  firmware: hpeFirmware,
  names: /^(hpe?|ilo|hewlett)\b/i,
  reset: ["GracefulRestart", "ForceRestart"],
  bootSendAll: false,
  cd: ["Cd"],
  logs: ["IML", "IEL"],
  repeatingLog: "Event",
  post: {
    path: ["Oem", "Hpe", "PostState"],
    running: ["InPost", "InPostDiscoveryStart"],
    complete: ["InPostDiscoveryComplete"],
    ended: ["FinishedPost", "PowerOff"],
  },
  updating: ["Oem", "Hpe", "State"],
  updatesWithoutTask: true,
  updateQueue: ["Oem", "Hpe", "UpdateTaskQueue"],
};

/**
 * Supermicro X10 to X13, H11 to H13.
 * - Enabled and Mode must be sent every time, or the BMC resets them to its defaults (github.com/DMTF/Redfishtool/pull/106). X10 has no
 *   Mode and refuses it, so Mode is sent only if the system shows it.
 * - Reset types are often reported only by ActionInfo (bmclib fixtures); PowerCycle and PushPowerButton are missing.
 * - The override target for a virtual CD is UsbCd (ironic, sushy).
 * - The event log is `Log1` of the system (X11 to X13).
 */
export const supermicro: Quirks = {
  vendor: "supermicro",
  firmware: supermicroFirmware,
  names: /^(supermicro|super micro|smc)/i,
  reset: ["ForceRestart"],
  bootSendAll: true,
  cd: ["UsbCd", "Cd"],
  logs: ["Log1", "SEL"],
};

/**
 * Lenovo XClarity Controller (XCC, XCC2, XCC3).
 * - The response to a PATCH without If-Match is 428; newer firmware responds with 412 to a header that does not match. The retries in
 *   etag.ts cover both (github.com/ansible/ansible/issues/56150, github.com/ansible-collections/community.general/issues/11261).
 * - No PowerCycle and no PushPowerButton (SR650, bmclib fixture).
 * - Virtual drives have no InsertMedia: Image and Inserted are written, with If-Match (sushy `VirtualMedia.insert_media`;
 *   github.com/bmc-toolbox/bmclib/pull/438).
 * - Boot overrides are Once or Disabled, never Continuous (ironic).
 * - No BootProgress. A running SR670 V2 rests at the SystemStatus BootingOSOrInUndetectedOS.
 * - The task of an upload completes within seconds, and a job does the flash (lenovo/python-redfish-lenovo, update_firmware.py).
 */
const lenovo: Quirks = {
  vendor: "lenovo",
  firmware: lenovoFirmware,
  names: /^(lenovo|xcc)/i,
  reset: ["ForceRestart"],
  bootSendAll: false,
  cd: ["Cd", "UsbCd"],
  mediaByPatch: true,
  // github.com/lenovo/python-redfish-lenovo/issues/21
  preferredDrives: /^EXT/,
  logs: ["PlatformLog", "ActiveLog", "StandardLog", "SEL"],
  post: {
    path: ["Oem", "Lenovo", "SystemStatus"],
    running: ["SystemOn_StartingUEFI", "SystemRunningInUEFI"],
    complete: [],
    ended: ["OSBooted", "BootingOSOrInUndetectedOS"],
    setup: ["SystemRunningInSetup"],
  },
  bootCounter: ["Oem", "Lenovo", "NumberOfReboots"],
  usesJobService: true,
};

/**
 * OpenBMC (bmcweb of 2026) and firmware based on it.
 * - Reset types are reported only by ActionInfo; On equals ForceOn; ForceRestart is a warm reboot without loss of power (bmcweb
 *   redfish-core/lib/systems.hpp).
 * - `LastResetTime` is a property of the system. If-Match compares the exact ETag or `*` and is accepted on PATCH, POST and DELETE.
 * - There is no UefiHttp override target.
 * - Firmware of 2020 forgets event subscriptions when the BMC restarts (github.com/openbmc/bmcweb/issues/164).
 */
export const openbmc: Quirks = {
  vendor: "openbmc",
  firmware: openbmcFirmware,
  names: /^openbmc/i,
  reset: ["ForceRestart"],
  bootSendAll: false,
  cd: ["Cd"],
  logs: ["SEL", "EventLog"],
};

/**
 * AMI MegaRAC SP-X, also sold under the names of Gigabyte, ASRock Rack, Tyan and others.
 * - PATCH needs If-Match (gofish issue 171; smart-proxy pull 930). Weak ETags are rejected, and Gigabyte accepts only the bare form (sushy
 *   `_etag_handler`; github.com/ansible-collections/community.general/pull/6434).
 * - System and manager are both called `Self`; the SEL belongs to the manager.
 * - A flash shows in UpdateStatus (Cray-HPE/hms-firmware-action, updateScheduler.go). Its place under Oem differs between products.
 */
const ami: Quirks = {
  vendor: "ami",
  firmware: amiFirmware,
  names: /^(ami\b|megarac|american megatrends|giga|asrock|tyan)/i,
  reset: ["ForceRestart"],
  bootSendAll: false,
  cd: ["Cd", "UsbCd"],
  logs: ["SEL", "EventLog"],
  updatesWithoutTask: true,
};

/**
 * PiKVM, and devices that run its kvmd (github.com/pikvm/kvmd, kvmd/apps/kvmd/api/redfish).
 * - It names no vendor, and has no sessions, no uuid and no serial.
 * - Its systems are `0` for its own wires, and `SwitchPort<N>` for those of a PiKVM Switch.
 * - PowerState is the wire of the power LED. A loose wire reads Off, and On then presses the button of a machine that runs.
 * - On GL.iNet's Comet, PowerState is always Off, and only /api/atx has the state (github.com/gl-inet/glkvm 1.9.0, plugins/atx/glatx.py).
 * - It shows Boot and answers a PATCH with 204, but changes nothing (github.com/pikvm/pikvm/issues/1525).
 */
const pikvm: Quirks = {
  vendor: "PiKVM",
  names: /^(pikvm|kvmd)/i,
  root: { id: "RootService", links: ["Systems", "Managers"] },
  reset: ["ForceRestart"],
  bootSendAll: false,
  cd: [],
  logs: [],
  lacks: ["prove-off", "boot-once", "boot-http", "virtual-media"],
  frontPanel: { system: "0", board: "/api/atx" },
};

const known: readonly Quirks[] = [dell, hpe, supermicro, lenovo, openbmc, ami, pikvm];

/** The vendor whose service root looks like this one, if it has neither a name nor a uuid. */
export function unnamedVendor(root: Fields): string | undefined {
  if (["Vendor", "Oem", "Product", "UUID"].some((name) => Object.hasOwn(root, name))) return undefined;
  const links = Object.keys(root).filter((name) => link(root, name) !== undefined);
  return known.find((quirks) => quirks.root?.id === text(root, "Id") && links.every((name) => quirks.root?.links.includes(name)))?.vendor;
}

/** The ids of a system and its managers. On an iDRAC8 with 2.40.40.40, nothing else may name the vendor. */
export const idsIn = (system: Fields): readonly string[] => [...links(system, "Links", "ManagedBy").map(idOf), text(system, "Id") ?? ""];

/** For a BMC of an unknown vendor: only what the standard defines. */
export const standard: Quirks = {
  vendor: "standard",
  firmware: standardFirmware,
  names: /(?:)/,
  reset: ["ForceRestart"],
  bootSendAll: false,
  cd: ["Cd", "UsbCd"],
  logs: ["SEL", "EventLog"],
};

/**
 * Returns the quirks of the vendor that matches the first known name. Pass the names that say most about the firmware first: the service
 * root's Vendor and Oem keys, then the board's Manufacturer.
 */
export function quirksFor(names: readonly string[]): Quirks {
  for (const name of names) {
    const found = known.find((quirks) => quirks.names.test(name));
    if (found) return found;
  }
  return standard;
}
