import { signal } from "@preact/signals";
import { html, type View } from "./marks.ts";

/** The dialog that is open. */
export const dialog = signal<View>();

const show = (element: HTMLDialogElement | null) => queueMicrotask(() => element?.isConnected && element.showModal());

/** Closes the dialog. The browser then returns the focus to where it was. */
export function closeDialog(): void {
  document.querySelector("dialog")?.close();
  dialog.value = undefined;
}

const closed = ({ target }: { target: Element }) => target.isConnected && closeDialog();

/** Opens a modal dialog. */
export function openDialog(title: string, body: View): void {
  dialog.value = html`<dialog key=${title} ref=${show} aria-labelledby="dialog-title" onClose=${closed}>
    <div class="spread"><h2 id="dialog-title">${title}</h2><button class="btn-text" onClick=${closeDialog}>Close</button></div>
    ${body}
  </dialog>`;
}
