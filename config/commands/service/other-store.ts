import { existsSync } from "node:fs";
import { ownerOf } from "#adapters/embedded/lock.ts";
import { loadConfig } from "../../load.ts";
import type { Config } from "../../schema/schema.ts";
import type { Environment } from "../../schema/secret.ts";
import { service } from "./host.ts";

/**
 * A warning if this host's service seems to use another store for the site, as in the folder from which the service was installed. This is
 * not certain enough for a refusal: most users cannot read the service's configuration, and a spare store may be intended.
 */
export function otherStoreWarning({ site, store }: Config, env: Environment): { message: string; fix: string } | undefined {
  if (store.kind !== "embedded" || env.STATE_DIRECTORY || !existsSync(service.unit) || ownerOf(store.path) !== undefined) return undefined;
  const installed = readServiceConfig(env);
  if (installed && installed.site !== site) return undefined;
  if (installed?.store.kind === "embedded" && installed.store.path === store.path) return undefined;
  return {
    message: `${store.path} may be out of date or unused, because the Lightsout service on this host has its own store`,
    fix: "To use the service's store, see docs/getting-started/install.md#run-a-command-as-the-service",
  };
}

/** The same warning as a member of a command's result. */
export function storeWarnings(config: Config, env: Environment): { warnings?: readonly string[] } {
  const warning = otherStoreWarning(config, env);
  return warning ? { warnings: [`${warning.message}. ${warning.fix}`] } : {};
}

function readServiceConfig(env: Environment): Config | undefined {
  try {
    const offline = { onReference: () => undefined };
    return loadConfig(service.config, { env: { ...env, STATE_DIRECTORY: service.stateFolder }, offline }).config;
  } catch {
    return undefined;
  }
}
