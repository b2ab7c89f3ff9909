import { isIPv4 } from "node:net";
/** The host of a URL as sockets and certificates take it: an IPv6 address has no brackets. */
export const hostOf = (url: URL | string): string => new URL(url).hostname.replace(/^\[|\]$/g, "");

/** A host as a URL takes it: an IPv6 address is in brackets. */
export const hostInUrl = (host: string): string => (host.includes(":") ? `[${host}]` : host);

/** Whether only this machine can reach the address. */
export const isLoopback = (address: string): boolean =>
  address === "localhost" || address === "::1" || (isIPv4(address) && address.startsWith("127."));
