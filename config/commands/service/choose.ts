import { existsSync, realpathSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { type Advice, type ConfigChoice, type ConfigRequest, defaultConfig } from "#adapters/cli/config-hooks.ts";
import { ownerOf } from "#adapters/embedded/lock.ts";
import { readTextSync } from "#adapters/files/read.ts";
import { shellWord } from "#events";
import { parseEnvironmentFile } from "./environment-file.ts";
import { type Host, ifPossible, type User } from "./host.ts";
import { hasService, service } from "./paths.ts";
import { ineffectiveFiles, readSiteFiles, relationToService, type SiteFiles } from "./setup-folder.ts";

/**
 * Decides which configuration and store a command uses. For the service's, it gives this process the service's secrets and state folder.
 * `--config`, `STATE_DIRECTORY` and a `serve` that runs on the folder's store all select the folder's own files.
 *
 * @param argv the command line, to repeat it in a hint
 */
export async function chooseConfig(request: ConfigRequest, host: Host, argv: readonly string[]): Promise<ConfigChoice> {
  const { given, servedSite, use } = request;
  const file = given ?? defaultConfig;
  const asGiven = { file, warnings: [] };
  // systemd sets STATE_DIRECTORY for the service itself.
  if (!hasService(host.at) || host.env.STATE_DIRECTORY) return asGiven;
  const needsSite = use === "site" || use === "optional";
  if (realPath(file) === realPath(host.at(service.config))) {
    if (needsSite) return enterService(host, argv);
    return use === "store" ? { file, warnings: [notOfService(`a store in ${service.configFolder}`, request)] } : asGiven;
  }

  const local = readSiteFiles(resolve(file), host.env);
  const relation = await relationToService(host, local, servedSite);
  if (relation === "setup" && given === undefined && !isServed(local)) {
    const warnings = ineffectiveFiles(host, local);
    return needsSite ? { ...enterService(host, argv, local), warnings } : { file, warnings };
  }
  if (use === "site" && given === undefined && !existsSync(file)) return enterService(host, argv);
  return relation === "unrelated" || use === "api" ? asGiven : { file, warnings: [notOfService(local.file, request)] };
}

const realPath = (file: string): string => ifPossible(() => realpathSync(file)) ?? resolve(file);

const isServed = ({ config }: SiteFiles): boolean => config?.store.kind === "embedded" && ownerOf(config.store.path) !== undefined;

const notOfService = (used: string, { forService }: ConfigRequest): Advice => ({
  message: `This command uses ${used}, which the service on this host does not use`,
  fix: forService ?? `To act on the service, use sudo and --config ${service.config}`,
});

function enterService(host: Host, argv: readonly string[], local?: SiteFiles): ConfigChoice {
  const file = host.at(service.config);
  const user = serviceUser(host);
  if (!host.isRoot && host.uid !== user?.uid) {
    // In an installation by hand, the configuration may belong to a person.
    if (!local && ifPossible(() => statSync(file).uid) === host.uid) return { file, warnings: [] };
    const message = `This command acts on the service, and you have no access to its files (${service.config})`;
    const otherwise = local?.site === undefined ? "" : `  (or add --config ${defaultConfig} to use this folder's file)`;
    return { file, warnings: [], denied: { message, fix: `Run: sudo lightsout ${withoutToken(argv)}${otherwise}` } };
  }
  const secrets = host.at(service.secrets);
  const variables = host.isRoot && existsSync(secrets) ? parseEnvironmentFile(readTextSync(secrets, "other")) : {};
  host.setVariables({ STATE_DIRECTORY: host.at(service.stateFolder), ...variables });
  if (!host.isRoot || !user) return { file, warnings: [] };
  host.trustUser(user);
  return { file, warnings: [], dropRoot: () => host.becomeUser(user) };
}

function serviceUser(host: Host): User | undefined {
  const { ok, output } = host.run("getent", "passwd", service.name);
  const [, , uid, gid] = output.split(":");
  return ok ? { name: service.name, uid: Number(uid), gid: Number(gid) } : undefined;
}

const withoutToken = (argv: readonly string[]): string =>
  argv
    .flatMap((word) => (word.startsWith("--token=") ? ["--token", ""] : word))
    .map((word, index, words) => (words[index - 1] === "--token" ? "<token>" : shellWord(word)))
    .join(" ");
