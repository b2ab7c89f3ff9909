import { hostOf, isLoopback } from "#adapters/url-host.ts";
import { type Advice, type ConfigChoice, type ConfigRequest, defaultConfig } from "./config-hooks.ts";
import { Failure } from "./failure.ts";
import { targetOf } from "./logins.ts";
import type { Shell } from "./shell.ts";

/** The default of `--config` in the help of commands that act on the service. */
export const siteDefault = "(default: lightsout.yaml; in the service's setup folder, that of the service)";

type Request = Omit<ConfigRequest, "servedSite">;

/** Chooses the configuration, and leaves the warnings and a denial to the caller. */
export async function findConfig(shell: Shell, request: Request): Promise<ConfigChoice> {
  const servedSite = (): Promise<string | undefined> => askSite(shell).catch(() => undefined);
  return (await shell.hooks.chooseConfig?.({ ...request, servedSite })) ?? { file: request.given ?? defaultConfig, warnings: [] };
}

async function askSite(shell: Shell): Promise<string | undefined> {
  const { url } = targetOf(shell.hooks.env, shell.globals);
  return isLoopback(hostOf(url)) ? (await shell.client.get<{ site: string }>("/v1/whoami")).site : undefined;
}

/** Chooses the configuration and prints the warnings. Throws if this user has no access to it. */
export async function useConfig(shell: Shell, request: Request): Promise<ConfigChoice> {
  const choice = await findConfig(shell, request);
  printWarnings(shell, choice);
  if (choice.denied) throw denial(choice.denied);
  return choice;
}

export const denial = ({ fix, message }: Advice): Failure => new Failure("failed", message, { code: "LO_SERVICE_ACCESS", hint: fix });

export const warningTexts = ({ warnings }: ConfigChoice): string[] => warnings.map(({ fix, message }) => `${message}. ${fix}`);

/** Warnings go to standard error, so that they change no output that a script reads. */
export function printWarnings(shell: Shell, choice: ConfigChoice): void {
  for (const text of warningTexts(choice)) shell.hooks.err(`Warning: ${text}`);
}
