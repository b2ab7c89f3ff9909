import { DeviceError, isPlaceholderSerial, isPlaceholderUuid, sameSerial, sameUuid, uuidByteOrders } from "#events";
import { type Fields, text } from "../fields.ts";
import type { BmcIdentity } from "../port.ts";

/** The machine's identity in the inventory. */
export interface Expected {
  readonly uuid?: string | undefined;
  readonly serial?: string | undefined;
  /** The Id of its system, where several cannot be told apart otherwise. */
  readonly system?: string | undefined;
}

/** Compares a system with the expected identity. Returns how many of uuid and serial match, and the first mismatch. */
export function contradiction(system: Fields, expect: Expected): { matched: number; why?: string } {
  let matched = 0;
  const uuid = text(system, "UUID");
  if (expect.uuid !== undefined && uuid !== undefined && !isPlaceholderUuid(uuid)) {
    if (!sameUuid(uuid, expect.uuid)) return { matched, why: `uuid ${uuid}, expected ${expect.uuid}` };
    matched += 1;
  }
  // Dell reports the service tag, which inventories call the serial, in SKU.
  const serials = [text(system, "SerialNumber"), text(system, "SKU")].filter((one) => one !== undefined && !isPlaceholderSerial(one));
  if (expect.serial !== undefined && serials.length > 0) {
    const wanted = expect.serial;
    if (!serials.some((one) => one !== undefined && sameSerial(one, wanted)))
      return { matched, why: `serial ${serials[0]}, expected ${expect.serial}` };
    matched += 1;
  }
  return { matched };
}

/** Throws `LO_BMC_IDENTITY` (effect none) if `system` is not the expected machine. */
export function assertIdentity(machine: string, operation: string, system: Fields, expect: Expected): void {
  const { why } = contradiction(system, expect);
  if (why === undefined) return;
  throw new DeviceError(
    "LO_BMC_IDENTITY",
    { target: machine, operation, effect: "none" },
    `this BMC belongs to another machine: it reports ${why}`,
    {
      hint: "Check the BMC address, uuid and serial of this machine in lightsout.yaml",
    },
  );
}

/** The machine's identity as the BMC reports it, and the BMC's firmware version. */
export function identityOf(system: Fields, manager: Fields): BmcIdentity {
  const entries = {
    serial: text(system, "SerialNumber"),
    manufacturer: text(system, "Manufacturer"),
    model: text(system, "Model"),
    firmware: text(manager, "FirmwareVersion"),
  };
  const present = Object.entries(entries).filter(([, value]) => value !== undefined);
  return { uuids: uuidByteOrders(text(system, "UUID") ?? ""), ...Object.fromEntries(present) };
}
