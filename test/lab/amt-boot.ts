import type { Element } from "#adapters/power/amt/xml.ts";
import { type Instance, reference } from "./amt-soap.ts";
import type { Host } from "./host.ts";

/** What AMT has set for the next start. The methods return AMT's ReturnValue. */
export interface AmtBoot {
  readonly configuration: { readonly xml: string };
  isNext(): boolean;
  order(): Instance[];
  settings(): Instance;
  changeOrder(source: string | undefined): number;
  setRole(role: string | undefined): number;
  /** False if AMT refuses these settings. */
  put(settings: Element): boolean;
}

const targets: Readonly<Record<string, string>> = {
  "Intel(r) AMT: Force Hard-drive Boot": "disk",
  "Intel(r) AMT: Force PXE Boot": "pxe",
  "Intel(r) AMT: Force CD/DVD Boot": "cd",
};
const flags = [
  ...["BIOSPause", "BIOSSetup", "ConfigurationDataReset", "ForcedProgressEvents", "LockKeyboard", "LockPowerButton", "LockResetButton"],
  ...["LockSleepButton", "ReflashBIOS", "SecureErase", "UseIDER", "UseSOL", "UseSafeMode", "UserPasswordBypass"],
];
/** Options that exclude a boot source (Intel's class reference, CIM_BootSourceSetting). */
const withoutSource = ["BIOSPause", "BIOSSetup", "ReflashBIOS", "UseIDER"];
const invalidParameter = 5;

/** `host.boot` holds what is in force. If something else changes it, such as the end of POST, AMT's own state follows. */
export function createBoot(host: Host, obeys: () => boolean): AmtBoot {
  const configuration = reference("CIM_BootConfigSetting", { InstanceID: "Intel(r) AMT: Boot Configuration 0" });
  let state = { next: false, source: undefined as string | undefined, set: [] as string[] };
  let applied = "none";

  const current = () => {
    const { target } = host.boot;
    if (target === applied) return state;
    applied = target;
    state = {
      next: target !== "none",
      source: Object.keys(targets).find((id) => targets[id] === target),
      set: target === "bios" ? ["BIOSSetup"] : [],
    };
    return state;
  };
  const change = (part: Partial<typeof state>): boolean => {
    const wanted = { ...current(), ...part };
    if (wanted.source !== undefined && wanted.set.some((flag) => withoutSource.includes(flag))) return false;
    state = wanted;
    const chosen = targets[state.source ?? ""] ?? (state.set.includes("BIOSSetup") ? "bios" : "none");
    applied = state.next && obeys() ? chosen : "none";
    host.boot = { target: applied, once: applied !== "none", mode: host.boot.mode };
    return true;
  };

  return {
    configuration,
    isNext: () => current().next,
    order: () =>
      Object.keys(targets).map((InstanceID) => ({
        AssignedSequence: current().source === InstanceID ? 1 : 0,
        GroupComponent: configuration,
        PartComponent: reference("CIM_BootSourceSetting", { InstanceID }),
      })),
    settings: () => ({
      BIOSLastStatus: [2, 0],
      ...Object.fromEntries(flags.map((flag) => [flag, current().set.includes(flag)])),
      ...{ BootMediaIndex: 0, FirmwareVerbosity: 0, IDERBootDevice: 0, OptionsCleared: !current().next, OwningEntity: "Intel(r) AMT" },
      ...{ ElementName: "Intel(r) AMT Boot Configuration Settings", InstanceID: "Intel(r) AMT:BootSettingData 0" },
    }),
    changeOrder: (source) => ((source === undefined || source in targets) && change({ source }) ? 0 : invalidParameter),
    setRole: (role) => ((role === "1" || role === "32768") && change({ next: role === "1" }) ? 0 : invalidParameter),
    put({ children }) {
      const given = new Map(children.map(({ name, text }) => [name, text]));
      return (
        [...flags, "InstanceID"].every((name) => given.has(name)) && change({ set: flags.filter((flag) => given.get(flag) === "true") })
      );
    },
  };
}
