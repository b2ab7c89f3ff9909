export { normaliseHost } from "../url-host.ts";
export { createInventory } from "./inventory.ts";
export { type ImportedNode, importNightwatch } from "./nightwatch.ts";
export { finderOf, type Machine, type Role, type Trust } from "./port.ts";
