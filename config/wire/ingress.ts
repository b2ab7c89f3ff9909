import { hostname } from "node:os";

/** The name that events record for the interface through which they arrived. */
export const ingressName = (kind: string): string => `${kind}@${hostname()}`;
