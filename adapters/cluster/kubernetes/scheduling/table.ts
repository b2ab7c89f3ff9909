import { isSameJson } from "#events";
import { textAt } from "../json.ts";

/** An object of the API, as its name and what is kept of it. */
export type Row<T> = readonly [name: string, kept: T | undefined];

/** What is kept of one collection, by `name` or `namespace/name`. */
export interface Table<T> {
  readonly path: string;
  readonly rows: ReadonlyMap<string, T>;
  /** Scaling works without it. Roles of earlier releases do not grant it. */
  readonly optional: boolean;
  /** False until the first `replace`, and after `forget`. */
  isRead(): boolean;
  /** Removes all objects, because they cannot be read. */
  forget(): void;
  /** Returns the value that the table has, if the object has not changed. */
  convert(object: unknown): Row<T>;
  /** Adds, replaces or removes one object. */
  set(row: Row<T>): void;
  /** Replaces all objects. */
  replace(rows: readonly Row<T>[]): void;
  /** The objects that have this key. */
  find(key: string): T[];
}

/** Creates an empty table. */
export function createTable<T>(options: {
  path: string;
  optional?: true;
  /** Called when `isRead` changes. */
  toggled?(): void;
  /** Returns `undefined` for an object that does not matter. */
  keep(object: unknown): T | undefined;
  /** The keys under which `find` returns an object. */
  keys?(kept: T): readonly string[];
  /** Called with the old and with the new value of an object that has changed. */
  touched(kept: T, name: string): void;
}): Table<T> {
  const { keep, keys = () => [], optional = false, path, toggled, touched } = options;
  const rows = new Map<string, T>();
  const index = new Map<string, Set<T>>();
  const set = ([name, kept]: Row<T>) => {
    const before = rows.get(name);
    if (before === kept) return;
    if (before !== undefined) {
      rows.delete(name);
      for (const key of keys(before)) if (index.get(key)?.delete(before) && index.get(key)?.size === 0) index.delete(key);
      touched(before, name);
    }
    if (kept === undefined) return;
    rows.set(name, kept);
    for (const key of keys(kept)) index.set(key, (index.get(key) ?? new Set<T>()).add(kept));
    touched(kept, name);
  };
  let isRead = false;
  const replace = (all: readonly Row<T>[], read: boolean) => {
    const names = new Set(all.map(([name]) => name));
    for (const name of rows.keys()) if (!names.has(name)) set([name, undefined]);
    for (const row of all) set(row);
    if (isRead !== read) toggled?.();
    isRead = read;
  };
  return {
    path,
    optional,
    isRead: () => isRead,
    forget: () => replace([], false),
    rows,
    set,
    convert(object) {
      const [namespace, name] = [textAt(object, "metadata", "namespace"), textAt(object, "metadata", "name")];
      const key = namespace ? `${namespace}/${name}` : name;
      const [before, kept] = [rows.get(key), name ? keep(object) : undefined];
      // Comparing here, page by page, keeps `replace` from blocking the process.
      return [key, before !== undefined && isSameJson(before, kept) ? before : kept];
    },
    replace: (all) => replace(all, true),
    find: (key) => [...(index.get(key) ?? [])],
  };
}
