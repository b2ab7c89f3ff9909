import { factoryInstallerIn, isAtLeast, isStockInstaller, publicFactory, repositoryOf, versionPlaceholder } from "#events";
import type { Stated } from "../port.ts";
import { emptySchematic } from "../schematic.ts";
import { type ConfigProblem, warning } from "./rule.ts";

/** Warns if the installer of a base or a patch differs from the declared one, which replaces it, in more than its version. */
export function replacementProblems(given: string | undefined, declared: string, stated: Stated): ConfigProblem[] {
  if (given === undefined || isGenerated(given) || repositoryOf(given) === repositoryOf(declared)) return [];
  const [had, gets] = [factoryInstallerIn(given), factoryInstallerIn(declared)];
  const keys =
    had && gets && stated.installer === undefined
      ? [
          had.secureBoot !== gets.secureBoot && `secureBoot: ${had.secureBoot}`,
          // The older form of the name has no platform.
          had.platform !== undefined && had.platform !== gets.platform && `platform: ${had.platform}`,
          had.registry !== gets.registry && `registry: ${had.registry}`,
          had.schematic !== gets.schematic && `schematic: ${had.schematic}`,
        ].filter(Boolean)
      : [`installer: "${repositoryOf(given)}:${versionPlaceholder}"`];
  if (keys.length === 0) return [];
  const message = `The base or a patch specifies ${given}, but a blank machine would get a different installer: ${declared}`;
  return [warning("installer-changed", "machine.install.image", message, `To keep it, set under talos: ${keys.join(", ")}`)];
}

/** Whether `talosctl gen config` writes this installer, whatever a machine runs. From 1.14 on that is the one of the empty schematic. */
const isGenerated = (image: string): boolean =>
  isStockInstaller(image) ||
  (repositoryOf(image) === `${publicFactory}/metal-installer/${emptySchematic}` && isAtLeast(image.split(":")[1], 1, 14));
