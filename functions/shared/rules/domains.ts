import type { Machine } from "#adapters/inventory/port.ts";
import { hostLabel, type VmHost } from "#events";

/** The kind of a domain that powers its machines; `undefined` for any other, such as a switch. */
export const powerKindOf = (domain: string): string | undefined => /^(pdu|ups|host):/.exec(domain)?.[1];

/**
 * The domains whose failure takes the machine down. A machine with two PDUs or two UPSes survives the loss of one.
 * @param host the host on which a VM was seen. It replaces a declared `host:` domain, which a migration may have outdated
 */
export function fatalDomains({ domains }: Machine, host?: VmHost): string[] {
  const hasTwin = (domain: string): boolean => domains.some((other) => other !== domain && powerKindOf(other) === powerKindOf(domain));
  const declared = domains.filter((domain) => !powerKindOf(domain) || !hasTwin(domain));
  return host ? [`host:${hostLabel(host)}`, ...declared.filter((domain) => powerKindOf(domain) !== "host")] : declared;
}
