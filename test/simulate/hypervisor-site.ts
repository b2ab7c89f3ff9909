// A simulated site whose machines are VMs on Proxmox hosts.
import { hostKeys, type Layout } from "#test/functions/hypervisors/mod.ts";

export interface ProxmoxSite extends Layout {
  /** The hosts that are in lightsout.yaml, each with a BMC. */
  readonly declared: readonly string[];
}

export const bareMetal: ProxmoxSite = { hosts: {}, declared: [] };

/** The declared hosts, as entries of `machines`. */
export const hostsYaml = (site: ProxmoxSite): string =>
  site.declared.map((name) => `\n  ${name}: ${JSON.stringify({ ...hostKeys(site, name), name: undefined })}`).join("");
