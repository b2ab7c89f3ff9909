export type { DiskSpaceOptions } from "./disk-space.ts";
export type { StoreFolder, StoreInspection } from "./inspect.ts";
export { inspectStore, inspectStoreFolder } from "./inspect.ts";
export type { EmbeddedOptions } from "./store.ts";
export { createEmbeddedStore } from "./store.ts";
