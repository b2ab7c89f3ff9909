import { named, type Secret, secret } from "#adapters/values.ts";
import { createSecrets, minSecretLength, type SiteSecrets } from "#events";

/** `secrets`: the values that a site's functions may read, by name. */
export const functionSecrets = named(/^[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}$/, secret, "Use up to 63 letters, digits, _, - and .");

interface WithSecrets {
  readonly secrets?: Readonly<Record<string, Secret>> | undefined;
}

/** The secrets of a configuration. `mask` hides them in any text. */
export const siteSecrets = ({ secrets = {} }: WithSecrets): SiteSecrets =>
  createSecrets(Object.fromEntries(Object.entries(secrets).map(([name, value]) => [name, value.reveal()])));

/** Reports the values that cannot be masked. */
export function checkSecrets(
  { secrets = {} }: WithSecrets,
  machines: readonly { readonly name: string }[],
  report: (at: readonly string[], message: string, fix: string) => void,
): void {
  const instead = "If it is not secret, write it in your function instead";
  for (const [name, given] of Object.entries(secrets)) {
    const value = given.reveal();
    if (value.length < minSecretLength)
      report(["secrets", name], `This secret is too short to be masked`, `Use at least ${minSecretLength} characters. ${instead}`);
    else if (machines.some((machine) => machine.name.includes(value)))
      report(["secrets", name], "This secret is part of a machine's name, so it cannot be masked", `Use another value. ${instead}`);
  }
}
