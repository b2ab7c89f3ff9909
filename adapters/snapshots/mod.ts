export { createFolderSnapshots } from "./folder.ts";
export type { Keep } from "./retention.ts";
export { isOfSite } from "./snapshots.ts";
