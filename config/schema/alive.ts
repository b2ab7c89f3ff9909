import type { AnyBmc } from "#adapters/power/drivers.ts";
import { hostInUrl, hostOf } from "#adapters/url-host.ts";
import { Refused, value } from "#adapters/values.ts";
import { driverAtMachine } from "./bmc.ts";

const form = "ping, a port such as tcp:22, or a URL without login and query such as http://10.0.20.31/health";

/** `alive` as written. */
export const alive = value(form, (given) => {
  const isPort = /^tcp:[1-9]\d{0,4}$/.test(given) && Number(given.slice(4)) <= 65_535;
  // Journals show the URL, so it must not contain a secret.
  const isUrl = /^https?:\/\/[^\s@?#]{1,200}$/.test(given) && URL.canParse(given);
  return given === "ping" || isPort || isUrl ? given : new Refused("is not a valid liveness check", `Write ${form}`);
});

/** A written sign as a URL. `undefined` if it needs the machine's address, and there is none. */
export function signAt(written: string, address: string | undefined): string | undefined {
  if (written.startsWith("http")) return written;
  return address && written.replace(/^\w+/, (scheme) => `${scheme}://${hostInUrl(address)}`);
}

/** Returns why a sign of life proves nothing, if the BMC answers it while the machine is off. */
export function givenByBmc(sign: string, bmc: AnyBmc): string | undefined {
  const driver = driverAtMachine(bmc.kind);
  if (!driver || !URL.canParse(sign) || hostOf(sign) !== bmc.address) return undefined;
  const { port, protocol } = new URL(sign);
  const answers = protocol === "ping:" || [bmc.port, ...(driver.atMachine?.ports ?? [])].includes(Number(port));
  return answers ? `cannot be used as a liveness check, because ${driver.name} responds to it while the machine is off` : undefined;
}
