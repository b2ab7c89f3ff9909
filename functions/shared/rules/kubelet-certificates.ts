import type { ServingRequest } from "#adapters/cluster/port.ts";
import { plainAddress } from "#events";

/** What is known about a machine from sources other than the requester. */
export interface ServingFacts {
  /** The name of the machine's Node in the inventory. */
  readonly node: string;
  /** The names and addresses that Talos on the machine gives its kubelet. */
  readonly names: readonly string[];
  readonly addresses: readonly string[];
  /** The addresses that the inventory gives to other machines. */
  readonly taken?: readonly string[];
}

export interface ServingAnswer {
  readonly approve: boolean;
  readonly why: string;
}

const usages = ["digital signature", "key encipherment", "server auth"];

/**
 * Whether a request for a kubelet serving certificate is exactly what this machine's kubelet would ask for, and nothing more. Any other
 * request is left pending and never denied: a person may know better.
 * https://kubernetes.io/docs/reference/access-authn-authz/certificate-signing-requests/#kubernetes-signers
 */
export function judgeServing(request: ServingRequest, { node, names, addresses, taken = [] }: ServingFacts): ServingAnswer {
  const no = (why: string): ServingAnswer => ({ approve: false, why });
  const { csr, groups, username } = request;
  const user = `system:node:${node}`;
  if (username !== user) return no(`it was requested by ${username || "an unknown user"}, not ${user}`);
  if (!groups.includes("system:nodes")) return no(`${username} is not in the group system:nodes`);
  const strange = request.usages.find((usage) => !usages.includes(usage));
  if (strange !== undefined) return no(`it requests the usage ${strange}`);
  if (!request.usages.includes("server auth")) return no("it does not request the usage server auth");
  if (!csr) return no("it cannot be read");
  if (csr.commonName !== user) return no(`it is for ${csr.commonName || "nobody"}, but was requested by ${user}`);
  const [organization, ...more] = csr.organizations;
  if (organization !== "system:nodes" || more.length > 0)
    return no(`its organizations are ${csr.organizations.join(", ") || "none"}, not system:nodes alone`);
  if (csr.others > 0) return no("it contains names other than DNS names and addresses");
  if (csr.dnsNames.length + csr.addresses.length === 0) return no("it contains neither a DNS name nor an address");
  const name = csr.dnsNames.find((one) => !names.includes(one));
  if (name !== undefined) return no(`Talos on the machine does not confirm the name ${name} (it says ${names.join(", ") || "none"})`);
  const confirmed = addresses.flatMap((one) => plainAddress(one) ?? []);
  const address = csr.addresses.find((one) => !confirmed.includes(plainAddress(one) ?? ""));
  if (address !== undefined)
    return no(`Talos on the machine does not confirm the address ${address} (it says ${addresses.join(", ") || "none"})`);
  const foreign = csr.addresses.find((one) => taken.some((other) => plainAddress(other) === plainAddress(one)));
  if (foreign !== undefined) return no(`the inventory assigns the address ${foreign} to another machine`);
  return { approve: true, why: `${user} for ${[...csr.dnsNames, ...csr.addresses].join(", ")}, as Talos confirms` };
}
