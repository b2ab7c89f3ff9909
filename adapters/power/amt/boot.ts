import type { AMT, CIM } from "@device-management-toolkit/wsman-messages";
import { DeviceError, explain, UnsupportedError } from "#events";
import type { BootOverride, BootTarget, Receipt } from "../port.ts";
import { get, invoke, list, optional } from "./classes.ts";
import type { Reader, Writer } from "./link.ts";
import { readControlMode } from "./readings.ts";
import { type Element, escaped, reference, text } from "./xml.ts";

// The steps are those of Intel's AMT Implementation and Reference Guide, "Remote Control", in the order of Intel's MPS (bootOptions.ts).

const configuration = "Intel(r) AMT: Boot Configuration 0";
/** The types of Intel's library lack 32768, which AMT knows since version 7. */
const roles = { nextStart: 1, never: 32_768 as CIM.Types.BootService.Role } as const;
/** IsNext of a configuration that has the role `nextStart`. */
const isNextStart = "3";

const sources = {
  pxe: "Intel(r) AMT: Force PXE Boot",
  disk: "Intel(r) AMT: Force Hard-drive Boot",
  cd: "Intel(r) AMT: Force CD/DVD Boot",
} as const;

/** The options of AMT_BootSettingData that are switched off, so that options that somebody has left set do not affect our boot. */
const flags = new Set([
  ...["BIOSPause", "BIOSSetup", "ConfigurationDataReset", "ForcedProgressEvents", "PlatformErase", "ReflashBIOS", "SecureErase"],
  ...["LockKeyboard", "LockPowerButton", "LockResetButton", "LockSleepButton", "UseIDER", "UseSOL", "UseSafeMode", "UserPasswordBypass"],
]);
const numbers = new Set(["BootMediaIndex", "FirmwareVerbosity", "IDERBootDevice"]);
/** These are written back as they are. All others are left out, because firmware refuses a write that holds a read-only one. */
const kept = new Set(["ElementName", "EnforceSecureBoot", "InstanceID", "OwningEntity"]);

/** Reads what is set for the next start. */
export async function readOverride(reader: Reader): Promise<BootOverride> {
  const armed = (await list(reader, "CIM_ElementSettingData")).some(
    (one) => reference(one, "SettingData").keys.includes(configuration) && text(one, "IsNext") === isNextStart,
  );
  if (!armed) return { target: "none", once: false, raw: "none" };
  const [source] = (await list(reader, "CIM_OrderedComponent"))
    .filter((one) => text(one, "AssignedSequence") === "1")
    .flatMap((one) => reference(one, "PartComponent").keys);
  if (source !== undefined) {
    const target = (["pxe", "disk", "cd"] as const).find((one) => sources[one] === source) ?? "other";
    return { target, once: true, raw: `${source}, once` };
  }
  const settings = await get(reader, "AMT_BootSettingData");
  const set = [...flags].filter((flag) => text(settings, flag) === "true");
  if (set.length === 0) return { target: "none", once: false, raw: "none" };
  return { target: set.includes("BIOSSetup") ? "bios" : "other", once: true, raw: `${set.join(", ")}, once` };
}

/** Why AMT would not send this machine to the network; `undefined` if it would. */
export async function whyNoOverride(reader: Reader): Promise<{ readonly why: string; readonly hint: string } | undefined> {
  const mode = await readControlMode(reader);
  // In Client Control Mode AMT accepts every step, and the machine boots its disk (device-management-toolkit/deployment#291).
  if (mode !== "admin") {
    const why = mode === "client" ? "AMT is in Client Control Mode" : "AMT does not say that it is in Admin Control Mode";
    return { why, hint: "Set AMT up in the firmware's MEBx menu, which gives Admin Control Mode" };
  }
  if (text(await optional(get(reader, "AMT_BootCapabilities")), "ForcePXEBoot") !== "false") return undefined;
  return { why: "the machine's firmware does not let AMT select network boot", hint: "Turn on network boot in the firmware" };
}

/**
 * Sets the next start, and reads it back. Only the last write chooses a device: after a crash before it, the machine boots as usual. Each
 * write passes the gate, and is sent once.
 */
export async function setOverride(writer: Writer, target: BootTarget, uri: string | undefined): Promise<Receipt> {
  const { machine } = writer;
  const { amt, cim } = writer.messages;
  if (target === "http" || (target === "cd" && uri !== undefined)) {
    const capability = target === "http" ? "boot-http" : "virtual-media";
    throw new UnsupportedError(machine, capability, "Lightsout does not support this over AMT", { hint: "Use netboot: pxe" });
  }
  const obstacle = target === "none" ? undefined : await whyNoOverride(writer);
  if (obstacle) throw new UnsupportedError(machine, "boot-once", obstacle.why, { hint: obstacle.hint });
  const settings = neutral(await get(writer, "AMT_BootSettingData"), target);
  const call = (method: string, message: string) =>
    invoke(writer, method, message, "Run lightsout doctor, which checks AMT's control mode");

  await call("ChangeBootOrder", cim.BootConfigSetting.ChangeBootOrder());
  try {
    await writer.write("write AMT_BootSettingData", amt.BootSettingData.Put(settings));
    await call("SetBootConfigRole", cim.BootService.SetBootConfigRole(configuration, target === "none" ? roles.never : roles.nextStart));
    if (target !== "none" && target !== "bios") await call("ChangeBootOrder", cim.BootConfigSetting.ChangeBootOrder(sources[target]));
    const now = await readOverride(writer);
    if (now.target === target) return { did: "sent", answer: now.raw };
    const about = { target: machine, operation: "boot-once", effect: "unknown" } as const;
    throw new DeviceError("LO_BMC_REFUSED", about, `AMT accepted ${target}, but reports ${now.raw}`, {
      hint: "Update the machine's firmware",
    });
  } catch (cause) {
    if (!(cause instanceof DeviceError) || cause.effect === "unknown") throw cause;
    // This request did nothing, but the earlier ones did.
    const about = { target: machine, operation: "boot-once", effect: "unknown" } as const;
    throw new DeviceError(cause.code as "LO_BMC_REFUSED", about, `only partly done: ${explain(cause)}`, { cause });
  }
}

/** The settings to write, in the order in which AMT lists them. */
function neutral({ children }: Element, target: BootTarget): AMT.Models.BootSettingData {
  const entries = children.flatMap(({ name, text: value }): [string, unknown][] => {
    if (flags.has(name)) return [[name, name === "BIOSSetup" && target === "bios"]];
    if (numbers.has(name)) return [[name, 0]];
    return kept.has(name) ? [[name, escaped(value)]] : [];
  });
  return Object.fromEntries(entries) as Partial<AMT.Models.BootSettingData> as AMT.Models.BootSettingData;
}
