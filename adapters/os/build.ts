import type { TalosOrigin } from "./talos-facts.ts";
import type { Talos } from "./talos-port.ts";

/** What the Talos of a machine is made of, whatever its version. What is absent is not known. */
export type Build = TalosOrigin & {
  /** `null` for an image that no Image Factory has built. */
  readonly schematic: string | null;
  /** As Talos names them, without `siderolabs/`. */
  readonly extensions?: readonly string[];
  readonly arch?: string;
};

/** Reads what a machine runs. It needs os:admin. */
export async function readBuild(os: Talos, signal?: AbortSignal): Promise<Build> {
  const [{ arch }, schematic = null, extensions, origin] = await Promise.all([
    os.version(signal),
    os.schematic(signal),
    os.extensions(signal),
    os.origin?.(signal),
  ]);
  // Talos lists the index of all kernel modules as one more extension.
  const names = extensions.flatMap(({ name }) => (name === "modules.dep" ? [] : name));
  return { ...origin, schematic, extensions: names.toSorted(), ...(arch !== undefined && { arch }) };
}
