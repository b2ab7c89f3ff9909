import type { Accepted } from "#events";
import type { NotifierContext } from "./context.ts";

export const repeatedText = "This command was already handled, so it was not repeated.";
/** How long the reply to an order waits for the end of its run, to tell of a refusal. */
const refusalMs = 2000;

/** The reply to a command that starts a run. */
export async function replyToOrder(
  what: string,
  { repeated, runs: [run = ""], waits = [] }: Accepted,
  context: NotifierContext,
): Promise<string[]> {
  if (repeated) return [repeatedText];
  await context.runtime.clock.sleep(refusalMs);
  const summary = (await context.operator.run(run).catch(() => undefined))?.summary;
  return [summary ? `${what}, ${summary.status}: ${summary.reason}` : `${what} is queued.`, ...waits];
}
