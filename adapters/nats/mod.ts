export type { NatsAddress } from "./dial.ts";
export { openNatsFiller } from "./filler.ts";
export type { Envelope, Ingress, IngressAnswer, IngressOptions } from "./ingress.ts";
export { openIngress } from "./ingress.ts";
export type { NatsInspection } from "./inspect.ts";
export { askRights, inspectNats } from "./inspect.ts";
export type { NatsRights } from "./rights.ts";
export type { NatsStoreOptions } from "./store.ts";
export { createNatsStore, openNatsReader } from "./store.ts";
