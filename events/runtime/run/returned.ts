// Carries a handler's text to the caller of `step.invoke`. The text that a run shows is masked and shortened, so it is no data.
import { hasPlaceholder, type SiteSecrets } from "../../bus/secrets.ts";
import { type Entry, type Fact, longestText, TooBigError } from "../../runs/journal.ts";
import { endingText, outcomeOfEnd } from "../../runs/outcome.ts";
import type { RunContext } from "../context.ts";
import type { ChildEnd } from "./children.ts";
import { secretsOf } from "./masking.ts";

/** Writes a record with a result. If the store refuses its size, writes the record with the store's reason instead. */
export async function storeResult(whole: () => Promise<unknown>, instead: (whyLost: string) => Promise<unknown>): Promise<void> {
  try {
    await whole();
  } catch (error) {
    if (!(error instanceof TooBigError)) throw error;
    await instead(error.message);
  }
}

/** Appends a run's last entry. An invoked run also stores its whole text, if the shown text may differ. */
export async function appendFinished(
  { event, journal, runtime, spec }: RunContext,
  fact: Extract<Fact, { is: "finished" }>,
): Promise<void> {
  const isWanted = event.lsinvoked !== undefined && fact.status === "ok";
  const whole = isWanted ? endingText({ detail: fact.reason ?? "", result: fact.result ?? "" }) : "";
  const text = secretsOf(runtime, spec).seal(whole);
  if (text.length < longestText && !hasPlaceholder(text)) return void (await journal.append(fact));
  await storeResult(
    () => journal.append({ ...fact, returned: { text, masked: text !== whole } }),
    (whyLost) => journal.append({ ...fact, returned: { whyLost } }),
  );
}

/** Returns the text that a successful run has returned, or why that text is not available. */
export function returnedBy(finished: Extract<Entry, { is: "finished" }>, secrets: SiteSecrets): Pick<ChildEnd, "result" | "whyLost"> {
  const { returned } = finished;
  if (returned) return "whyLost" in returned ? returned : { result: returned.masked ? secrets.unseal(returned.text) : returned.text };
  const shown = endingText(outcomeOfEnd(finished));
  const isAltered = hasPlaceholder(shown) || (shown.length >= longestText && shown.includes("…"));
  return isAltered
    ? { whyLost: `Lightsout 0.8.0 stored only ${longestText} characters of a result, without its secrets` }
    : { result: shown };
}
