import { DeviceError, type Permit } from "#events";
import type { Receipt } from "../port.ts";
import { coldReset } from "./commands/app.ts";
import { acknowledgeBootInfo, getBootFlags, type IpmiBootTarget, keepBootFlags, setBootFlags, setRawBootFlags } from "./commands/boot.ts";
import { chassisControl, getChassisStatus } from "./commands/chassis.ts";
import type { Conversation } from "./conversation.ts";

/** Checks the BMC's identity before a write. Throws when the BMC belongs to another machine. */
export type Check = (bmc: Conversation) => Promise<void>;

/** The error for D5, which BMCs return while an earlier change of the power has not settled. */
const notNow = ({ machine, verb }: Permit, message: string, hint: string): DeviceError =>
  new DeviceError("LO_BMC_REFUSED", { target: machine, operation: verb, effect: "none" }, message, { hint, isTemporary: true });

/**
 * Turns the machine on or off, or asks its operating system to shut down (`soft`). Sends nothing if the machine is already in that state.
 */
export async function switchPower(bmc: Conversation, permit: Permit, what: "on" | "off" | "soft", check: Check): Promise<Receipt> {
  const wanted = what === "on";
  const before = await bmc.need(getChassisStatus);
  if (before.on === wanted) return { did: "already", answer: `chassis status ${before.raw}` };
  await check(bmc);
  const { wrongState, answer } = await bmc.write(chassisControl(what), permit);
  if (!wrongState) return { did: "sent", answer };
  const after = await bmc.need(getChassisStatus);
  if (after.on === wanted) return { did: "already", answer: `${answer}; chassis status ${after.raw}` };
  throw notNow(
    permit,
    `${answer}, but chassis status ${after.raw} still reads ${after.on ? "on" : "off"}`,
    "If this lasts, check the machine directly, because its BMC reports conflicting states",
  );
}

/** Sends a power-off without reading the state first. */
export async function repeatOff(bmc: Conversation, permit: Permit, check: Check): Promise<Receipt> {
  await check(bmc);
  const { wrongState, answer } = await bmc.write(chassisControl("off"), permit);
  return { did: wrongState ? "already" : "sent", answer };
}

/** Sends one hard reset and never repeats it. Refused while the machine is off. */
export async function resetOnce(bmc: Conversation, permit: Permit, check: Check): Promise<Receipt> {
  const before = await bmc.need(getChassisStatus);
  const refused = (answer: string) =>
    bmc.fail("LO_BMC_REFUSED", "none", `${answer}: only a machine that is on can be reset`, "Power it on instead");
  if (!before.on) throw refused(`chassis status ${before.raw} reads off`);
  await check(bmc);
  const { wrongState, answer } = await bmc.write(chassisControl("reset"), permit);
  if (wrongState) throw refused(answer);
  return { did: "sent", answer };
}

/** Sets the boot flags for the next start and reads them back. */
export async function bootNext(bmc: Conversation, permit: Permit, target: IpmiBootTarget, efi: boolean, check: Check): Promise<Receipt> {
  await check(bmc);
  // Not every BMC accepts these two commands, and the boot flags can work without them.
  await bmc.write(acknowledgeBootInfo, permit, { optional: true });
  await bmc.write(keepBootFlags, permit, { optional: true });
  const { wrongState, answer } = await bmc.write(setBootFlags(target, efi), permit);
  const flags = await bmc.need(getBootFlags);
  const refused = (why: string) =>
    bmc.fail(
      "LO_BMC_REFUSED",
      "unknown",
      `${answer}, but ${why}: boot flags ${flags.raw}`,
      "Set the boot order in the BIOS, or use Redfish",
    );
  if (wrongState || flags.device !== target) throw refused(`the BMC now reports ${flags.device} instead of ${target}`);
  if (flags.persistent && target !== "none") throw refused("the BMC now reports a persistent boot target instead of a one-time one");
  const notes = [
    ...(flags.valid || target === "none" ? [] : ["valid bit not kept"]),
    ...(efi && !flags.efi && target !== "none" ? ["EFI bit not kept"] : []),
  ];
  return { did: "sent", answer: [`${answer}; read back ${flags.raw}`, ...notes].join(", ") };
}

/** Writes boot flags that were read earlier, unless the BMC still has them. */
export async function restoreBootFlags(bmc: Conversation, permit: Permit, raw: string, check: Check): Promise<Receipt> {
  if ((await bmc.need(getBootFlags)).raw === raw) return { did: "already", answer: raw };
  await check(bmc);
  return { did: "sent", answer: (await bmc.write(setRawBootFlags(raw), permit)).answer };
}

/** Sends one cold reset to the BMC and never repeats it. */
export async function resetBmc(bmc: Conversation, permit: Permit, check: Check): Promise<Receipt> {
  await check(bmc);
  const { wrongState, answer } = await bmc.write(coldReset, permit);
  if (wrongState) throw notNow(permit, answer, "Try again later");
  return { did: "sent", answer };
}
