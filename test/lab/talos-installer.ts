import type { TalosSlot } from "./talos-storage.ts";

/** Hosts under `.example` stand for a site's own Image Factory, and for its registry of installers that it has built itself. */
const ofFactory = /^(factory\.talos\.dev|[a-z.-]+\.example)\/(?:([a-z-]+)-)?installer(-secureboot)?\/([0-9a-f]{64})$/;
const ofSite = /^[a-z.-]+\.example\/[a-z0-9/-]+$/;

/** What an installer image installs, or `undefined` where no registry has one with this name. */
export function installerSlot(image: string): TalosSlot | undefined {
  const [, name = "", version] = /^(.+):(v\d+\.\d+\.\d+\S*)$/.exec(image) ?? [];
  if (version === undefined) return undefined;
  const [, factory, platform = "metal", signed, schematic] = ofFactory.exec(name) ?? [];
  // From 1.14 on there is no stock installer.
  const isStock = name === "ghcr.io/siderolabs/installer" && Number(version.split(".")[1]) < 14;
  if (!factory) return isStock || ofSite.test(name) ? { version, schematic: undefined } : undefined;
  return {
    version,
    schematic,
    ...(signed && { secureBoot: true }),
    ...(platform !== "metal" && { platform }),
    ...(factory !== "factory.talos.dev" && { factory }),
  };
}
