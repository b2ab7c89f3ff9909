import { createHmac, randomBytes, randomUUID } from "node:crypto";
import { partsOf } from "#adapters/power/redfish/scrub.ts";
import { anyOf, generic } from "#adapters/power/redfish/scrub-text.ts";
import { isPlaceholderSerial, isPlaceholderUuid, normaliseUuid, uuidByteOrders } from "#events";
import { spellingsOf } from "../../scrubber.ts";
import { isCommonWord } from "./words.ts";

/** What must not appear in a transcript. `names` are those of hosts and people, and addresses. */
export type PrivateValues = Readonly<Record<"secrets" | "names" | "serials" | "uuids" | "macs", readonly string[]>>;

/**
 * Replaces private values with random ones of the same form, so that a driver can still compare them and follow links. The key is never
 * stored, because a service tag could be found by trying all of them.
 *
 * A label is the name of a product or of a property. A host may be named after its model, so plain names stay in labels.
 */
export interface StandIns {
  /** Keeps a placeholder, which is a quirk of the firmware. */
  serial(serial: string): string;
  /** Keeps the byte order, and Dell's prefix. */
  uuid(uuid: string): string;
  /** Replaces the known values in a text, and everything that looks like a UUID or a MAC address. */
  label(text: string): string;
  /** Like `label`, and replaces plain names too. */
  text(text: string): string;
  /** Like `text`, and also replaces everything that looks like a serial. */
  id(text: string): string;
  /** The kind of private value that a text contains, if any. */
  find(text: string, isLabel: boolean): string | undefined;
}

const anyUuid = "[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}";
const anyMac = "[0-9a-f]{2}(?:(?:[:_-]|%3A)[0-9a-f]{2}){5,7}|[0-9a-f]{4}(?:\\.[0-9a-f]{4}){2}";
/** Seven or more letters and digits, with a letter and three digits. */
const likeSerial = "(?<![a-z\\d])(?=\\d{0,64}[a-z])(?=(?:[a-z]{0,64}\\d){3})[a-z\\d]{7,}";
const dellPrefix = "4c4c4544";
/** The rest of this placeholder varies, and may be a MAC address. */
const varyingPlaceholder = "12345678-1234-5678-90ab-cddeefaabbcc";
/** A shorter value would be found in many words. */
const minLength = 4;

const asWord = (pattern: string): string => `(?<![a-z\\d])(?:${pattern})(?![a-z\\d])`;
const digitsOf = (text: string): string => text.replace(/%3A|[^0-9a-f]/gi, "").toLowerCase();
const isPlain = (value: string): boolean => /^[a-z]+\d{0,4}[a-z]{0,2}$/i.test(value);
const isTelling = (value: string): boolean => !generic.test(value) && !isCommonWord(value);

/** The service tag in a UUID of Dell: `4c4c4544-0042-3510-8052-b4c04f4e3332` is `4B5RN32`. */
function serviceTagsIn(uuid: string): string[] {
  const bytes = Buffer.from(digitsOf(uuidByteOrders(uuid).find((one) => one.startsWith(dellPrefix)) ?? ""), "hex");
  const tag = String.fromCharCode(...[10, 5, 6, 9, 13, 14, 15].map((index) => (bytes[index] ?? 0) & 0x7f));
  return /^[A-Z\d]{7}$/.test(tag) ? [tag] : [];
}

/** The patterns that find the known values, by their kind. */
function patternsOf(known: PrivateValues, isLabel: boolean): Readonly<Record<string, string>> {
  const counts = (value: string): boolean => isTelling(value) && !(isLabel && isPlain(value));
  const uuids = known.uuids.filter((one) => !isPlaceholderUuid(one));
  const serials = [...known.serials, ...uuids.flatMap(serviceTagsIn)].map((one) => one.trim());
  const usable = serials.filter((one) => one.length >= minLength && !isPlaceholderSerial(one) && isTelling(one));
  const names = known.names.flatMap((name) => [name, ...partsOf(name)]).filter((name) => name.length > 2 && counts(name));
  const spaced = (hex: string, gap: string): string => (hex.match(/../g) ?? []).join(gap);
  const macs = known.macs.map(digitsOf).filter((mac) => mac.length >= 12 && !/^(..)\1+$/.test(mac));
  return {
    secret: anyOf(known.secrets.filter((one) => one.length >= minLength && counts(one)).flatMap((one) => spellingsOf(one))),
    UUID: [...uuids.flatMap(uuidByteOrders).map((one) => one.replaceAll("-", "-?")), "(?!)"].join("|"),
    "MAC address": [...macs.map((mac) => spaced(mac, "(?:[:._ -]|%3A)?")), "(?!)"].join("|"),
    serial: `${anyOf(usable.filter((one) => one.length > 6))}|${asWord(anyOf(usable))}`,
    "name or address": asWord(anyOf(names.flatMap((name) => [name, encodeURIComponent(name.toWellFormed())]))),
  };
}

export function createStandIns(known: PrivateValues): StandIns {
  const key = randomBytes(32);
  const uuids = new Map<string, string>();

  /** Digits stay digits and letters stay letters, whatever their case. */
  const sameForm = (value: string): string => {
    const random = createHmac("sha512", key).update(value.toLowerCase()).digest();
    return value.replace(/[\p{L}\d]/gu, (character, at: number) => {
      const byte = random[at % random.length] ?? 0;
      if (/\d/.test(character)) return String(byte % 10);
      return String.fromCharCode((character === character.toLowerCase() ? 97 : 65) + (byte % 26));
    });
  };
  const uuid = (given: string): string => {
    const own = normaliseUuid(given);
    if (own === undefined) return "";
    const orders = uuidByteOrders(own);
    if (orders.some((one) => one.startsWith(varyingPlaceholder.slice(0, 13)))) return varyingPlaceholder;
    if (isPlaceholderUuid(own)) return given;
    if (!uuids.has(own)) {
      const others = uuidByteOrders(own.startsWith(dellPrefix) ? dellPrefix + randomUUID().slice(8) : randomUUID());
      for (const [index, order] of orders.entries()) uuids.set(order, others[index] ?? randomUUID());
    }
    const other = uuids.get(own) ?? "";
    const spelled = given.includes("-") ? other : other.replaceAll("-", "");
    return /[A-F]/.test(given) ? spelled.toUpperCase() : spelled;
  };
  // The first is the machine's own, in the order in which its operating system prints it.
  for (const one of known.uuids) uuid(one);

  const [ofLabels, ofTexts] = [patternsOf(known, true), patternsOf(known, false)];
  // One pass, so that no stand-in is replaced again.
  const replacer = ({ secret, ...others }: Readonly<Record<string, string>>, ...more: readonly string[]) => {
    const pattern = new RegExp(`(${secret})|(${anyUuid})|${[anyMac, ...Object.values(others), ...more].join("|")}`, "gi");
    return (text: string): string =>
      text.replace(pattern, (found, isSecret?: string, isUuid?: string) => (isSecret ? "_" : isUuid ? uuid(found) : sameForm(found)));
  };
  const finder = (patterns: Readonly<Record<string, string>>) =>
    Object.entries(patterns).map(([kind, one]) => [kind, new RegExp(one, "i")] as const);
  const [inLabels, inTexts] = [finder(ofLabels), finder(ofTexts)];

  return {
    serial: (serial) => (isPlaceholderSerial(serial) ? serial : sameForm(serial.trim())),
    uuid,
    label: replacer(ofLabels),
    text: replacer(ofTexts),
    id: replacer(ofTexts, likeSerial),
    find: (text, isLabel) => (isLabel ? inLabels : inTexts).find(([, pattern]) => pattern.test(text))?.[0],
  };
}
