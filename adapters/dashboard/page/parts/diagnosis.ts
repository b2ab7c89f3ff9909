import type { Diagnosis } from "../../../operator/port.ts";
import { capital } from "../words.ts";
import { type Line, lines } from "./lines.ts";
import { html, type View } from "./marks.ts";

/** Why a machine does not serve: the cause with the next step, and then the evidence. */
export function diagnosisLines({ evidence, lasting, next, since, summary }: Diagnosis): View {
  const below = html`${next.hands && html`<p>Manual step: ${next.hands}</p>`}${next.command && html`<code>${next.command}</code>`}`;
  const cause: Line = {
    key: "cause",
    at: Date.parse(since),
    is: lasting ? "fault" : "look",
    what: capital(summary),
    below: lasting && below,
  };
  const clues = evidence.map(({ at, source, text }): Line => ({ key: text, at: Date.parse(at), is: "look", what: text, more: source }));
  return lines("Diagnosis", [cause, ...clues], lasting ? undefined : "may be temporary");
}
