export type { DiskSpaceOptions } from "./disk-space.ts";
export { openEmbeddedFiller } from "./filler.ts";
export type { StoreFolder, StoreInspection } from "./inspect.ts";
export { inspectStore, inspectStoreFolder } from "./inspect.ts";
export { withLeasesInMemory } from "./leases.ts";
export { openEmbeddedReader } from "./reader.ts";
export type { EmbeddedOptions } from "./store.ts";
export { createEmbeddedStore } from "./store.ts";
