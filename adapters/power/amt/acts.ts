import type { CIM } from "@device-management-toolkit/wsman-messages";
import { DeviceError, ignoreDeviceFailure, UnsupportedError } from "#events";
import type { Receipt } from "../port.ts";
import { invoke } from "./classes.ts";
import type { Writer } from "./link.ts";
import { type AmtPower, readPower, readPowerAndStandby } from "./readings.ts";

/** The values of RequestPowerStateChange. AMT does not offer 6, which the standard calls hard off; 8 cuts the power at once. */
export const requests = { on: 2, cut: 8, reset: 10, shutDown: 12 } as const;

const fullPower = 2;

/** Intel's guide, "Change System Power State". */
const whenRefused = "Close all KVM, serial and storage sessions, which block a power-off over AMT, and try again in ten seconds";

const isAwake = ({ status }: AmtPower) => status.state === "on" && !status.suspended;
const isOff = ({ status }: AmtPower) => status.state === "off";
const already = ({ status }: AmtPower): Receipt => ({ did: "already", answer: `power ${status.raw}` });

/** Sends one request. If AMT refuses it because somebody else was faster, the machine is `already` there. */
async function request(
  writer: Writer,
  state: CIM.Types.PowerManagementService.PowerState,
  reached?: (power: AmtPower) => boolean,
): Promise<Receipt> {
  const message = writer.messages.cim.PowerManagementService.RequestPowerStateChange(state);
  try {
    return { did: "sent", answer: await invoke(writer, `RequestPowerStateChange ${state}`, message, whenRefused) };
  } catch (error) {
    const refused = error instanceof DeviceError && error.code === "LO_BMC_REFUSED" && error.effect === "none";
    const now = refused && reached ? await readPower(writer).catch(ignoreDeviceFailure) : undefined;
    if (now && reached?.(now)) return already(now);
    throw error;
  }
}

/** Switches the machine on, or wakes it. A machine in modern standby is asked for full power instead, because it ignores "on". */
export async function switchOn(writer: Writer): Promise<Receipt> {
  const before = await readPowerAndStandby(writer);
  if (isAwake(before)) return already(before);
  if (!before.standby) return await request(writer, requests.on, isAwake);
  const message = writer.messages.ips.PowerManagementService.RequestOSPowerSavingStateChange(fullPower);
  const hint = "Wake the machine by hand, and turn off sleep in its operating system";
  return { did: "sent", answer: await invoke(writer, `RequestOSPowerSavingStateChange ${fullPower}`, message, hint) };
}

export async function switchOff(writer: Writer, how: "graceful" | "hard"): Promise<Receipt> {
  const before = await readPower(writer);
  if (isOff(before)) return already(before);
  if (how === "hard") return await request(writer, requests.cut, isOff);
  if (before.offered.includes(requests.shutDown)) return await request(writer, requests.shutDown, isOff);
  throw new UnsupportedError(writer.machine, "graceful-off", "AMT cannot ask an operating system without Intel's agent to shut down", {
    hint: `Shut it down through Talos or manually, or force it off: lightsout power off ${writer.machine} --hard`,
  });
}

/** Sends a power-off without reading the state first. */
export const repeatOff = (writer: Writer): Promise<Receipt> => request(writer, requests.cut, isOff);

export async function reset(writer: Writer): Promise<Receipt> {
  if (!isOff(await readPower(writer))) return await request(writer, requests.reset);
  const about = { target: writer.machine, operation: "reset", effect: "none" } as const;
  throw new DeviceError("LO_BMC_REFUSED", about, "the machine is off", { hint: "Power it on instead" });
}
