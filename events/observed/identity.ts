/**
 * Decides whether an identity that firmware reports is usable, and whether two identities mean the same machine. Boards ship with unset and
 * duplicated SMBIOS fields, and BMCs print the same 16 bytes in different orders.
 */

import { isIP } from "node:net";
import { memoize } from "../util/memoize.ts";

const placeholderUuids = [
  // AMI Aptio's example value, found on many boards of several makers.
  "00020003-0004-0005-0006-000700080009",
  // AMI's other example value: the bytes in ascending order.
  "00010203-0405-0607-0809-0a0b0c0d0e0f",
  // Only a beginning: the rest varies.
  "12345678-1234",
];

const placeholderSerials = new Set([
  "",
  "0",
  "0123456789",
  "01234567890123456789",
  "1234567890",
  "123456789",
  "12345678",
  "abcdefghij",
  "chassis serial number",
  "default string",
  "default",
  "empty",
  "invalid",
  "n/a",
  "na",
  "no serial number",
  "none",
  "not applicable",
  "not available",
  "not present",
  "not provided",
  "not set",
  "not settable",
  "not specified",
  "null",
  "o.e.m.",
  "oem",
  "serial",
  "serial number",
  "sn",
  "system serial number",
  "tbd",
  "to be filled by o.e.m.",
  "undefined",
  "unknown",
  "unspecified",
]);

/** Converts a uuid to lower case with dashes. Accepts braces and missing dashes. Returns `undefined` for any other text. */
export function normaliseUuid(text: string): string | undefined {
  if (/^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(text)) return text;
  const match = /^\{?([0-9a-f]{8})-?([0-9a-f]{4})-?([0-9a-f]{4})-?([0-9a-f]{4})-?([0-9a-f]{12})\}?$/.exec(text.trim().toLowerCase());
  return match?.slice(1).join("-");
}

/**
 * All orders in which the bytes of `uuid` may have been printed, starting with the given one. Lower case with dashes, no repeats; empty if
 * the text is not a uuid.
 *
 * SMBIOS 2.6 (7.2.1) stores the first three groups little-endian; IPMI 2.0 (20.8) sends the whole uuid reversed; and some firmware does
 * neither. So a reader that guesses wrong prints the bytes after one of these conversions, or after both.
 */
export function uuidByteOrders(uuid: string): readonly string[] {
  const own = normaliseUuid(uuid);
  if (own === undefined) return [];
  return [...new Set(byteOrders.map((order) => String.fromCharCode(...order.map((from) => own.charCodeAt(from)))))];
}

/** Where each of the 16 bytes begins in the text of a uuid. */
const printed = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34];
const firstDash = 8;
const mixed = (bytes: readonly number[]) => [
  ...[bytes.slice(0, 4), bytes.slice(4, 6), bytes.slice(6, 8)].flatMap((group) => group.reverse()),
  ...bytes.slice(8),
];
/** For each byte order, where each character of the converted text is in the given text. */
const byteOrders = [printed, mixed(printed), printed.toReversed(), mixed(printed).toReversed(), mixed(printed.toReversed())].map((bytes) =>
  bytes.flatMap((at, index) => ([4, 6, 8, 10].includes(index) ? [firstDash, at, at + 1] : [at, at + 1])),
);

/** A number that all byte orders of a uuid have in common, and few other uuids. 0 if the text is not a uuid. */
export function uuidChecksum(uuid: string): number {
  const own = normaliseUuid(uuid);
  return own === undefined ? 0 : printed.reduce((sum, at) => sum + (own.charCodeAt(at) * 128 + own.charCodeAt(at + 1)) ** 3, 0);
}

/** Whether `uuid` begins with `text` in any byte order. Creates no strings, because a list compares dozens of uuids for each machine. */
function beginsWith(uuid: string, text: string): boolean {
  for (const order of byteOrders) {
    let same = 0;
    while (same < text.length && uuid.charCodeAt(order[same] ?? 0) === text.charCodeAt(same)) same += 1;
    if (same === text.length) return true;
  }
  return false;
}

/** Whether a normalised uuid is a maker's example value, or one byte repeated. */
const isExample = (uuid: string): boolean => /^(..)(?:-?\1)+$/.test(uuid) || placeholderUuids.some((example) => beginsWith(uuid, example));

/** How many answers are remembered, because a list asks about the uuid of each machine twenty times. */
const recentUuids = 200;

/** Whether two uuids mean the same machine, in any known byte order. Placeholders and texts that are not uuids never match. */
export function sameUuid(a: string, b: string): boolean {
  if (a === b) return !isPlaceholderUuid(a);
  const one = normaliseUuid(a);
  const other = normaliseUuid(b);
  return one !== undefined && other !== undefined && beginsWith(one, other) && !isExample(one);
}

/** Whether `uuid` identifies no machine: a maker's example value in any byte order, one byte repeated, or not a uuid ("Not Settable"). */
export const isPlaceholderUuid = memoize((uuid: string): boolean => {
  const own = normaliseUuid(uuid);
  return own === undefined || isExample(own);
}, recentUuids);

/** Whether two serial numbers mean the same machine. Ignores case and surrounding spaces. Placeholders never match. */
export function sameSerial(a: string, b: string): boolean {
  return !isPlaceholderSerial(a) && a.trim().toLowerCase() === b.trim().toLowerCase();
}

/** Whether `serial` identifies no machine: empty, one character repeated ("0000000"), or a maker's filler ("To be filled by O.E.M."). */
export function isPlaceholderSerial(serial: string): boolean {
  const text = serial.trim().toLowerCase();
  return placeholderSerials.has(text) || /^([0x.\-*#f?])\1*$/.test(text);
}

/** What identifies a machine, in the inventory or as the machine reports it. */
export interface Identity {
  readonly uuid?: string | undefined;
  readonly serial?: string | undefined;
  /** In a report: further serials of the same machine. The inventory may have any of them. */
  readonly otherSerials?: readonly string[] | undefined;
}

/** The usable serials in a report. */
export const serialsIn = ({ serial, otherSerials = [] }: Identity): readonly string[] =>
  [serial ?? "", ...otherSerials].filter((one) => !isPlaceholderSerial(one));

/** Adds all serials of a machine to a report that has one of them. */
export const withSerials = <Report extends Identity>(report: Report, otherSerials: readonly string[]): Report =>
  otherSerials.some((one) => sameSerial(one, report.serial ?? "")) ? { ...report, otherSerials } : report;

export interface IdentityComparison {
  /** Whether the uuid or the serial matches. */
  readonly matches: boolean;
  /** The value that differs, and the one in the inventory: `serial CZC1, the inventory says CZC2`. */
  readonly differs: string | undefined;
}

/**
 * Compares the identity that a machine reports with the inventory's. A value that is missing on one side, or that is a placeholder in the
 * report, is not compared: it neither matches nor differs.
 */
export function compareIdentity(inventory: Identity, reported: Identity): IdentityComparison {
  const serials = serialsIn(reported);
  const serial = serials.find((one) => sameSerial(one, inventory.serial ?? "")) ?? serials[0];
  const compared = [
    { what: "uuid", is: reported.uuid, meant: inventory.uuid, isPlaceholder: isPlaceholderUuid, same: sameUuid },
    { what: "serial", is: serial, meant: inventory.serial, isPlaceholder: isPlaceholderSerial, same: sameSerial },
  ].flatMap(({ what, is, meant, isPlaceholder, same }) =>
    is === undefined || meant === undefined || isPlaceholder(is)
      ? []
      : [{ same: same(is, meant), text: `${what} ${is}, the inventory says ${meant}` }],
  );
  return { matches: compared.some(({ same }) => same), differs: compared.find(({ same }) => !same)?.text };
}

/** An IP address as the host of a URL has it, so that two spellings are equal; `undefined` if the text is not an address. */
export function plainAddress(text: string): string | undefined {
  if (isIP(text) === 4) return text;
  return isIP(text) === 6 && !text.includes("%") ? new URL(`http://[${text}]`).hostname : undefined;
}
