import type { Kept } from "./kept.ts";

/** Open defects. These histories are expected to fail. Move a history to `mended` when its defect is fixed. */
export const known: readonly Kept[] = [];
