import { happening, type Kept, kept } from "./kept.ts";

/** Open defects. These histories are expected to fail. Move a history to `mended` when its defect is fixed. */
export const known: readonly Kept[] = [
  {
    ...kept(
      "a power cycle that was ordered while the cluster's API was away knows no boot id, and misses a start by hand",
      "no machine is started anew twice for one reason",
      [
        happening(600, "the API is away", "worker-1", 900),
        happening(660, "loses power", "worker-1"),
        happening(720, "on", "worker-1"),
        happening(780, "cycle", "worker-1"),
        happening(840, "presses its button", "worker-1"),
      ],
    ),
    outlets: true,
    days: 0.05,
  },
];
