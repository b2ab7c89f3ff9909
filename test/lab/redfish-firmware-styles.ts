import type { FirmwareComponent } from "#adapters/power/firmware/port.ts";

/** How one maker's BMC takes updates and BIOS settings. */
export interface FirmwareStyle {
  readonly pushUri?: string;
  readonly simpleUpdate?: true;
  readonly maxImageBytes?: number;
  /** `job`: a Dell job with its task, named in Location. `task`: a task in the body too. `state`: only the state of the UpdateService. */
  readonly tracking: "job" | "task" | "state";
  /** A task is Cancelled after this long, while its flash goes on and shows in the firmware inventory. */
  readonly cancelsAfterMs?: number;
  /** The task completes after the upload, and a job of the JobService does the flash. */
  readonly handsOver?: true;
  readonly taskNames?: Readonly<Record<FirmwareComponent, string>>;
  /** The end of the target that an update must name. */
  readonly targets?: Readonly<Record<FirmwareComponent, string>>;
  /** A new BMC image runs only after Manager.Reset. */
  readonly needsReset?: true;
  readonly settingsId: string;
  readonly listsOnReset?: true;
  /** The settings object holds all attributes, not only the pending ones. */
  readonly settingsHoldAll?: true;
  /** The registry numbers its choices, and the attributes hold their display names. */
  readonly numbersChoices?: true;
  /** Its name for SR-IOV. */
  readonly sriov: string;
}

const bmcweb: FirmwareStyle = {
  pushUri: "/redfish/v1/UpdateService/update-multipart",
  maxImageBytes: 209_715_200,
  tracking: "task",
  settingsId: "Settings",
  sriov: "Sriov",
};

const styles: Readonly<Record<string, FirmwareStyle>> = {
  Dell: {
    pushUri: "/redfish/v1/UpdateService/MultipartUpload",
    simpleUpdate: true,
    tracking: "job",
    taskNames: { bios: "Firmware Update: BIOS", bmc: "Firmware Update: iDRAC with Lifecycle Controller" },
    settingsId: "Settings",
    listsOnReset: true,
    sriov: "SriovGlobalEnable",
  },
  Hpe: { simpleUpdate: true, tracking: "state", settingsId: "settings", settingsHoldAll: true, sriov: "Sriov" },
  Supermicro: {
    pushUri: "/redfish/v1/UpdateService/upload",
    tracking: "task",
    taskNames: { bios: "BIOS Update", bmc: "BMC Update" },
    targets: { bios: "/Systems/1/Bios", bmc: "/Managers/1" },
    settingsId: "SD",
    numbersChoices: true,
    sriov: "SR_IOVSupport_0047",
  },
  Lenovo: {
    pushUri: "/mfwupdate",
    simpleUpdate: true,
    maxImageBytes: 250_000_000,
    tracking: "task",
    handsOver: true,
    needsReset: true,
    settingsId: "Pending",
    listsOnReset: true,
    settingsHoldAll: true,
    sriov: "DevicesandIOPorts_SRIOV",
  },
  OpenBmc: { ...bmcweb, cancelsAfterMs: 300_000, targets: { bios: "/FirmwareInventory/BIOS", bmc: "/Managers/bmc" } },
  Ami: { simpleUpdate: true, tracking: "task", settingsId: "SD", settingsHoldAll: true, sriov: "SRIOVEnable" },
};

/** @param oem the key under `Oem` of the service root */
export const styleOf = (oem: string): FirmwareStyle => styles[oem] ?? bmcweb;
