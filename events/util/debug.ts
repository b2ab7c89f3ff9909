import { channel } from "node:diagnostics_channel";

/** Debug messages go to a channel of the process, so that adapters need no logger. The log subscribes at level `debug`. */
export const debugChannel = channel("lightsout:debug");

/** Logs at level `debug`. Pass only names, codes and numbers: never a header, a body, an argument or a configured URL. */
export function debug(message: () => string): void {
  if (debugChannel.hasSubscribers) debugChannel.publish(message());
}

/** Logs how `work` ends and how long it takes, and returns it unchanged. */
export function traced<Result>(what: string, work: Promise<Result>, summarize?: (result: Result) => string | number): Promise<Result> {
  if (!debugChannel.hasSubscribers) return work;
  const began = performance.now();
  const log = (end: string | number): void => debug(() => `${what}: ${end} in ${Math.round(performance.now() - began)} ms`);
  work.then(
    (result) => log(summarize?.(result) ?? "ok"),
    (error: unknown) => log(`failed (${errorCodes(error)})`),
  );
  return work;
}

/** The codes of an error and its cause. Their messages may quote what was sent. */
export function errorCodes(error: unknown): string {
  const chain = [error, error instanceof Error && error.cause].filter((one) => one instanceof Error);
  return chain.map((one) => ("code" in one && typeof one.code === "string" ? one.code : one.name)).join(", ");
}
