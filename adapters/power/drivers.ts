import { amt } from "./amt/driver.ts";
import type { Bmc, DrivenMachine, PowerDriver } from "./driver.ts";
import { ipmi } from "./ipmi/driver.ts";
import { proxmox } from "./proxmox/driver.ts";
import { redfish } from "./redfish/driver.ts";
import type { ShownCertificate } from "./tls.ts";
import { wol } from "./wol/driver.ts";

/** Every protocol for power control, by its `bmc.kind` in `lightsout.yaml`. If a BMC speaks several, `lightsout init` takes the first. */
export const drivers = { redfish, ipmi, amt, proxmox, wol };

export type BmcKind = keyof typeof drivers;
export const bmcKinds = Object.keys(drivers) as readonly BmcKind[];

/** The `bmc` of one machine, with the values of its pool and `defaults`. */
export type AnyBmc = {
  [Kind in BmcKind]: { readonly kind: Kind } & ((typeof drivers)[Kind] extends PowerDriver<infer Keys> ? Bmc<Keys> : never);
}[BmcKind];

/** The kind of BMC that people mean: they may write the name of a product. */
export const kindCalled = (word: string): BmcKind | undefined =>
  bmcKinds.find((kind) => kind === word) ?? bmcKinds.find((kind) => (drivers[kind] as PowerDriver).products?.includes(word));

/** Which machine is meant, if several share the address of their `bmc`. */
export const unitOf = (bmc: AnyBmc, machine: Pick<DrivenMachine, "macs">): string | undefined =>
  (drivers[bmc.kind] as PowerDriver).unit?.(bmc, machine);

/** The port that is configured, or else the usual one. */
export function portOf(bmc: AnyBmc): number {
  const { port, plainPort = port }: PowerDriver = drivers[bmc.kind];
  return bmc.port ?? ("tls" in bmc && bmc.tls.verify === "plain" ? plainPort : port);
}

/** Why a pin of this certificate will not last, and what to write instead. `undefined` if nothing suggests that it renews itself. */
export function renewalOf(kind: BmcKind, certificate: ShownCertificate): { readonly seen: string; readonly todo: string } | undefined {
  const { insteadOfPin }: PowerDriver = drivers[kind];
  const { issuer = "an authority", isTrusted } = certificate;
  const todo = isTrusted ? "Set bmc.tls: { trustOnFirstUse: false }" : insteadOfPin?.(certificate);
  const seen = `its certificate is issued by ${issuer}, and pinning it would break power control at the next renewal`;
  return todo === undefined ? undefined : { seen, todo };
}
