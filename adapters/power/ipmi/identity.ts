import { isPlaceholderSerial, isPlaceholderUuid, sameSerial, sameUuid } from "#events";
import type { Fru } from "./commands/fru.ts";

/** The expected identity of a machine. */
export interface Expectation {
  readonly uuid?: string;
  readonly serial?: string;
}

/**
 * The uuids that a BMC's 16 raw bytes can mean, the likeliest first: in SMBIOS order (first three groups little-endian), as printed (RFC
 * 9562), or fully reversed (IPMI 2.0 §20.8). Byte orders that give a valid version and variant come first.
 */
export function readGuid(raw: Buffer): string[] {
  const group = (from: number, to: number) => Buffer.from(raw.subarray(from, to)).reverse();
  const smbios = Buffer.concat([group(0, 4), group(4, 6), group(6, 8), raw.subarray(8, 16)]);
  const reversed = group(0, 16);
  const orders = [smbios, raw.subarray(0, 16), reversed];
  const sorted = orders.toSorted((a, b) => likelihood(b) - likelihood(a));
  return [...new Set(sorted.map(dashed))];
}

/** Half of all uuids have a valid version in a wrong byte order too, so the kinds that makers use come first. */
function likelihood(bytes: Buffer): number {
  const version = bytes.readUInt8(6) >> 4;
  // Dell's begin with its name, and have a character of the service tag in place of a version.
  if (bytes.toString("hex", 0, 4) === "4c4c4544") return 3;
  if (version < 1 || version > 8 || bytes.readUInt8(8) >> 6 !== 2) return 0;
  // Random, or version 1 with a time before 2039.
  return version === 4 || bytes.readUInt8(6) === 0x11 ? 2 : 1;
}

const dashed = (bytes: Buffer): string => bytes.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, "$1-$2-$3-$4-$5");

/** Why this BMC cannot belong to the expected machine, or `undefined`. Ignores placeholders and missing values. */
export function contradiction(expect: Expectation, uuids: readonly string[], fru: Pick<Fru, "serials">): string | undefined {
  const { uuid, serial } = expect;
  if (uuid !== undefined && uuids.length > 0 && !uuids.some(isPlaceholderUuid) && !uuids.some((one) => sameUuid(one, uuid))) {
    return `its BMC reports uuid ${uuids[0]}, expected ${uuid}`;
  }
  const serials = fru.serials.filter((one) => !isPlaceholderSerial(one));
  if (serial !== undefined && serials.length > 0 && !serials.some((one) => sameSerial(one, serial))) {
    return `its BMC reports serial ${serials.join(", ")}, expected ${serial}`;
  }
  return undefined;
}
