import { isIP, isIPv4 } from "node:net";

/** The host of a URL as sockets and certificates take it: an IPv6 address has no brackets. */
export const hostOf = (url: URL | string): string => new URL(url).hostname.replace(/^\[|\]$/g, "");

/** A host as a URL takes it: an IPv6 address is in brackets. */
export const hostInUrl = (host: string): string => (host.includes(":") ? `[${host}]` : host);

/** Whether only this machine can reach the address. */
export const isLoopback = (address: string): boolean =>
  address === "localhost" || address === "::1" || (isIPv4(address) && address.startsWith("127."));

const label = "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?";
const hostname = new RegExp(`^${label}(\\.${label})*$`);

/** Normalises a host name or an IP address to lower case without brackets; `undefined` if `given` is neither. */
export function normaliseHost(given: string): string | undefined {
  const host = given.toLowerCase().replace(/^\[(.*)\]$/, "$1");
  if (isIP(host) > 0) return host;
  // A last label of only digits is a mistyped IPv4 address: no such top-level domain exists (RFC 1123, 2.1).
  return host.length <= 253 && hostname.test(host) && !/(^|\.)\d+$/.test(host) ? host : undefined;
}

/** As `normaliseHost`, and takes an IP address with its prefix length, as inventories and `ip address` print it. A subnet is no host. */
export function readHost(given: string): string | undefined {
  const [, address, prefix] = /^([^/]+)\/(\d{1,3})$/.exec(given) ?? [];
  if (address === undefined) return normaliseHost(given);
  const hostBits = (isIPv4(address) ? 32 : 128) - Number(prefix);
  if (isIP(address) === 0 || hostBits < 0) return undefined;
  const isFirst = isIPv4(address)
    ? address.split(".").reduce((sum, byte) => sum * 256 + Number(byte), 0) % 2 ** hostBits === 0
    : address.endsWith("::");
  return isFirst && hostBits > 1 ? undefined : normaliseHost(address);
}
