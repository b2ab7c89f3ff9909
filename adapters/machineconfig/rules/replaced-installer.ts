import { factoryInstallerIn, isStockInstaller, publicFactory, repositoryOf, versionPlaceholder } from "#events";
import type { Stated } from "../port.ts";
import { type ConfigProblem, warning } from "./rule.ts";

/** Warns if the installer of a base or a patch has something that lightsout.yaml does not declare: a blank machine would not get it. */
export function replacementProblems(given: string | undefined, declaration: Stated & { readonly stated?: Stated }): ConfigProblem[] {
  const stated = declaration.stated ?? declaration;
  if (given === undefined || isStockInstaller(given) || stated.installer !== undefined) return [];
  const named = factoryInstallerIn(given);
  const { platform = "metal", registry, schematic, secureBoot } = named ?? {};
  const keys = named
    ? [
        secureBoot && stated.secureBoot === undefined && "secureBoot: true",
        platform !== "metal" && stated.platform === undefined && `platform: ${platform}`,
        registry !== publicFactory && stated.registry === undefined && `registry: ${registry}`,
        stated.schematic === undefined && schematic !== declaration.schematic && `schematic: ${schematic}`,
      ].filter(Boolean)
    : [`installer: "${repositoryOf(given)}:${versionPlaceholder}"`];
  if (keys.length === 0) return [];
  const message = `The base or a patch names ${given}, and a blank machine would get another installer`;
  return [warning("installer-changed", "machine.install.image", message, `To keep it, write under talos: ${keys.join(", ")}`)];
}
