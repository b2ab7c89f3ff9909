export { createRedfishPower } from "./power.ts";
export { probeRedfish } from "./root.ts";
export type { RedfishOptions } from "./session.ts";
