import { type BmcIdentity, uuidByteOrders } from "#events";
import type { PowerStatus } from "../port.ts";
import { get, list, optional, unexpected } from "./classes.ts";
import type { Reader } from "./link.ts";
import { type Element, text, texts } from "./xml.ts";

/** The power of a machine, and the changes that AMT offers now. */
export interface AmtPower {
  readonly status: PowerStatus;
  readonly offered: readonly number[];
}

/**
 * PowerState (DSP1027). A machine that sleeps or hibernates is not off: it resumes with its memory and its mounted volumes, so it has not
 * been fenced.
 */
const states: ReadonlyMap<string | undefined, PowerStatus> = new Map([
  ["2", { state: "on", raw: "on" }],
  ["3", { state: "on", suspended: true, raw: "light sleep (S1)" }],
  ["4", { state: "on", suspended: true, raw: "deep sleep (S3)" }],
  ["7", { state: "on", suspended: true, raw: "hibernating (S4)" }],
  ["6", { state: "off", raw: "off (G3)" }],
  ["8", { state: "off", raw: "off (S5)" }],
  ["12", { state: "off", raw: "off (S5), shut down" }],
  ["13", { state: "off", raw: "off (G3), shut down" }],
]);

const association = "CIM_AssociatedPowerManagementService";
const powerSaving = "3";

export async function readPower(reader: Reader): Promise<AmtPower> {
  const power = await readAssociation(reader);
  const value = text(power, "PowerState");
  const status = states.get(value) ?? { state: "unknown", raw: `PowerState ${value ?? "absent"}` };
  return { status, offered: texts(power, "AvailableRequestedPowerStates").map(Number) };
}

/** Like `readPower`, and also finds a machine in modern standby. AMT calls that on, accepts "on" for it, and does nothing. */
export async function readPowerAndStandby(reader: Reader): Promise<AmtPower & { readonly standby: boolean }> {
  const power = await readPower(reader);
  const system = power.status.state === "on" ? await optional(get(reader, "IPS_PowerManagementService")) : undefined;
  if (text(system, "OSPowerSavingState") !== powerSaving) return { ...power, standby: false };
  return { ...power, status: { state: "on", suspended: true, raw: `${power.status.raw}, in modern standby` }, standby: true };
}

/** Older firmware shows the association only in the list of its parent class. */
async function readAssociation(reader: Reader): Promise<Element> {
  const found =
    (await optional(get(reader, association))) ??
    (await list(reader, "CIM_ServiceAvailableToElement")).find(({ name }) => name === association);
  if (!found) throw unexpected(reader, "read power state", "AMT lists no power state");
  return found;
}

/** Reads the machine's SMBIOS identity. */
export async function readIdentity(reader: Reader): Promise<BmcIdentity> {
  const guid = text(await get(reader, "CIM_ComputerSystemPackage"), "PlatformGUID") ?? "";
  const chassis = await get(reader, "CIM_Chassis");
  const [serial, manufacturer, model] = ["SerialNumber", "Manufacturer", "Model"].map((name) => text(chassis, name));
  // AMT prints the bytes as they are stored. The operating system prints the first three groups reversed, so that order goes first.
  const [stored = "", printed = stored] = uuidByteOrders(guid);
  return { uuids: uuidByteOrders(printed), ...(serial && { serial }), ...(manufacturer && { manufacturer }), ...(model && { model }) };
}

/** The version in AMT's `Server` header, such as `Intel(R) Active Management Technology 16.1.25.2049`. */
export const versionIn = (server: string | undefined): string | undefined => /\d{1,2}(?:\.\d{1,5}){1,3}/.exec(server ?? "")?.[0];

// Intel's Local Manageability Service, HostBootReasonClient.h.
const reasons = [undefined, "not by AMT", "by remote control", "by AMT's alarm clock"];
const earlierStates = [undefined, undefined, "S0", "S1", "S2", "S3", "S4", "S5"];

/** Why the machine last started, in words. `undefined` if AMT does not know. */
export async function readBootReason(reader: Reader): Promise<string | undefined> {
  const found = await optional(get(reader, "IPS_HostBootReason"));
  const [why, from, details] = [
    reasons[Number(text(found, "Reason"))],
    earlierStates[Number(text(found, "PreviousSxState"))],
    text(found, "ReasonDetails"),
  ];
  return why && `last started ${why}${from ? `, from ${from}` : ""}${details ? ` (${details})` : ""}`;
}

/** `admin` may do everything. In `client` mode, a boot override needs the consent of somebody at the screen. */
export async function readControlMode(reader: Reader): Promise<"admin" | "client" | undefined> {
  const mode = text(await optional(get(reader, "AMT_SetupAndConfigurationService")), "ProvisioningMode");
  return mode === "1" ? "admin" : mode === "4" ? "client" : undefined;
}
