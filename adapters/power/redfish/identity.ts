import { DeviceError, isPlaceholderSerial, isPlaceholderUuid, present, sameSerial, sameUuid, uuidByteOrders } from "#events";
import { type Fields, fields, text } from "../fields.ts";
import type { BmcIdentity } from "../port.ts";
import { idsIn, quirksFor } from "./vendors.ts";

/** The machine's identity in the inventory. */
export interface Expected {
  readonly uuid?: string | undefined;
  readonly serial?: string | undefined;
  /** The Id of its system, where several cannot be told apart otherwise. */
  readonly system?: string | undefined;
}

/** The usable serials of a system; first the one that its operating system reports. */
function serialsOf(system: Fields): readonly string[] {
  const names = [...Object.keys(fields(system, "Oem")), text(system, "Manufacturer") ?? "", ...idsIn(system)];
  const { serialIn = ["SerialNumber"] } = quirksFor(names);
  return [...new Set(serialIn.flatMap((name) => text(system, name) ?? []))].filter((one) => !isPlaceholderSerial(one));
}

/** Whether the system reports a uuid or a serial, usable or not. */
export const hasIdentity = (system: Fields): boolean => Object.hasOwn(system, "UUID") || Object.hasOwn(system, "SerialNumber");

/** Compares a system with the expected identity. Returns how many of uuid and serial match, and the first mismatch. */
export function contradiction(system: Fields, expect: Expected): { matched: number; why?: string } {
  let matched = 0;
  const uuid = text(system, "UUID");
  if (expect.uuid !== undefined && uuid !== undefined && !isPlaceholderUuid(uuid)) {
    if (!sameUuid(uuid, expect.uuid)) return { matched, why: `uuid ${uuid}, expected ${expect.uuid}` };
    matched += 1;
  }
  const [serials, wanted] = [serialsOf(system), expect.serial];
  if (wanted !== undefined && serials.length > 0) {
    if (!serials.some((one) => sameSerial(one, wanted))) return { matched, why: `serial ${serials[0]}, expected ${wanted}` };
    matched += 1;
  }
  return { matched };
}

/** Whether an identity is expected, but the system neither confirms nor contradicts it. */
export function isUncheckable(system: Fields, expect: Expected): boolean {
  const { matched, why } = contradiction(system, expect);
  return (expect.uuid ?? expect.serial) !== undefined && matched === 0 && why === undefined;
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

/**
 * The machine's identity as the BMC reports it, and the BMC's firmware version. What its neighbours report too identifies nothing. If
 * nothing else is left, only the configuration says which of them it is.
 */
export function identityOf(system: Fields, manager: Fields, neighbours: readonly Fields[] = []): BmcIdentity {
  const uuid = text(system, "UUID") ?? "";
  const sharesUuid = neighbours.some((other) => sameUuid(text(other, "UUID") ?? "", uuid));
  const isShared = (serial: string): boolean => neighbours.flatMap(serialsOf).some((other) => sameSerial(other, serial));
  const serials = serialsOf(system);
  const [serial, ...others] = serials.filter((one) => !isShared(one));
  const shared = serials.filter(isShared);
  const isAnonymous = (sharesUuid || shared.length > 0) && serial === undefined && (sharesUuid || isPlaceholderUuid(uuid));
  return {
    uuids: sharesUuid ? [] : uuidByteOrders(uuid),
    ...present({
      serial: serials.length === 0 ? text(system, "SerialNumber") : serial,
      otherSerials: others.length > 0 ? others : undefined,
      sharedSerials: shared.length > 0 ? shared : undefined,
      manufacturer: text(system, "Manufacturer"),
      model: text(system, "Model"),
      firmware: text(manager, "FirmwareVersion"),
      configured: isAnonymous ? `system ${text(system, "Id") ?? "without an Id"}` : undefined,
    }),
  };
}
