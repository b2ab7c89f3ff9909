// The values of a machine configuration that belong to one machine only.
import { isIP, SocketAddress } from "node:net";
import { at, identityOf, isMap } from "./documents.ts";
import { textOf } from "./scalars.ts";

/** `path` has no list indexes: `machine.network.interfaces.addresses`, `LinkConfig/eth0.addresses.address`. */
type Visit = (text: string, path: string, isVirtual: boolean) => string;

const isVirtualLink = (map: unknown): boolean =>
  [at(map, "interface"), at(map, "name")].includes("lo") || textOf(at(map, "dummy")) === "true" || at(map, "kind") === "DummyLinkConfig";

function mapValue(value: unknown, keys: readonly string[], isVirtual: boolean, visit: Visit): unknown {
  if (Array.isArray(value)) return value.map((item) => mapValue(item, keys, isVirtual, visit));
  if (isMap(value)) {
    const isBelowVirtual = isVirtual || isVirtualLink(value);
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapValue(item, [...keys, key], isBelowVirtual, visit)]));
  }
  const text = textOf(value);
  if (!text) return value;
  const changed = visit(text, keys.join("."), isVirtual);
  return changed === text ? value : changed;
}

function mapOperation(operation: unknown, visit: Visit): unknown {
  if (!isMap(operation) || operation.value === undefined) return operation;
  const keys = String(operation.path).split("/");
  const names = keys.filter((key) => !/^(\d*|-)$/.test(key));
  return { ...operation, value: mapValue(operation.value, names, false, visit) };
}

/** Replaces every scalar in the documents of a base, a strategic merge patch or a JSON patch. */
export function mapScalars(documents: readonly unknown[], visit: Visit): unknown[] {
  return documents.map((document) => {
    if (Array.isArray(document)) return document.map((operation) => mapOperation(operation, visit));
    const keys = isMap(document) && document.kind !== undefined ? [identityOf(document)] : [];
    return mapValue(document, keys, false, visit);
  });
}

/** One spelling for each IP address; `undefined` for any other text. */
export function canonicalAddress(text: string | undefined = ""): string | undefined {
  const family = isIP(text);
  if (family === 0) return undefined;
  return family === 4 ? text : new SocketAddress({ address: text, family: "ipv6" }).address;
}

export interface StaticAddress {
  readonly address: string;
  /** Absent for a single address, such as a /32. */
  readonly prefix?: number;
  readonly path: string;
  /** It is on a loopback or dummy link, where machines may share an anycast address. */
  readonly isVirtual: boolean;
}

export interface OwnValues {
  readonly addresses: readonly StaticAddress[];
  readonly hostnames: readonly { readonly name: string; readonly path: string }[];
}

export const addressPath = /^machine\.network\.interfaces\.(vlans\.)?(addresses|cidr)$|^\w+Config\b.*\.addresses\.address$/;
export const hostnamePath = /^(machine\.network|HostnameConfig)\.hostname$/;
const hostLocal = /^(127\.|169\.254\.|fe80:|::1$)/;

/** The static addresses and host names that documents set. Virtual IPs, loopback and link-local addresses are meant to be shared. */
export function ownValuesOf(documents: readonly unknown[]): OwnValues {
  const addresses: StaticAddress[] = [];
  const hostnames: { name: string; path: string }[] = [];
  mapScalars(documents, (text, path, isVirtual) => {
    if (hostnamePath.test(path)) hostnames.push({ name: text.toLowerCase(), path });
    const [host, length] = addressPath.test(path) ? text.split("/") : [];
    const address = canonicalAddress(host);
    if (address === undefined || hostLocal.test(address)) return text;
    const prefix = Number(length);
    addresses.push({ address, path, isVirtual, ...(prefix < (isIP(address) === 4 ? 32 : 128) && { prefix }) });
    return text;
  });
  return { addresses, hostnames };
}

const virtualIpPath = /^machine\.network\.interfaces\.(vlans\.)?vip\.ip$|^(Layer2|HCloud)VIPConfig\/.*\.name$/;

/** The virtual IPs that control planes share. */
export function virtualAddressesOf(documents: readonly unknown[]): string[] {
  const found: string[] = [];
  mapScalars(documents, (text, path) => {
    if (virtualIpPath.test(path)) found.push(text);
    return text;
  });
  return found;
}
