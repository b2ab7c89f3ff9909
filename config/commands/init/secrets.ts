import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { Failure, type InitOptions } from "#adapters/cli/mod.ts";
import { bareValue } from "#adapters/files/decode.ts";
import { at } from "#adapters/machineconfig/documents.ts";
import { absolute, type Environment, readReference } from "../../schema/secret.ts";
import { pathFrom } from "./cluster/account.ts";
import type { Draft } from "./file.ts";
import { noTerminal } from "./questions.ts";
import { fileReference } from "./secret-files.ts";

/** A password or token, and how the configuration refers to it. */
interface Chosen {
  readonly value: string;
  readonly reference: string;
  /** The user has chosen the previous password for all remaining BMCs. */
  readonly isForAll?: true;
}

/** Which secret a device needs. */
interface Wanted extends Pick<InitOptions, "passwordEnv" | "passwordFile"> {
  /** Its key, such as `password` or `token`. */
  readonly key: string;
  /** The usual environment variable. Its file is named after it. */
  readonly variable: string;
  /** A password that another BMC has accepted. It is offered if there is no other offer. */
  readonly previous?: string | undefined;
}

/** Where the secrets of one `init` come from, and where they are kept. */
interface Secrets {
  choose(wanted: Wanted): Promise<Chosen>;
  /** Discards a secret that no device has accepted. */
  forget(value: string): void;
  /** The values that were typed for environment variables. */
  readonly typed: ReadonlyMap<string, string>;
}

/** The usual environment variable for the password of BMCs. */
export const ofBmcs = "BMC_PASSWORD";

/**
 * A secret goes into a file, unless an option names its place, or the configuration already refers to its environment variable.
 *
 * @param before the configuration as this command found it
 */
export function createSecrets(
  { out, terminal }: InitOptions,
  env: Environment,
  files: Draft["secrets"],
  before: ReturnType<Draft["written"]> | undefined,
): Secrets {
  const folder = dirname(resolve(out));
  const typed = new Map<string, string>();
  const variablesInUse = new Set(JSON.stringify(before ?? "").match(/(?<=\$\{env:)\w+/g));
  const valueIn = (variable: string): string | undefined =>
    (Object.hasOwn(env, variable) && bareValue(env[variable] ?? "")) || typed.get(variable);

  function fromFile(path: string): Chosen {
    const reference = fileReference(path);
    const found = readReference(reference, { env, folder }) ?? { message: "The file name contains }", fix: "Rename the file" };
    if ("secret" in found) return { value: found.secret.reveal(), reference };
    throw new Failure("failed", found.message, { hint: found.fix });
  }

  async function ask(variable: string, key: string, question: string, otherwise?: string): Promise<string> {
    const hint = `export ${variable}=… and try again, or use --password-file: no option takes the ${key} itself`;
    if (!terminal && otherwise === undefined) throw noTerminal(`The environment variable ${variable} is not set`, hint);
    const value = (await terminal?.askSecret(`  The ${key} ${question}: `)) || otherwise;
    if (value === undefined) throw new Failure("failed", `No ${key} was given`, { hint });
    return value;
  }

  async function fromVariable(variable: string, key: string): Promise<Chosen> {
    if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(variable)) {
      // The text is not repeated, because it may be the password.
      throw new Failure("usage", "That is not the name of an environment variable", {
        hint: `Enter a variable name such as ${ofBmcs}, not the password`,
      });
    }
    if (valueIn(variable) === undefined) typed.set(variable, await ask(variable, key, "(not shown, and not saved)"));
    return { value: valueIn(variable) ?? "", reference: `\${env:${variable}}` };
  }

  /** The password in `defaults.bmc`, if it can be read here. */
  function fromDefaults(): Chosen | undefined {
    const reference = at(before?.settings, "defaults", "bmc", "password");
    const found = typeof reference === "string" ? readReference(reference, { env, folder }) : undefined;
    return found && "secret" in found ? { value: found.secret.reveal(), reference: String(reference) } : undefined;
  }

  /** The secret that needs no typing, with its place in words. */
  function findOffer(variable: string, stem: string, usual: Chosen | undefined): { value: string; place: string } | undefined {
    const exported = valueIn(variable);
    if (exported !== undefined) return { value: exported, place: `$${variable}` };
    if (usual) return { value: usual.value, place: "defaults.bmc" };
    return existsSync(resolve(folder, stem)) ? { value: fromFile(stem).value, place: `the file ${stem}` } : undefined;
  }

  return {
    typed,
    async choose({ key, passwordEnv, passwordFile, previous, variable }) {
      if (passwordEnv !== undefined) return fromVariable(passwordEnv, key);
      if (passwordFile !== undefined) return fromFile(pathFrom(folder, absolute(passwordFile, { env, folder: "." })));
      const stem = variable.toLowerCase().replaceAll("_", "-");
      const usual = variable === ofBmcs ? fromDefaults() : undefined;
      const offer = findOffer(variable, stem, usual);
      if (!offer && previous !== undefined) {
        const answer = await ask(variable, key, "(not shown), or Enter to use the previous password for all other BMCs", "");
        const value = answer || previous;
        return { value, reference: files.refer(stem, value), ...(answer === "" && { isForAll: true }) };
      }
      const value = await ask(variable, key, offer ? `(not shown), or Enter to use ${offer.place}` : "(not shown)", offer?.value);
      if (value === usual?.value) return usual;
      if (variablesInUse.has(variable) && value === valueIn(variable)) return fromVariable(variable, key);
      return { value, reference: files.refer(stem, value) };
    },
    forget(value) {
      files.forget(value);
      for (const [variable, known] of typed) if (known === value) typed.delete(variable);
    },
  };
}
