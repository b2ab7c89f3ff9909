import { isIP } from "node:net";
import { at, type Fields, fields, pathOf } from "#adapters/power/fields.ts";
import type { LogEntry } from "#adapters/power/port.ts";
import { entryOf } from "#adapters/power/redfish/log-entry.ts";
import { shallow } from "#adapters/power/redfish/record.ts";
import { blank, isLinks, isPrivate, namesIn } from "#adapters/power/redfish/scrub.ts";
import { createTextScrubber } from "#adapters/power/redfish/scrub-text.ts";
import { isObject, normaliseUuid, present } from "#events";
import type { StandIns } from "./private-values.ts";
import type { Anonymiser, FoundText } from "./protocol.ts";
import { keepCommonWords } from "./words.ts";

// A text stays only under one of these keys. All others become empty, because the driver asks which properties exist.

const linkKey = /odata\.(id|nextLink)$|^@Redfish\.ActionInfo$|^(target|href|TaskMonitor|DataSourceUri|TargetUri)$/;
const labelKey = /^(Manufacturer|Vendor|Model|Product|(Redfish|Firmware|Bios)Version|MessageI[dD]|code|@odata\.type)$/;
const idKey = /^(Id|MemberId|@odata\.etag)$/;
const choiceKey =
  /(State|Status|Type|Mode|Health|HealthRollup|Severity|Policy|Units|AllowableValues)$|^(BootSourceOverride\w+|EntryCode|PhysicalContext|Command|IndicatorLED)$/;
const proseKey = /^(Name|[Mm]essage|MessageArgs|Resolution)$/;
const timeKey = /Time(stamp)?$|^Created$/;
const readingKey = /(Watts|Reading|Percent|PercentComplete|count)$/;
const serialKey = /Serial_?(Number|No)?$|ServiceTag$|ServiceCode$|PPID$/i;
const propertyName = /^[A-Za-z@#][\w@#.]{0,99}$/;

const maxDepth = 16;
const longestText = 2000;

/** Used if a log entry has lost its meaning with its uncommon words. */
const sentences: Readonly<Record<NonNullable<LogEntry["power"]> | "none", string>> = {
  "ac-lost": "AC power was lost",
  "ac-restored": "AC power was restored",
  "turned-off": "The system was powered off",
  "turned-on": "The system was powered on",
  button: "The power button was pressed",
  none: "_",
};

/** Every text in a value, with the key that holds it. */
function entriesIn(value: unknown, key = ""): (readonly [key: string, text: string])[] {
  if (typeof value === "string" || typeof value === "number") return [[key, String(value)]];
  if (Array.isArray(value)) return value.flatMap((item) => entriesIn(item, key));
  return isObject(value) ? Object.entries(value).flatMap(([name, item]) => [["", name] as const, ...entriesIn(item, name)]) : [];
}

function createBodyScrubber(standIns: StandIns): { link(reference: string): string; body(value: unknown): unknown } {
  const addresses = createTextScrubber({ secrets: [], names: [] });
  const id = (text: string): string => addresses.path(standIns.id(text));
  const link = (reference: string): string => {
    // The link to a further page may be only a query.
    const path = reference.startsWith("?") ? reference : (pathOf(reference) ?? "");
    return /^\/(redfish|rest)\b|^\?|^\/\w+\?/i.test(path) ? id(path) : "";
  };
  const scrubText = (key: string, text: string): string => {
    if (text.length > longestText) return "";
    if (key === "SerialNumber" || key === "SKU") return standIns.serial(text);
    if (key === "UUID") return standIns.uuid(text);
    if (linkKey.test(key) || (key === "MessageArgs" && text.startsWith("/redfish/"))) return link(text);
    if (labelKey.test(key)) return standIns.label(text);
    if (idKey.test(key)) return id(text);
    if (timeKey.test(key)) return /^\d{4}-\d\d-\d\d[T ][\d:.+Z-]+$/.test(text) ? text : "";
    if (readingKey.test(key)) return /^\d{1,5}(\.\d+)?$/.test(text) ? text : "";
    if (choiceKey.test(key) && /^[A-Za-z][A-Za-z_]{0,59}$/.test(text)) return standIns.text(text);
    if (key === "Name" && text === "ResetType") return text;
    return choiceKey.test(key) || proseKey.test(key) ? prose(text) : "";
  };
  // The nodes of a blade share one log, whose messages name them by their paths.
  const prose = (text: string): string =>
    text
      .split(/(\/redfish\/v1\/Systems\/[\w.-]*\w)/)
      .map((part, index) => (index % 2 === 1 ? link(part) : keepCommonWords(standIns.text(part))))
      .join("");
  const scrub = (key: string, value: unknown): unknown => {
    if (isPrivate(key) && !isLinks(value)) return blank(value);
    if (Array.isArray(value)) return value.map((item) => scrub(key, item));
    if (isObject(value)) return scrubObject(value);
    // A long number may be a serial or an address.
    if (typeof value === "number") return Math.abs(value) < 1e6 && !serialKey.test(key) ? value : null;
    return typeof value === "string" ? scrubText(key, value) : value;
  };
  const scrubObject = (object: Fields): Fields => {
    // Vendors use addresses and names as the keys of maps.
    const kept = Object.entries(object).filter(([key]) => isProperty(key) && standIns.label(key) === key);
    const scrubbed = Object.fromEntries(kept.map(([key, value]) => [key, scrub(key, value)]));
    if (typeof at(object, "Message") !== "string") return scrubbed;
    const { power } = entryOf(object);
    return entryOf(scrubbed).power === power ? scrubbed : { ...scrubbed, Message: sentences[power ?? "none"] };
  };
  return { link, body: (value) => (isObject(value) ? scrubObject(fields(shallow(value, maxDepth))) : undefined) };
}

/** A name with a dot is a property only if it is an annotation or an action. */
const isProperty = (key: string): boolean => propertyName.test(key) && (!key.includes(".") || /[@#]|^odata\./.test(key));

export const redfishAnonymiser: Anonymiser = {
  learn(traffic) {
    const bodies = traffic.map(({ answer }) => shallow(answer?.body, maxDepth));
    const entries = entriesIn(bodies).filter(([, text]) => text.length <= 255);
    const under = (isKey: (key: string, text: string) => boolean): string[] =>
      entries.flatMap(([key, text]) => (isKey(key, text) ? text : []));
    return {
      names: [
        ...namesIn(bodies),
        ...under((key, text) => isIP(text) !== 0 && /address|gateway|server|IP/i.test(key) && !/^[0.:]+$/.test(text)),
      ],
      // Dell's SKU is the service tag. That of other vendors is a part number, which may be the model too.
      serials: under((key, text) => serialKey.test(key) || (key === "SKU" && /^[A-Z\d]{7}$/.test(text))),
      uuids: under((key, text) => /[UG]UID$/i.test(key) && normaliseUuid(text) !== undefined),
      macs: under((key, text) => /MAC|Addresses$/i.test(key) && /^([0-9a-f]{2}[:.-]?){6}$/i.test(text)),
    };
  },
  prepare(_traffic, standIns) {
    const { body, link } = createBodyScrubber(standIns);
    const header = (name: string, value: string): string =>
      name === "location" ? link(value) : name === "etag" ? standIns.id(value) : /^[\w ,:]{1,30}$/.test(value) ? value : "";
    return ({ answer, ifMatch, ...one }) => {
      const [method, path = ""] = one.request.split(" ");
      const headers = Object.entries(answer?.headers ?? {}).map(([name, value]) => [name, header(name, value)]);
      return {
        ...one,
        request: `${method} ${link(path)}`,
        ...present({ ifMatch: ifMatch && standIns.id(ifMatch), body: body(one.body) }),
        ...(answer && {
          answer: { status: answer.status, ...(headers.length > 0 && { headers: Object.fromEntries(headers) }), body: body(answer.body) },
        }),
      };
    };
  },
  textsIn: (traffic) =>
    entriesIn(traffic)
      .filter(([, text]) => text !== "" && !/^-?\d{1,6}(\.\d+)?$/.test(text))
      .map(([key, text]): FoundText => ({ text, isLabel: key === "" || labelKey.test(key) || timeKey.test(key) })),
};
