import { h } from "preact";
import { useState } from "preact/hooks";
import type { AttentionEntry, ProblemHelp } from "#events";
import { path, useRead } from "../api.ts";
import { html, type View } from "./marks.ts";

/** The troubleshooting entry of a problem, which is loaded when you open it. */
export const troubleshooting = ({ help, kind }: AttentionEntry): View => help && kind && h(Troubleshooting, { kind });

function Troubleshooting({ kind }: { readonly kind: string }): View {
  const [isOpen, setOpen] = useState(false);
  // Counted, so that opening it again retries a request that failed.
  const [toggles, setToggles] = useState(0);
  const { data, error } = useRead<ProblemHelp>(isOpen ? path`v1/problem-kinds/${kind}` : undefined, String(toggles));
  const toggle = ({ target }: { target: HTMLDetailsElement }): void => {
    setOpen(target.open);
    setToggles(toggles + 1);
  };
  return html`<details class="help" onToggle=${toggle}><summary>Troubleshooting</summary>${data ? helpText(data) : error}</details>`;
}

function helpText({ causes, meaning, notes, steps }: ProblemHelp): View {
  return html`<p>${meaning}</p>
    <p>Likely causes: ${causes}</p>
    ${steps.map(({ command, text }) => (command ? html`<p>${text}:</p><code>${command}</code>` : html`<p>${text}.</p>`))}
    ${notes && html`<p>${notes.join(" ")}</p>`}`;
}
