import { vi } from "vitest";

/** Repeats a check in real time until it no longer throws, and returns its result. The limit allows for a very busy host. */
export const eventually = <Result>(check: () => Result | Promise<Result>) => vi.waitFor(check, { timeout: 120_000, interval: 5 });
