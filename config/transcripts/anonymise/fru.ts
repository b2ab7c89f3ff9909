import { areaLength, fruAreas, fruFields } from "#adapters/power/ipmi/commands/fru.ts";
import { checksum } from "#adapters/power/ipmi/message.ts";
import type { StandIns } from "./private-values.ts";

type AreaKind = "chassis" | "board" | "product";

/** Where the fields of an area begin, and which of them stay or are serials (FRU Information Storage Definition 1.0). */
const layouts: Readonly<Record<AreaKind, { readonly start: number; readonly labels: readonly number[]; readonly serial: number }>> = {
  chassis: { start: 3, labels: [], serial: 1 },
  board: { start: 6, labels: [0, 1], serial: 2 },
  product: { start: 3, labels: [0, 1], serial: 4 },
};

function areasIn(image: Buffer): { readonly kind: AreaKind; readonly offset: number; readonly bytes: Buffer }[] {
  return Object.entries(fruAreas(image) ?? {}).map(([kind, offset]) => ({
    kind: kind as AreaKind,
    offset,
    bytes: image.subarray(offset, offset + areaLength(image.subarray(offset))),
  }));
}

export const serialsInFru = (image: Buffer): string[] =>
  areasIn(image).flatMap(({ bytes, kind }) => fruFields(kind, bytes)[layouts[kind].serial] ?? []);

export const textsInFru = (image: Buffer): string[] => areasIn(image).flatMap(({ bytes, kind }) => fruFields(kind, bytes));

/** A FRU of the same layout with only the manufacturer, the product name and stand-ins for the serials. */
export function anonymousFru(image: Buffer, standIns: StandIns): Buffer {
  const result = Buffer.alloc(image.length);
  if (fruAreas(image)) image.copy(result, 0, 0, 8);
  for (const { bytes, kind, offset } of areasIn(image)) {
    const { labels, serial, start } = layouts[kind];
    const area = result.subarray(offset, offset + bytes.length);
    if (area.length < 8) continue;
    bytes.copy(area, 0, 0, 3);
    let at = start;
    for (const [index, text] of fruFields(kind, bytes).entries()) {
      const header = bytes.readUInt8(at);
      const kept = index === serial ? standIns.serial(text) : labels.includes(index) ? standIns.label(text) : "";
      area[at] = header;
      encode(kept, header >> 6, header & 0x3f).copy(area, at + 1);
      at += 1 + (header & 0x3f);
    }
    if (at < area.length) area[at] = 0xc1;
    area[area.length - 1] = checksum(area.subarray(0, -1));
  }
  return result;
}

/** A text in one of the FRU's encodings, padded with spaces: 1 is BCD, 2 has six bits, 3 is Latin-1. Binary data becomes zeros. */
function encode(text: string, type: number, length: number): Buffer {
  if (type === 3) return Buffer.from(text.padEnd(length).slice(0, length), "latin1");
  const bytes = Buffer.alloc(length);
  if (type === 1) {
    const digit = (at: number): number => Math.max(0, "0123456789 -.".indexOf(text[at] ?? " "));
    return Buffer.from(bytes.map((_, at) => (digit(2 * at) << 4) | digit(2 * at + 1)));
  }
  for (let bit = 0; type === 2 && bit < Math.min(length * 8, text.length * 6); bit += 1) {
    const value = ((text.charCodeAt(Math.floor(bit / 6)) - 0x20) >> (bit % 6)) & 1;
    bytes[bit >> 3] = bytes.readUInt8(bit >> 3) | (value << (bit & 7));
  }
  return bytes;
}
