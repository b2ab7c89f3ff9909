import { h } from "preact";
import { useState } from "preact/hooks";
import { board } from "./live.ts";
import { closeDialog, dialog, openDialog } from "./parts/dialog.ts";
import { markOfRun } from "./parts/lines.ts";
import { html, mark, type View } from "./parts/marks.ts";
import { toMachine, toRun, views } from "./route.ts";

const shown = (selector: string) => [...document.querySelectorAll<HTMLElement>(selector)].filter((one) => one.checkVisibility());

/** Returns whether there is such an element. */
function focus(selector: string): boolean {
  const [first] = shown(selector);
  first?.focus();
  return first !== undefined;
}

const currentRow = () => document.activeElement?.closest("tr, li");

function moveBy(step: number): void {
  const rows = shown("[data-row]");
  const at = rows.findIndex((row) => row === document.activeElement || currentRow()?.contains(row));
  rows[Math.max(0, at + step)]?.focus();
}

const select = (shiftKey: boolean) => currentRow()?.querySelector("[data-select]")?.dispatchEvent(new MouseEvent("click", { shiftKey }));

function toQuestion(): void {
  if (focus("[data-answer]")) return;
  addEventListener("hashchange", () => requestAnimationFrame(() => focus("[data-answer]")), {
    once: true,
    signal: AbortSignal.timeout(1000),
  });
  location.hash = "#/";
}

const keys: readonly (readonly [key: string, written: string, what: string, press: () => unknown])[] = [
  ["/", "/", "Find or filter", () => focus("[data-filter]") || openFind()],
  ...views.map(({ key, name, view }) => [`g${key}`, `g ${key}`, name, () => location.assign(`#/${view}`)] as const),
  ["j", "j", "Next row; Enter opens it", () => moveBy(1)],
  ["k", "k", "Previous row", () => moveBy(-1)],
  ["x", "x", "Select the row", () => select(false)],
  ["X", "Shift x", "Select up to here", () => select(true)],
  ["q", "q", "Go to the pending approval", toQuestion],
  ["F", "Shift f", "Go to Freeze", () => focus("[data-freeze]")],
  ["Escape", "Esc", "Close, or clear", () => shown("[data-clear]").at(-1)?.click()],
  ["?", "?", "This list", openKeys],
];

let before = "";

/** Handles the keys of all views. No key sends anything: it goes to the button. */
export function onKey(event: KeyboardEvent): void {
  const { altKey, ctrlKey, key, metaKey, target } = event;
  if (altKey || ctrlKey || metaKey || dialog.value) return;
  if (target instanceof HTMLInputElement && target.type !== "checkbox") {
    if (key === "Escape") target.blur();
    if (key !== "Enter" || !target.matches("[data-filter]")) return;
    event.preventDefault();
    moveBy(1);
    return;
  }
  const [, , , press] = keys.find(([one]) => one === before + key) ?? [];
  before = key === "g" ? key : "";
  if (press) event.preventDefault();
  press?.();
}

/** Shows the list of keys. */
export function openKeys(): void {
  const rows = keys.map(
    ([, written, what]) => html`<div><dt>${written.split(" ").map((key) => html`<kbd>${key}</kbd> `)}</dt><dd>${what}</dd></div>`,
  );
  openDialog("Shortcuts", html`<dl class="keys">${rows}</dl><p class="small quiet">Shortcuts never change a machine.</p>`);
}

/** Opens the search for a machine or a run. */
export const openFind = (): void => openDialog("Find a machine or run", h(Find, {}));

function Find(): View {
  const [text, setText] = useState("");
  const { machines = [], runs = [] } = board.value ?? {};
  const has = (...parts: string[]) => parts.join(" ").toLowerCase().includes(text.trim().toLowerCase());
  const someMachines = machines.filter(({ id }) => has(id)).slice(0, 7);
  const someRuns = runs.filter((run) => has(run.id, run.function, run.key)).slice(0, 4);
  const found = [
    ...someMachines.map(({ id, says, state }) => ({ to: toMachine(id), is: state, name: id, says })),
    ...someRuns.map((run) => ({ to: toRun(run.id), is: markOfRun(run), name: run.id.slice(0, 8), says: run.says })),
  ];
  const open = (event: Event) => {
    event.preventDefault();
    closeDialog();
    location.hash = found[0]?.to ?? `#/runs?${new URLSearchParams({ q: text })}`;
  };
  return html`<form onSubmit=${open}>
    <label>Name or id<input autofocus onInput=${({ target }: { target: HTMLInputElement }) => setText(target.value)} /></label>
    ${found.map(({ is, name, says, to }) => html`<a class="found" href=${to} onClick=${closeDialog}>${mark(is)}<b>${name}</b>${says}</a>`)}
    ${found.length === 0 && html`<p class="quiet">Nothing matches “${text}”. Press Enter to search older runs.</p>`}
  </form>`;
}
