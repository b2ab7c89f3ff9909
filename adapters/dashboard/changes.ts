import { createPause } from "#events";
import type { Board } from "../operator/port.ts";
import type { Change, ListChange } from "./message.ts";

/** Returns a function that compares each board with the one before. */
export function createChanges(): (board: Board) => Promise<Change> {
  const texts = new Map<string, string>();
  const lists = { machines: listChanges(), runs: listChanges(), questions: listChanges() };
  return async ({ machines, questions, runs, ...rest }) => {
    const parts = Object.entries(rest).filter(([name, value]) => isNew(texts, name, value));
    const found = { machines: await lists.machines(machines), runs: await lists.runs(runs), questions: await lists.questions(questions) };
    const changed = Object.entries(found).filter(([, list]) => list.order ?? list.changed.length > 0);
    return {
      ...(parts.length > 0 && { parts: Object.fromEntries(parts) }),
      ...(changed.length > 0 && { lists: Object.fromEntries(changed) }),
    };
  };
}

/** Remembers a value, and says whether it differs from the last one with this key. */
function isNew(texts: Map<string, string>, key: string, value: unknown): boolean {
  const text = JSON.stringify(value);
  if (texts.get(key) === text) return false;
  texts.set(key, text);
  return true;
}

function listChanges() {
  const texts = new Map<string, string>();
  let order: readonly string[] = [];
  return async <Item extends { readonly id: string }>(items: readonly Item[]): Promise<ListChange<Item>> => {
    const pause = createPause();
    const changed: Item[] = [];
    for (const [index, item] of items.entries()) {
      if (index % 256 === 255) await pause();
      if (isNew(texts, item.id, item)) changed.push(item);
    }
    if (items.length === order.length && items.every(({ id }, index) => id === order[index])) return { changed };
    order = items.map(({ id }) => id);
    for (const gone of new Set(texts.keys()).difference(new Set(order))) texts.delete(gone);
    return { changed, order };
  };
}
