export { normaliseHost } from "../url-host.ts";
export { createInventory, finderOf } from "./inventory.ts";
export { type ImportedNode, importNightwatch } from "./nightwatch.ts";
export type { Machine, Role, Trust } from "./port.ts";
