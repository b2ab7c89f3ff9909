import { memoize } from "../util/memoize.ts";

/** The public Image Factory. */
export const publicFactory = "factory.talos.dev";

/** Stands for the version of Talos in the name of a site's own installer. */
export const versionPlaceholder = "{version}";

/** What the name of an Image Factory's installer says. */
export interface FactoryInstaller {
  readonly registry: string;
  /** Absent in the older form of the name, `installer`. */
  readonly platform?: string | undefined;
  readonly secureBoot: boolean;
  readonly schematic: string;
}

/** Reads a name such as `factory.talos.dev/nocloud-installer-secureboot/<schematic>:v1.13.9`; `undefined` for any other image. */
export const factoryInstallerIn = (image = ""): FactoryInstaller | undefined => readName(image) ?? undefined;

// A fleet has few names, and each is read for every machine.
const readName = memoize((image: string): FactoryInstaller | null => {
  const [, registry, platform, secureBoot, schematic] =
    /^(.{1,255})\/(?:([A-Za-z0-9-]{1,40})-)?installer(-secureboot)?\/([0-9a-f]{64})(?:[:@]|$)/.exec(image) ?? [];
  if (registry === undefined || schematic === undefined) return null;
  return { registry, platform, secureBoot: secureBoot !== undefined, schematic };
}, 1000);

/** The name of an Image Factory's installer. */
export const factoryInstaller = ({ platform = "metal", registry, schematic, secureBoot }: FactoryInstaller, version: string): string =>
  `${registry}/${platform}-installer${secureBoot ? "-secureboot" : ""}/${schematic}:${version}`;

/** The name of an image without its tag and digest. */
export const repositoryOf = (image: string): string => image.replace(/@.*$/, "").replace(/:[^:/]*$/, "");

/** Whether this is Sidero's installer without a schematic. `talosctl gen config` writes it, whatever a machine runs. */
export const isStockInstaller = (image: string): boolean => repositoryOf(image) === "ghcr.io/siderolabs/installer";
