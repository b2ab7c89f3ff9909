import { Failure, type InitOptions } from "#adapters/cli/mod.ts";
import { at } from "#adapters/machineconfig/documents.ts";
import type { PowerDriver } from "#adapters/power/driver.ts";
import { drivers } from "#adapters/power/drivers.ts";
import { Secret } from "#adapters/values.ts";
import { LightsoutError } from "#events";
import type { Environment } from "../../schema/secret.ts";
import type { Draft } from "./file.ts";
import { type Answer, driverOf, isBmcKind } from "./probe.ts";
import { askFor, noTerminal } from "./questions.ts";
import { createSecrets, ofBmcs } from "./secrets.ts";

/** How to log in to a device. */
export interface Login {
  /** The keys for the file. They refer to the secret, and never hold it. */
  readonly written: Readonly<Record<string, string>>;
  /** The same keys with the secret itself. */
  readonly real: Readonly<Record<string, string | Secret>>;
}

/** The logins of one `init`. */
export interface Logins {
  /** Takes the login from the options and the environment, or asks. Devices of one kind and maker share it. */
  of(device: Answer): Promise<Login>;
  /**
   * Runs `use`, which logs in with these keys. A login that a device has refused, and none has accepted, is not tried again: an account
   * that many BMCs share would be locked.
   */
  attempt<Result>(address: string, keys: object, use: () => Promise<Result>): Promise<Result>;
  /** The environment variables whose values were typed. */
  typed(): readonly string[];
  /** The environment with those values. */
  environment(): Environment;
}

/** Under which key a kind takes its secret, and the usual names. A PDU takes a password only from a user of SNMP v3. */
function usualOf({ kind, usualLogin }: Answer, user?: string): { key: string; variable: string; user?: string } {
  if (isBmcKind(kind)) return { key: "password", variable: ofBmcs, ...(usualLogin ?? (drivers[kind] as PowerDriver).usualLogin) };
  const key = ["token", ...(user === undefined ? ["community"] : [])].find((one) => one in driverOf(kind).keys) ?? "password";
  return { key, variable: `${kind}_${key}`.toUpperCase().replace("-", "_") };
}

/** @param named the devices that the command names */
export function createLogins({ asked, draft }: { asked: InitOptions; draft: Draft }, env: Environment, named: readonly Answer[]): Logins {
  const { terminal } = asked;
  const chosen = new Map<string, Login>();
  const before = draft.config && draft.written();
  const secrets = createSecrets(asked, env, draft.secrets, before);
  const accepted = new Set<string>();
  const acceptedSecrets = new Set<string>();
  const refusedBy = new Map<string, string>();
  const bmcPasswords: string[] = [];
  /** The login that the user has chosen for all remaining BMCs. */
  let forAllBmcs: Login | undefined;
  const forgetLogins = (): void => {
    chosen.clear();
    forAllBmcs = undefined;
  };

  // The password of the BMCs must not reach a plug just because both are in one command.
  const bmcs = named.filter(({ kind }) => isBmcKind(kind));
  const variables = new Set((bmcs.length > 0 || asked.scan !== undefined ? bmcs : named).map((device) => usualOf(device).variable));
  const [optionsAreFor] = variables.size === 1 ? variables : [ofBmcs];

  const askUser = async (device: Answer) => {
    if ("community" in driverOf(device.kind).keys)
      return (await askFor(terminal, "SNMP v3 account, or Enter for v2c, which sends its community unencrypted", "")) || undefined;
    if (!isBmcKind(device.kind)) return undefined;
    const inherited = usualOf(device).variable === ofBmcs && at(before?.settings, "defaults", "bmc", "user");
    // A reference or a placeholder is not the name itself.
    const user = usualOf(device).user ?? (typeof inherited === "string" && !/[$<]/.test(inherited) ? inherited : undefined);
    return askFor(
      terminal,
      `Account on ${device.address}${device.maker === undefined ? "" : ` (${device.maker})`}`,
      user ?? "lightsout",
      user ?? noTerminal("No account was specified", "Add --user <name>"),
    );
  };

  return {
    async of(device) {
      const { kind, maker } = device;
      // A kind with its own usual account, such as AMT's admin, does not share the login of the other BMCs.
      const isUsualBmc = usualOf(device).variable === ofBmcs && usualOf(device).user === undefined;
      const known = chosen.get(`${kind} ${maker}`) ?? (isUsualBmc ? forAllBmcs : undefined);
      if (known) return known;
      const given = asked.kind !== undefined || usualOf(device).variable === optionsAreFor ? asked : undefined;
      const user = given?.user ?? (await askUser(device));
      const { key, variable } = usualOf(device, user);
      const previous = isUsualBmc ? bmcPasswords.findLast((password) => acceptedSecrets.has(password)) : undefined;
      const { isForAll, reference, value } = await secrets.choose({ ...given, key, previous, variable });
      const account = user !== undefined && "user" in driverOf(kind).keys ? { user } : {};
      const real = { ...account, [key]: new Secret(value) };
      const login = { written: { ...account, [key]: reference }, real };
      chosen.set(`${kind} ${maker}`, login);
      if (isUsualBmc) bmcPasswords.push(value);
      if (isForAll) forAllBmcs = login;
      return login;
    },
    async attempt(address, keys, use) {
      const secret = Object.values(keys).find((value) => value instanceof Secret);
      if (!secret) return use();
      const id = JSON.stringify(["user" in keys && keys.user, secret.reveal()]);
      if (refusedBy.has(id) && !accepted.has(id)) {
        forgetLogins();
        throw new Failure("failed", `${address} was skipped, because ${refusedBy.get(id)} rejected the same credentials`, {
          hint: "Check the account and its password. Every further attempt could lock the account",
        });
      }
      try {
        const result = await use();
        accepted.add(id);
        acceptedSecrets.add(secret.reveal());
        return result;
      } catch (error) {
        if (!(error instanceof LightsoutError && error.code === "LO_BMC_AUTH")) throw error;
        refusedBy.set(id, address);
        forgetLogins();
        if (!acceptedSecrets.has(secret.reveal())) secrets.forget(secret.reveal());
        throw new LightsoutError(error.code, error.message, { cause: error, hint: "Check the account and its password, and try again" });
      }
    },
    typed: () => [...secrets.typed.keys()],
    environment: () => ({ ...env, ...Object.fromEntries(secrets.typed) }),
  };
}
