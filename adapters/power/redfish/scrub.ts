import { isObject } from "#events";
import { at, type Fields, pathOf, text } from "../fields.ts";
import { isLinkOnly } from "./resources.ts";
import { createTextScrubber, type TextScrubber } from "./scrub-text.ts";

/** Keys that name a host or a person. Their values are removed wherever else they appear, too. */
const naming =
  /host_?name$|fqdn$|(domain|dns|server|user|contact|common)_?name$|^user$|loginid$|byuser$|assettag$|originator$|^ServiceIdentification$/i;
/** Keys whose values are removed. */
const hiding = [
  naming,
  /pass(word|wd|phrase|code)|pass$|pwd?$|secret|token|credential|communit|licen[cs]e|cert(?!ified)|kerberos|ldap|session|cookie|authoriz/i,
  /(^k|K)ey(?!Sequence)|KEY|_key|PIN$/,
  /(pass|api|ssh)key|psk$|(activation|recovery|access|unlock)code|engineid|^LLDP(Receive|Transmit)$|share(path|name)/i,
  /address|gateway|dns|domain(?!id)|(ntp|name|wins|syslog|smtp|repo)servers?|server$|proxy|ssid|[in]qn|(initiator|target)name|subnet/i,
  /IP(v[46])?$|^IP(v[46])?(?!MI)/,
  /user(?!$)|(login|logged|owner|contact|mail|phone|postal|placement|latitude|longitude|building|room|^rack$|datacenter)/i,
  /^(Attributes|Image|ImageName|Destination|Context|HttpHeaders|JsonBody|DiagnosticData|HttpBootUri|Info|HostOS)$/,
];
const macs = /MACAddress(es)?$|^AssociatedNetworkAddresses$/i;
/** Keys whose values identify the hardware, or are words of the standard. They stay, also where a host or an account is named alike. */
const staying =
  /Serial(Number)?$|ServiceTag$|^SKU$|UUID$|^(Part|Spare\w*)Number$|Version(String|\d)?$|Revision$|^(Manufacturer|Vendor|Model|Product|Created|Severity|Health|HealthRollup)$|State$|Type$|^BootSourceOverride|MessageId$|@odata\.(type|etag)$|AllowableValues$/i;
/** In a vendor's own data, texts are removed unless their key is one of these: nobody knows what else they may hold. */
const harmlessInOem = /(State|Status|Health|Redundancy|Reasons?|Mode|Time|Units|Code|Class|Category|Categories)$/;
const linking = /@odata\.(id|context|nextLink)$|@Redfish\.ActionInfo$|^(target|href)$|Uri$/;
const telling = /^(Message|Resolution|Description)$/;

const maxNames = 500;
/** Longer texts are files or screenshots. */
const longestText = 2000;

/**
 * The resources without accounts, addresses, host names and secrets. Serials, uuids and MAC addresses stay.
 *
 * @param isKept whether a resource is part of the result. Names are learnt from the others too.
 * @param known what is private besides the names in the resources
 */
export function scrubbed(
  resources: ReadonlyMap<string, Fields>,
  isKept: (path: string) => boolean,
  known: Readonly<Record<"secrets" | "names", readonly string[]>>,
): Record<string, Fields> {
  const names = new Set([...known.names, ...namesIn([...resources.values()])].flatMap((name) => [name, ...partsOf(name)]));
  const texts = createTextScrubber({ secrets: known.secrets, names: [...names].slice(0, maxNames) });
  const kept = [...resources].filter(([path]) => isKept(path));
  return Object.fromEntries(
    kept.map(([path, body]) => [texts.path(path), scrubObject(withoutSubscribers(path, body), /\/Oem\//i.test(path), texts)]),
  );
}

/** The first label and the domain of a host's full name. */
export const partsOf = (name: string): readonly string[] => /^([a-z][\w-]*)\.([\w-]+\..+)/i.exec(name)?.slice(1) ?? [];

/** The names of hosts and people in a value. */
export function namesIn(value: unknown, key = ""): string[] {
  if (typeof value === "string") return naming.test(key) && value.length <= 255 ? [value.trim()] : [];
  if (Array.isArray(value)) return value.flatMap((item) => namesIn(item, key));
  return isObject(value) ? Object.entries(value).flatMap(([name, item]) => namesIn(item, name)) : [];
}

/** Subscriptions are not recorded, so a replay must not list any. */
const withoutSubscribers = (path: string, body: Fields): Fields =>
  /\/Subscriptions$/.test(path) && at(body, "Members") ? { ...body, Members: [], "Members@odata.count": 0 } : body;

function scrubObject(object: Fields, isOem: boolean, texts: TextScrubber): Fields {
  const told = text(object, "Message");
  const message = told === undefined ? undefined : texts.message(told);
  const isEntry = told !== undefined || at(object, "MessageId") !== undefined;

  const scrub = (key: string, value: unknown): unknown => {
    if (isPrivate(key) && !isLinks(value)) return blank(value);
    if (Array.isArray(value)) return value.map((item) => scrub(key, item));
    if (isObject(value)) return scrubObject(value, isOem || /^oem$/i.test(key), texts);
    if (typeof value !== "string") return value;
    if (value.length > longestText) return "";
    if (linking.test(key)) return scrubLink(value, texts);
    // Without its message nothing says what an argument is.
    if (key === "MessageArgs") return message?.includes(value) || /^(On|Off|Force\w+|Graceful\w+)$/.test(value) ? value : "removed";
    if (staying.test(key) || macs.test(key)) return texts.exact(value);
    if (isEntry && telling.test(key)) return texts.message(value);
    return isOem && !harmlessInOem.test(key) ? "" : texts.words(value);
  };
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [scrubKey(key, texts), scrub(key, value)]));
}

export const isPrivate = (key: string): boolean =>
  !key.includes("@") && !key.startsWith("#") && hiding.some((pattern) => pattern.test(key)) && !macs.test(key);

export const isLinks = (value: unknown): boolean =>
  Array.isArray(value) ? value.length > 0 && value.every(isLinks) : isObject(value) && isLinkOnly(value);

/** An empty value of the same type, because the driver asks which properties exist. */
export function blank(value: unknown): unknown {
  if (typeof value === "string") return "";
  if (typeof value === "boolean") return value;
  return Array.isArray(value) ? [] : isObject(value) ? {} : null;
}

/** Only the path of a link to a resource stays. */
function scrubLink(reference: string, texts: TextScrubber): string {
  if (reference.startsWith("/redfish/")) return texts.path(reference);
  const path = pathOf(reference);
  return path?.startsWith("/redfish/") ? texts.path(path) : "";
}

/** Vendors use addresses and names as keys of maps. Keys that look like properties stay. */
const scrubKey = (key: string, texts: TextScrubber): string =>
  /^[A-Z@#]|@(odata|Redfish|Message)\.|^[a-z]+$/.test(key) ? texts.exact(key) : texts.words(key);
