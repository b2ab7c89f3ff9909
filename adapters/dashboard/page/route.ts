import { computed, signal } from "@preact/signals";
import { path } from "./api.ts";

const hash = signal(location.hash);

addEventListener("hashchange", () => {
  hash.value = location.hash;
  scrollTo(0, 0);
  document.querySelector("main")?.focus({ preventScroll: true });
});

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** The parts of an address such as `#/machines/gpu-02` or `#/runs?q=failed`. */
export const route = computed(() => {
  const [, view = "", id = "", query] = /^#\/([^/?]*)\/?([^?]*)\??(.*)/.exec(hash.value) ?? [];
  return { view, id: decoded(id), query: new URLSearchParams(query) };
});

/** Changes the address without a new entry in the browser's history. */
export function replaceAddress(next: string): void {
  hash.value = next;
  history.replaceState(null, "", next);
}

/** Keeps a filter in the address, so that it can be shared and survives a reload. */
export function setQuery(changes: Readonly<Record<string, string>>): void {
  const { query, view } = route.value;
  const next = new URLSearchParams(Object.entries({ ...Object.fromEntries(query), ...changes }).filter(([, value]) => value !== ""));
  replaceAddress(`#/${view}${next.size > 0 ? `?${next}` : ""}`);
}

/** The address of a machine. */
export const toMachine = (name: string): string => path`#/machines/${name}`;
/** The address of a run. */
export const toRun = (id: string): string => path`#/runs/${id}`;

/** The views of the navigation. `key` follows `g` on the keyboard. */
export const views = [
  { view: "", name: "Now", key: "n", mark: "now" },
  { view: "machines", name: "Machines", key: "m", mark: "machines" },
  { view: "runs", name: "Runs", key: "r", mark: "runs" },
  { view: "functions", name: "Functions", key: "f", mark: "function" },
  { view: "capacity", name: "Capacity", key: "c", mark: "asleep" },
  { view: "report", name: "Report", key: "o", mark: "report" },
] as const;
