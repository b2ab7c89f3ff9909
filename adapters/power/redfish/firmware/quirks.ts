import type { Fields } from "../../fields.ts";
import type { UpdatePlan } from "../../firmware/port.ts";

/** The part of a vendor's quirks that is about updates. */
export interface FirmwareQuirks {
  /** The first recipe that fits is used. A machine that fits none is refused. */
  readonly recipes: readonly Recipe[];
  /** Where the manager links to jobs, which outlast their tasks. Such a BMC applies BIOS settings only in a job. */
  readonly jobs?: readonly string[];
  /** The message of a job that is scheduled but will never run. */
  readonly stuckJob?: RegExp;
  /** The name of a task that only prepares the one that flashes. */
  readonly firstTask?: RegExp;
}

export interface Recipe {
  /** Default: every model. */
  readonly model?: RegExp;
  /** A property that the UpdateService must have. */
  readonly needs?: readonly string[];
  /** Best first. */
  readonly methods: readonly UpdatePlan["method"][];
  /** A text says why the component is refused. */
  readonly bios: ComponentRecipe | string;
  readonly bmc: ComponentRecipe | string;
}

export interface ComponentRecipe extends Pick<UpdatePlan, "activation" | "needsHostOff"> {
  /**
   * `none`: the BMC tells the component from the image. That is also the default, unless the BMC manages several systems. `bios-entry`: the
   * entry of the firmware inventory that holds the system's BIOS. `inventory`: the entry with this id.
   */
  readonly target?: "none" | "system" | "bios" | "manager" | "bios-entry" | { readonly inventory: string };
  readonly parameters?: Fields;
  /** Further parameters if the system has a TPM. */
  readonly withTpm?: Fields;
}

const onReset: Fields = { "@Redfish.OperationApplyTime": "OnReset" };
const immediate: Fields = { "@Redfish.OperationApplyTime": "Immediate" };

/** iDRAC9 (bmclib providers/dell; PR30: libredfish dell.rs). A BIOS is flashed during the next start. */
export const dellFirmware: FirmwareQuirks = {
  jobs: ["Links", "Oem", "Dell", "Jobs"],
  stuckJob: /(^|\.)PR30$/,
  recipes: [
    {
      methods: ["push", "pull"],
      bios: { parameters: onReset, activation: "host-restart" },
      bmc: { parameters: onReset, activation: "automatic" },
    },
  ],
};

/** iLO 5 to 7 (ilorest). iLO 4 and the controllers of Cray blades have no Oem.Hpe. */
export const hpeFirmware: FirmwareQuirks = {
  recipes: [
    {
      needs: ["Oem", "Hpe", "State"],
      methods: ["pull"],
      bios: { withTpm: { TPMOverrideFlag: true }, activation: "host-restart" },
      bmc: { withTpm: { TPMOverrideFlag: true }, activation: "automatic" },
    },
  ],
};

/** GB200 and GB300 trays, whoever sells them (libredfish nvidia_gbx00.rs). A GB200 rejects its chassis as the target. */
const graceTray: Recipe = {
  model: /^GB\d* ?NVL/i,
  methods: ["push"],
  bios: "its UEFI is part of the HGX bundle, which needs an auxiliary power cycle",
  bmc: { target: "none", activation: "bmc-restart" },
};

const blueField: Recipe = { model: /^BlueField/i, methods: [], bios: "it is a DPU", bmc: "it is a DPU" };

/** Without the Preserve flags an update restores the factory settings. */
const supermicroBoard = (flags: readonly string[]): Recipe => ({
  methods: ["push"],
  bios: {
    target: "bios",
    parameters: { ...immediate, Oem: { Supermicro: { BIOS: Object.fromEntries(flags.map((flag) => [`Preserve${flag}`, true])) } } },
    activation: "host-restart",
  },
  bmc: {
    target: "manager",
    parameters: { ...immediate, Oem: { Supermicro: { BMC: { PreserveCfg: true, PreserveSdr: true, PreserveSsl: true } } } },
    activation: "automatic",
  },
});

const olderFlags = ["ME", "NVRAM", "SMBIOS"];
const newerFlags = ["OA", "SETUPCONF", "SETUPPWD", "SECBOOTKEY", "BOOTCONF"];

/**
 * X12 and X13 (libredfish supermicro.rs; bmclib x12.go and x13.go). Boards differ in their flags and do not list them. Other boards get
 * all, like bmclib's X12STH-SYS: a rejected request changes nothing, but a missing flag may erase the Secure Boot keys.
 */
export const supermicroFirmware: FirmwareQuirks = {
  firstTask: /^(BIOS|BMC) Verify$/,
  recipes: [
    graceTray,
    { model: /^X12SPO-NTF/i, ...supermicroBoard([...olderFlags, "BOOTCONF"]) },
    { model: /^X13DEM/i, ...supermicroBoard(["SMBIOS", ...newerFlags]) },
    supermicroBoard([...olderFlags, ...newerFlags]),
  ],
};

/** XCC (libredfish lenovo.rs). */
export const lenovoFirmware: FirmwareQuirks = {
  recipes: [
    {
      methods: ["push"],
      bios: { parameters: immediate, activation: "host-restart" },
      bmc: { parameters: immediate, activation: "bmc-restart" },
    },
  ],
};

/** bmcweb (its update_service.hpp; bmclib providers/openbmc). The manager as target means the BMC's own image. A BIOS needs its entry. */
export const openbmcFirmware: FirmwareQuirks = {
  recipes: [
    graceTray,
    blueField,
    {
      methods: ["push"],
      bios: { target: "bios-entry", parameters: immediate, activation: "host-restart", needsHostOff: true },
      bmc: { target: "manager", parameters: immediate, activation: "automatic" },
    },
  ],
};

/** Only the DGX H100 (libredfish nvidia_viking.rs). Other boards need OemParameters, which differ by maker. */
export const amiFirmware: FirmwareQuirks = {
  recipes: [
    {
      model: /^DGX ?H100/i,
      methods: ["push"],
      bios: { target: { inventory: "HostBIOS_0" }, activation: "host-restart" },
      bmc: { target: { inventory: "HostBMC_0" }, activation: "bmc-restart" },
    },
  ],
};

/** DSP0266 12.6. The standard does not say whether a BMC keeps its address and accounts in an update. */
export const standardFirmware: FirmwareQuirks = {
  recipes: [
    graceTray,
    blueField,
    {
      methods: ["push", "pull"],
      bios: { target: "system", activation: "host-restart" },
      bmc: "its vendor is unknown, and an update may reset the BMC's address and accounts",
    },
  ],
};
