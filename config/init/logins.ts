import { Failure, type InitOptions } from "#adapters/cli/mod.ts";
import { bareValue } from "#adapters/files/decode.ts";
import type { PowerDriver } from "#adapters/power/driver.ts";
import { drivers } from "#adapters/power/drivers.ts";
import { Secret } from "#adapters/values.ts";
import { LightsoutError } from "#events";
import type { Environment } from "../schema/secret.ts";
import { type Answer, driverOf, isBmcKind } from "./probe.ts";
import { askFor, noTerminal } from "./questions.ts";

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

const ofBmcs = "BMC_PASSWORD";

/** Under which key a kind takes its secret, and the usual names. A PDU takes a password only from a user of SNMP v3. */
function usualOf({ kind, usualLogin }: Answer, user?: string): { key: string; variable: string; user?: string } {
  if (isBmcKind(kind)) return { key: "password", variable: ofBmcs, ...(usualLogin ?? (drivers[kind] as PowerDriver).usualLogin) };
  const key = ["token", ...(user === undefined ? ["community"] : [])].find((one) => one in driverOf(kind).keys) ?? "password";
  return { key, variable: `${kind}_${key}`.toUpperCase().replace("-", "_") };
}

/** @param named the devices that the command names */
export function createLogins(asked: InitOptions, env: Environment, named: readonly Answer[]): Logins {
  const { terminal } = asked;
  const chosen = new Map<string, Login>();
  const typed = new Map<string, string>();
  const accepted = new Set<string>();
  const refusedBy = new Map<string, string>();

  // The password of the BMCs must not reach a plug just because both are in one command.
  const bmcs = named.filter(({ kind }) => isBmcKind(kind));
  const variables = new Set((bmcs.length > 0 || asked.scan !== undefined ? bmcs : named).map((device) => usualOf(device).variable));
  const [optionsAreFor] = variables.size === 1 ? variables : [ofBmcs];

  const askUser = async (device: Answer) => {
    if ("community" in driverOf(device.kind).keys)
      return (await askFor(terminal, "SNMP v3 account, or Enter for v2c, which sends its community unencrypted", "")) || undefined;
    if (!isBmcKind(device.kind)) return undefined;
    const { user } = usualOf(device);
    return askFor(
      terminal,
      `Account on ${device.address}${device.maker === undefined ? "" : ` (${device.maker})`}`,
      user ?? "lightsout",
      user ?? noTerminal("No account was specified", "Add --user <name>"),
    );
  };
  const secretIn = async (variable: string, what: string): Promise<string> => {
    if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(variable)) {
      // The text is not repeated, because it may be the password.
      throw new Failure("usage", "That is not the name of an environment variable", {
        hint: `Enter a variable name such as ${ofBmcs}, not the password`,
      });
    }
    const known = (Object.hasOwn(env, variable) && bareValue(env[variable] ?? "")) || typed.get(variable);
    if (known) return known;
    const hint = `export ${variable}=… and try again: no option takes the ${what} itself`;
    if (!terminal) throw noTerminal(`The environment variable ${variable} is not set`, hint);
    const secret = await terminal.askSecret(`  The ${what} (not shown, and not saved): `);
    if (secret === "") throw new Failure("failed", `No ${what} was given`, { hint });
    typed.set(variable, secret);
    return secret;
  };

  return {
    async of(device) {
      const { kind, maker } = device;
      const known = chosen.get(`${kind} ${maker}`);
      if (known) return known;
      const given = asked.kind !== undefined || usualOf(device).variable === optionsAreFor ? asked : undefined;
      const user = given?.user ?? (await askUser(device));
      const { key, ...usual } = usualOf(device, user);
      const variable = given?.passwordEnv ?? (await askFor(terminal, `Environment variable for its ${key}`, usual.variable));
      const account = user !== undefined && "user" in driverOf(kind).keys ? { user } : {};
      const real = { ...account, [key]: new Secret(await secretIn(variable, key)) };
      const login = { written: { ...account, [key]: `\${env:${variable}}` }, real };
      chosen.set(`${kind} ${maker}`, login);
      return login;
    },
    async attempt(address, keys, use) {
      const secret = Object.values(keys).find((value) => value instanceof Secret);
      if (!secret) return use();
      const id = JSON.stringify(["user" in keys && keys.user, secret.reveal()]);
      if (refusedBy.has(id) && !accepted.has(id)) {
        chosen.clear();
        throw new Failure("failed", `${address} was skipped, because ${refusedBy.get(id)} rejected the same credentials`, {
          hint: "Check the account and its password. Every further attempt could lock the account",
        });
      }
      try {
        const result = await use();
        accepted.add(id);
        return result;
      } catch (error) {
        if (!(error instanceof LightsoutError && error.code === "LO_BMC_AUTH")) throw error;
        refusedBy.set(id, address);
        chosen.clear();
        for (const [variable, value] of typed) if (value === secret.reveal() && !accepted.has(id)) typed.delete(variable);
        throw new LightsoutError(error.code, error.message, { cause: error, hint: "Check the account and its password, and try again" });
      }
    },
    typed: () => [...typed.keys()],
    environment: () => ({ ...env, ...Object.fromEntries(typed) }),
  };
}
