import { versionIn } from "#adapters/power/amt/readings.ts";
import type { Tree } from "#adapters/power/amt/traffic.ts";
import type { Traffic } from "#adapters/power/transcript.ts";
import type { StandIns } from "./private-values.ts";
import type { Anonymiser } from "./protocol.ts";
import { keepCommonWords } from "./words.ts";

const labels: readonly string[] = ["Manufacturer", "Model"];
/** Short numbers, truth values, the names of classes and faults, and the names that Intel gives to its own objects. */
const harmless =
  /^(\d{1,5}|true|false|\w{1,8}:[A-Z][A-Za-z]+|(CIM|AMT|IPS)_\w+|Intel\(r\) AMT[\w :/-]{0,60}|http:\/\/(schemas\.dmtf\.org|intel\.com)\/[\w./-]+)$/;
/** A request has only Intel's constants, and these values from a response. */
const echoed: readonly string[] = ["ElementName", "InstanceID", "OwningEntity"];
/** A record of the log is read up to here. */
const recordBytes = 16;

const mapTexts = ([name, content]: Tree, convert: (name: string, text: string) => string): Tree => [
  name,
  typeof content === "string" ? convert(name, content) : content.map((child) => mapTexts(child, convert)),
];

const leavesOf = ([name, content]: Tree): (readonly [string, string])[] =>
  typeof content === "string" ? [[name, content]] : content.flatMap(leavesOf);

const leavesIn = (traffic: readonly Traffic[]): (readonly [string, string])[] =>
  traffic.flatMap(({ answer }) => (answer?.body ? leavesOf(answer.body as Tree) : []));

function scrub(name: string, text: string, standIns: StandIns): string {
  if (name === "SerialNumber") return standIns.serial(text);
  if (name === "PlatformGUID") return standIns.uuid(text);
  if (labels.includes(name)) return standIns.label(text);
  if (name === "RecordArray")
    return Buffer.from(Buffer.from(text, "base64").map((byte, at) => (at < recordBytes ? byte : 0))).toString("base64");
  if (name === "Text") return keepCommonWords(standIns.text(text));
  return harmless.test(text) && !/Tag$|^SKU$/.test(name) ? standIns.label(text) : "";
}

export const amtAnonymiser: Anonymiser = {
  learn(traffic) {
    const leaves = leavesIn(traffic);
    const under = (pattern: RegExp): string[] => leaves.flatMap(([name, text]) => (pattern.test(name) ? text : []));
    return { serials: under(/^SerialNumber$/), uuids: under(/[UG]UID$/), macs: under(/^MACAddress$/), names: under(/^(Host|Domain)Name$/) };
  },
  prepare:
    (_traffic, standIns) =>
    ({ answer, body, ...one }) => {
      const inAnswer = (name: string, text: string): string => scrub(name, text, standIns);
      const inRequest = (name: string, text: string): string => (echoed.includes(name) ? inAnswer(name, text) : text);
      const headers = { server: versionIn(answer?.headers?.server) ?? "" };
      return {
        ...one,
        ...(body !== undefined && { body: mapTexts(body as Tree, inRequest) }),
        ...(answer && { answer: { status: answer.status, headers, body: answer.body && mapTexts(answer.body as Tree, inAnswer) } }),
      };
    },
  textsIn: (traffic) => leavesIn(traffic).map(([name, text]) => ({ text, isLabel: name !== "Text" })),
};
