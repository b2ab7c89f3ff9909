import { isIP } from "node:net";

/** The bytes of a size such as `10GiB` or `1.5 TB`; `undefined` if it is not a size. */
export function bytesOf(text: string): number | undefined {
  const [, amount = "none", unit = " ", binary] = /^([\d.,]+) *(?:([kmgtpe])(i)?)?b?$/i.exec(text.trimEnd()) ?? [];
  const bytes = Number(amount.replaceAll(",", "")) * (binary ? 1024 : 1000) ** " kmgtpe".indexOf(unit.toLowerCase());
  return Number.isNaN(bytes) ? undefined : bytes;
}

const units: Readonly<Record<string, number>> = { ns: 1e-9, us: 1e-6, µs: 1e-6, ms: 1e-3, s: 1, m: 60, h: 3600 };

/** The seconds of a duration as Go writes it, such as `1h30m`; `undefined` if it is not a duration. */
export function secondsOf(text: string): number | undefined {
  if (!/^[-+]?(0|((\d+(\.\d*)?|\.\d+)([nuµm]?s|m|h))+)$/.test(text)) return undefined;
  const parts = [...text.matchAll(/([\d.]+)([^\d.]+)/g)].map(([, amount, unit = ""]) => Number(amount) * (units[unit] ?? 0));
  return parts.reduce((sum, part) => sum + part, 0) * (text.startsWith("-") ? -1 : 1);
}

/** Whether this is an address of IPv4 or IPv6. */
export const isAddress = (text: string): boolean => isIP(text) !== 0;

/** Whether this is an address with the length of its network, such as `10.0.0.1/24`. */
export function isPrefix(text: string): boolean {
  const [, address = "", bits] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? [];
  return isAddress(address) && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
}

/** Go takes nearly every text for a URL, except for a broken host or port, and `10.0.0.1:6443`. */
function isUrl(text: string): boolean {
  const host = /^[a-z][a-z\d+.-]*:\/\/(?:[^/?#]*@)?([^/?#]*)/i.exec(text)?.[1];
  if (host !== undefined) return !/[\s{}|\\^`]/.test(host) && /^\d*$/.test(/:([^:\]]*)$/.exec(host)?.[1] ?? "");
  return /^[a-z][a-z\d+.-]*:/i.test(text) || !/^[^/?#]*:/.test(text);
}

const isSize = (text: string) => bytesOf(text) !== undefined;
const isSignedSize = (text: string) => isSize(text.replace(/^-/, ""));
const isBase64 = (text: string) => text.length % 4 === 0 && /^[A-Za-z\d+/]*={0,2}$/.test(text);

/** What a text must be: its description for people, and its test. */
export type Form = readonly [wanted: string, fits: (text: string) => boolean];

/** The types of Talos that are texts with a syntax, by their names in its source. */
export const forms = {
  Addr: ["an IP address", isAddress],
  AddrPort: ["an IP address with a port", (text) => isAddress(/^\[?([^\]]+)\]?:\d{1,5}$/.exec(text)?.[1] ?? "")],
  Base64Bytes: ["base64", (text) => isBase64(text.replace(/[\r\n]/g, ""))],
  ByteSize: ["a size such as 10GiB", isSignedSize],
  DiskSize: ["a size such as 10GiB", isSize],
  Duration: ["a duration such as 1m30s", (text) => secondsOf(text) !== undefined],
  Endpoint: ["a URL", isUrl],
  HardwareAddr: ["a hardware address such as 3c:ec:ef:12:34:56", (text) => /^([\da-f]{2}[:.-]?)+$/i.test(text)],
  InstallDiskSizeMatcher: ["a size such as >= 100GB", (text) => isSize(text.replace(/^\s*([<>]=?|==)?\s*/, ""))],
  PortRange: [
    "a port without quotes, or a range such as 80-90",
    (text) => /^\d+-\d+$/.test(text) && text.split("-").every((port) => Number(port) < 65_536),
  ],
  Prefix: ["an address with a prefix length, such as 10.0.0.0/24", isPrefix],
  Size: ["a size such as 10GiB or 50%", (text) => isSignedSize(text) || Number(/^-?([\d.]+)%$/.exec(text)?.[1]) <= 100],
  URL: ["a URL", isUrl],
} as const satisfies Record<string, Form>;
