import { encodeToken } from "./store.ts";

/** The key, in the bucket `seen`, of what is remembered of a machine's troubles. */
export const healthKey = (machine: string): string => `health.${encodeToken(machine)}`;

export const isHealthKey = (key: string): boolean => key.startsWith("health.");
