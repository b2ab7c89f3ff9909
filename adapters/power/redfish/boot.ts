import { isSameJson, UnsupportedError } from "#events";
import { at, type Fields, fields, link, text, texts } from "../fields.ts";
import type { BootOverride, BootTarget } from "../port.ts";
import type { Quirks } from "./vendors.ts";

const enabledName = "BootSourceOverrideEnabled";
const targetName = "BootSourceOverrideTarget";
const modeName = "BootSourceOverrideMode";
const uriName = "HttpBootUri";

const meanings: Readonly<Record<string, BootTarget>> = {
  None: "none",
  Pxe: "pxe",
  UefiHttp: "http",
  Hdd: "disk",
  Cd: "cd",
  UsbCd: "cd",
  BiosSetup: "bios",
};

/** The override that a system, or its settings resource, reports. */
export function overrideOf(body: Fields): BootOverride {
  const boot = fields(body, "Boot");
  const [enabled, target, mode] = [text(boot, enabledName), text(boot, targetName), text(boot, modeName)];
  const raw = [enabled ?? "absent", target ?? "absent", ...(mode ? [mode] : [])].join(" ");
  if (enabled === "Disabled" || (target === "None" && enabled !== undefined)) return { target: "none", once: false, raw };
  const meaning = target !== undefined && Object.hasOwn(meanings, target) ? meanings[target] : undefined;
  const uri = meaning === "http" ? text(boot, uriName) : undefined;
  return { target: meaning ?? "other", once: enabled === "Once", ...(uri === undefined ? {} : { uri }), raw: uri ? `${raw} ${uri}` : raw };
}

/** Whether the override is the requested one: the same target, for the next start only, and for `http` the same address. */
export function isArmed(override: BootOverride, target: BootTarget, uri?: string): boolean {
  return override.target === target && (target === "none" || override.once) && (target !== "http" || override.uri === uri);
}

/** The settings resource, which accepts settings for the next start (DSP0266 9.10), if the system links to one. */
export function settingsOf(system: Fields): string | undefined {
  return link(system, "@Redfish.Settings", "SettingsObject");
}

/**
 * Whether the firmware can boot from an address: it lists UefiHttp, or it lists no targets (iDRAC10) but has a property for the address.
 */
export function offersHttp(...boots: readonly Fields[]): boolean {
  const allowed = boots.flatMap((boot) => texts(boot, `${targetName}@Redfish.AllowableValues`));
  return allowed.includes("UefiHttp") || (allowed.length === 0 && boots.some((boot) => Object.hasOwn(boot, uriName)));
}

/** Whether the BMC has a property for the URL of an HTTP boot. Most do not (Dell, HPE, Supermicro): their firmware asks DHCP. */
export const takesUri = (...resources: readonly Fields[]): boolean => resources.some((one) => Object.hasOwn(fields(one, "Boot"), uriName));

/**
 * The boot properties to write, and where. A property that the settings resource contains goes there (iDRAC10), all others go to the
 * system. Only changed values are sent, unless the firmware needs all of them.
 */
export function planBoot(options: {
  machine: string;
  system: Fields;
  settings: Fields;
  target: BootTarget;
  uri?: string | undefined;
  quirks: Quirks;
}): { system: Fields; settings: Fields } {
  const { machine, target, quirks } = options;
  const boot = fields(options.system, "Boot");
  const settingsBoot = fields(options.settings, "Boot");
  const allowed = [
    ...texts(boot, `${targetName}@Redfish.AllowableValues`),
    ...texts(settingsBoot, `${targetName}@Redfish.AllowableValues`),
  ];
  const spellings: readonly string[] = {
    ...{ none: ["None"], pxe: ["Pxe"], http: ["UefiHttp"], disk: ["Hdd"], bios: ["BiosSetup"], cd: quirks.cd },
  }[target];
  if (target === "http" && (options.uri === undefined || !offersHttp(boot, settingsBoot))) {
    throw new UnsupportedError(machine, "boot-http", `the BMC offers ${allowed.join(", ") || "no list of targets"}, not UefiHttp`, {
      hint: "Use netboot: pxe",
    });
  }
  const spelling = spellings.find((name) => allowed.length === 0 || allowed.includes(name));
  if (spelling === undefined && target !== "none") {
    throw new UnsupportedError(machine, "boot-once", `the BMC offers ${allowed.join(", ")}, not ${spellings.join(" or ")}`);
  }
  const wanted: Record<string, string> = { [enabledName]: target === "none" ? "Disabled" : "Once" };
  if (spelling !== undefined) wanted[targetName] = spelling;
  if (target === "http" && options.uri !== undefined && takesUri(options.system, options.settings)) wanted[uriName] = options.uri;
  const mode = text(boot, modeName);
  // Legacy BIOS mode cannot boot over HTTP.
  if (mode !== undefined && target === "http") wanted[modeName] = "UEFI";
  else if (mode !== undefined && quirks.bootSendAll) wanted[modeName] = mode;

  const split = { system: {} as Record<string, string>, settings: {} as Record<string, string> };
  for (const [name, value] of Object.entries(wanted)) {
    const inSettings = Object.hasOwn(settingsBoot, name);
    if (quirks.bootSendAll || at(inSettings ? settingsBoot : boot, name) !== value) split[inSettings ? "settings" : "system"][name] = value;
  }
  return split;
}

/**
 * The forms in which to write a system's boot properties, while the BMC answers 400. ASRock Rack needs Enabled, Target and Mode together
 * (Ironic bug 2073518). iLO refuses Disabled together with None (github.com/ironcore-dev/metal-operator/issues/998).
 */
export function bootForms(options: Parameters<typeof planBoot>[0]): Fields[] {
  const { quirks, target } = options;
  const changes = planBoot(options).system;
  const forms = [changes, planBoot({ ...options, quirks: { ...quirks, bootSendAll: true } }).system];
  // Enabled alone would arm the old target, so it can only clear. Firmware that needs all properties would lose its boot mode.
  if (target === "none" && !quirks.bootSendAll && Object.hasOwn(changes, enabledName)) forms.push({ [enabledName]: "Disabled" });
  return forms.filter((form, index) => index === forms.findIndex((other) => isSameJson(form, other)));
}
