import { getDeviceId, getSystemGuid } from "#adapters/power/ipmi/commands/app.ts";
import { getBootFlags, keepBootFlags } from "#adapters/power/ipmi/commands/boot.ts";
import { chassisControl, getChassisStatus, getPowerReading } from "#adapters/power/ipmi/commands/chassis.ts";
import { getFruInfo, readFruData } from "#adapters/power/ipmi/commands/fru.ts";
import { getSelEntry, getSelInfo } from "#adapters/power/ipmi/commands/sel.ts";
import { requestName } from "#adapters/power/ipmi/traffic.ts";
import type { Traffic } from "#adapters/power/transcript.ts";
import { anonymousFru, serialsInFru, textsInFru } from "./fru.ts";
import type { Anonymiser } from "./protocol.ts";

/** The commands whose responses identify nothing, with their lengths in the standard. A vendor may append anything. */
const harmless: ReadonlyMap<string, number> = new Map([
  [requestName(getDeviceId), 15],
  [requestName(getChassisStatus), 4],
  [requestName(chassisControl("on")), 0],
  [requestName(getBootFlags), 7],
  [requestName(keepBootFlags), 0],
  [requestName(getPowerReading), 18],
  [requestName(getFruInfo), 3],
  [requestName(getSelInfo), 14],
]);
const guid = requestName(getSystemGuid);
const fruData = requestName(readFruData(0, 0));
const selEntry = requestName(getSelEntry(0));

const commandNames: ReadonlyMap<string, string> = new Map([
  ...[
    getDeviceId,
    getChassisStatus,
    getBootFlags,
    getPowerReading,
    getFruInfo,
    getSelInfo,
    getSystemGuid,
    readFruData(0, 0),
    getSelEntry(0),
  ].map((command) => [requestName(command), command.name] as const),
  [requestName(chassisControl("on")), "Chassis Control"],
  [requestName(keepBootFlags), "Set System Boot Options"],
]);

/** Nobody can review hexadecimal, so the FRU's texts are repeated as they are after the anonymisation. */
function noteOn(request: string, response: Buffer): string {
  const texts = request === fruData ? (response.toString("latin1", 1).match(/[!-~]+( [!-~]+)*/g) ?? []) : [];
  return [commandNames.get(request), ...texts].join(" | ");
}

const bytesOf = (hex: unknown): Buffer => Buffer.from(String(hex ?? ""), "hex");
const answered = (traffic: readonly Traffic[], request: string): Traffic[] =>
  traffic.filter((one) => one.request === request && one.answer?.status === 0);

/** The FRU is read in parts, which cut through its fields. */
function fruImageOf(traffic: readonly Traffic[]): Buffer {
  const image = Buffer.alloc(0x1_0100);
  for (const { answer, body } of answered(traffic, fruData)) bytesOf(answer?.body).subarray(1).copy(image, bytesOf(body).readUInt16LE(1));
  return image;
}

/** Only a standard event keeps its data. Other records hold a vendor's data, or the text of a kernel panic. */
function anonymousRecord(response: Buffer): Buffer {
  const type = response[4] ?? 0;
  const keptBytes = type === 0x02 ? 18 : type < 0xe0 ? 9 : 5;
  return Buffer.from(response.subarray(0, 18).map((byte, at) => (at < keptBytes ? byte : 0)));
}

export const ipmiAnonymiser: Anonymiser = {
  learn: (traffic) => ({
    serials: serialsInFru(fruImageOf(traffic)),
    uuids: answered(traffic, guid).map(({ answer }) => String(answer?.body).slice(0, 32)),
  }),
  prepare(traffic, standIns) {
    const fru = anonymousFru(fruImageOf(traffic), standIns);
    const convert = ({ body, request }: Traffic, data: Buffer): Buffer => {
      if (request === guid) return bytesOf(standIns.uuid(data.toString("hex", 0, 16)).replaceAll("-", ""));
      if (request === selEntry) return anonymousRecord(data);
      if (request !== fruData) return data.subarray(0, harmless.get(request));
      const offset = bytesOf(body).readUInt16LE(1);
      return Buffer.concat([data.subarray(0, 1), fru.subarray(offset, offset + data.length - 1)]);
    };
    return (one) => {
      const { answer, request } = one;
      if (!harmless.has(request) && ![guid, fruData, selEntry].includes(request)) return undefined;
      const response = answer?.status === 0 ? convert(one, bytesOf(answer.body)) : Buffer.alloc(0);
      return {
        note: noteOn(request, response),
        ...one,
        ...(answer && { answer: { status: answer.status, body: response.toString("hex") } }),
      };
    };
  },
  textsIn: (traffic) =>
    [
      ...textsInFru(fruImageOf(traffic)),
      ...answered(traffic, guid).map(({ answer }) => String(answer?.body)),
      ...traffic.map(({ answer }) => bytesOf(answer?.body).toString("latin1")),
    ].map((text) => ({ text, isLabel: true })),
};
