import { isPlaceholderSerial, isPlaceholderUuid, sameSerial, sameUuid } from "#events";
import { getSystemGuid } from "./commands/app.ts";
import { areaLength, type Fru, fruAreas, getFruInfo, readFru, readFruData } from "./commands/fru.ts";
import type { Conversation } from "./conversation.ts";
import type { Session } from "./session.ts";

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

/** Half of all uuids have a valid version in a wrong byte order too, so the versions that manufacturers use come first. */
function likelihood(bytes: Buffer): number {
  const version = bytes.readUInt8(6) >> 4;
  // Dell's uuids begin with "DELL", and have a character of the service tag in place of a version.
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

const fruChunkBytes = 16;

/** The uuids that the BMC's GUID can mean, read now. */
export async function readUuids(bmc: Conversation): Promise<string[]> {
  const guid = await bmc.ask(getSystemGuid);
  return readGuid(guid.ok ? guid.value : bmc.session.guid);
}

const frus = new WeakMap<Session, Fru>();

/** The BMC's FRU. It is read once per session, because that takes dozens of requests. */
export async function fruOf(bmc: Conversation): Promise<Fru> {
  const fru = frus.get(bmc.session) ?? (await readWholeFru(bmc));
  frus.set(bmc.session, fru);
  return fru;
}

/** Throws `LO_BMC_IDENTITY`, effect none, when this BMC belongs to another machine. */
export async function checkIdentity(bmc: Conversation, expect: Expectation): Promise<void> {
  const serials = expect.serial === undefined ? [] : (await fruOf(bmc)).serials;
  const uuids = expect.uuid === undefined ? [] : await readUuids(bmc);
  const why = contradiction(expect, uuids, { serials });
  if (why === undefined) return;
  throw bmc.fail(
    "LO_BMC_IDENTITY",
    "none",
    `nothing was sent: ${why}`,
    "Correct the BMC address or the machine's identity in the inventory",
  );
}

async function readWholeFru(bmc: Conversation): Promise<Fru> {
  const info = await bmc.ask(getFruInfo);
  if (!info.ok || info.value.byWords) return { serials: [] };
  const { size } = info.value;
  const bytes = async (offset: number, length: number): Promise<Buffer> => {
    const parts: Buffer[] = [];
    const end = Math.min(offset + length, size);
    for (let at = offset; at < end; ) {
      const part = await bmc.ask(readFruData(at, Math.min(fruChunkBytes, end - at)));
      if (!part.ok) break;
      parts.push(part.value);
      at += part.value.length;
    }
    return Buffer.concat(parts).subarray(0, length);
  };
  const areas = fruAreas(await bytes(0, 8)) ?? {};
  const area = async (offset: number | undefined) => {
    if (offset === undefined) return undefined;
    const start = await bytes(offset, 8);
    return Buffer.concat([start, await bytes(offset + 8, Math.max(0, areaLength(start) - 8))]);
  };
  const chassis = await area(areas.chassis);
  const board = await area(areas.board);
  const product = await area(areas.product);
  return readFru({ ...(chassis && { chassis }), ...(board && { board }), ...(product && { product }) });
}
