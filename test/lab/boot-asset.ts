import type { TalosSlot } from "./talos-storage.ts";

/** The kinds of files that Talos is booted from. */
export type BootAssetKind = "kernel" | "initramfs" | "image";

/** A small boot asset that describes itself, so that the simulated machine starts what it has loaded. */
export function bootAsset(kind: BootAssetKind, { version, schematic }: TalosSlot): Buffer {
  const head = Buffer.from(`lab ${kind} ${version} ${schematic ?? "none"}\n`);
  return Buffer.concat([head, Buffer.alloc(16_384 - head.length, ".")]);
}

/** Reads which system the bytes start. Returns `undefined` if they are not such an asset. */
export function readBootAsset(kind: BootAssetKind, bytes: Buffer): TalosSlot | undefined {
  const [, found, version, schematic] = /^lab (\w+) (\S+) (\S+)\n/.exec(bytes.subarray(0, 200).toString("latin1")) ?? [];
  if (found !== kind || version === undefined) return undefined;
  return { version, schematic: schematic === "none" ? undefined : schematic };
}
