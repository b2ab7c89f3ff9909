// What can be wrong with the devices that switch a machine.
import type { PowerFailure } from "../observed/power-failure.ts";
import type { SiteRecords } from "./site.ts";

/** How each cause is named and fixed. `devices` is "its BMC", "their outlets" and so on. */
const causes = {
  silence: (devices: string) => ({ seen: `no response from ${devices}`, hands: `Check the network and the power of ${devices}` }),
  error: (devices: string) => ({ seen: `${devices} returned only errors`, hands: `Check the settings and the state of ${devices}` }),
  login: (devices: string) => ({
    seen: `${devices} rejected the login`,
    hands: `Correct the user or password of ${devices}, then reload or restart Lightsout. A BMC password file is reread automatically`,
  }),
  certificate: (devices: string) => ({
    seen: `the certificate of ${devices} has changed or is not trusted`,
    hands: `Verify the new certificate of ${devices}, then set tls.pin or tls.ca in lightsout.yaml. After a new mainboard, use lightsout replace`,
  }),
};

/** What was seen of these devices, and the manual work that fixes it. */
export const describeFailure = ({ cause }: PowerFailure, devices: string): { readonly seen: string; readonly hands: string } =>
  causes[cause ?? "silence"](devices);

/** The device works, and Lightsout's settings for it are wrong. */
export const isRejected = ({ cause }: PowerFailure): boolean => cause === "login" || cause === "certificate";

/** Whether the machine has a BMC that can switch it off, and outlets that can revive that BMC. */
export function hasBmcAndOutlets(machine: string, { placeOf }: SiteRecords): boolean {
  const { bmc, mains } = placeOf(machine) ?? {};
  return bmc !== undefined && bmc.can?.includes("off") !== false && mains !== undefined;
}
