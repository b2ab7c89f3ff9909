import { hash } from "node:crypto";

const length = 10;

/** A short digest of some facts. Ten thousand of them, joined, fit into one record of the store. */
export const tokenOf = (...facts: readonly unknown[]): string => hash("sha256", JSON.stringify(facts), "base64url").slice(0, length);

/** Splits a string of joined tokens. */
export const tokensIn = (joined: string): string[] =>
  Array.from({ length: joined.length / length }, (_, index) => joined.slice(index * length, (index + 1) * length));
