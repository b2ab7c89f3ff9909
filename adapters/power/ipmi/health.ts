import type { Hardware, PartFault } from "#events";
import { firmwareOf, unknownHardware } from "../hardware.ts";
import { getDeviceId } from "./commands/app.ts";
import { getChassisStatus } from "./commands/chassis.ts";
import type { Conversation } from "./conversation.ts";
import type { Command } from "./message.ts";

/** The fault bits of Get Chassis Status (IPMI 2.0 §28.2). */
const faultBits = [
  { byte: 0, mask: 0x08, kind: "supply", raw: "power fault" },
  { byte: 0, mask: 0x02, kind: "supply", raw: "power overload" },
  { byte: 2, mask: 0x08, kind: "fan", raw: "cooling fault" },
  { byte: 2, mask: 0x04, kind: "drive", raw: "drive fault" },
] as const;

/** Sixteen bytes of the parameter "System Firmware Version" (IPMI 2.0 §22.14b). */
const getBiosBlock = (block: number): Command<Buffer> => ({
  name: "Get System Info Parameters",
  netFn: 0x06,
  cmd: 0x59,
  data: Buffer.from([0x00, 0x01, block, 0x00]),
  parse: (data) => data.subarray(2, 18),
});
const maxBlocks = 4;

/** The first block begins with the encoding (0 Latin-1, 1 UTF-8, 2 UTF-16) and the length. Many BMCs lack this command. */
async function readBios(bmc: Conversation): Promise<string | undefined> {
  let bytes = Buffer.alloc(0);
  for (let block = 0; block < maxBlocks && bytes.length < 2 + (bytes[1] ?? 0); block += 1) {
    const reply = await bmc.ask(getBiosBlock(block));
    if (!reply.ok) return undefined;
    bytes = Buffer.concat([bytes, reply.value]);
  }
  const [encoding = 0, length = 0] = bytes;
  const version = bytes.subarray(2, 2 + length).toString((["latin1", "utf8", "utf16le"] as const)[encoding & 0x0f] ?? "latin1");
  return version.split("\0")[0]?.trim();
}

/** Reads the fault bits and the versions. A bit that is clear leaves the health unknown, because BMCs need not ever set it. */
export async function readHardware(bmc: Conversation): Promise<Hardware> {
  const status = Buffer.from((await bmc.need(getChassisStatus)).raw, "hex");
  const faults = faultBits
    .filter(({ byte, mask }) => (status.readUInt8(byte) & mask) !== 0)
    .map(({ kind, raw }): PartFault => ({ kind, health: "failed", raw }));
  const device = await bmc.ask(getDeviceId);
  return {
    ...unknownHardware,
    firmware: firmwareOf(await readBios(bmc), device.ok ? device.value.firmware : undefined),
    parts: { ...unknownHardware.parts, ...Object.fromEntries(faults.map(({ health, kind }) => [kind, health])) },
    faults,
  };
}
