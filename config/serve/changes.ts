import { type FunctionSpec, listed, plural } from "#events";
import { isRunbookId } from "#functions/shared/rules/descriptions.ts";
import { Secret } from "../schema/secret.ts";

/** Whether two parts of configurations are equal, including their secrets. */
export function same(one: unknown, other: unknown): boolean {
  if (one instanceof Secret && other instanceof Secret) return one.reveal() === other.reveal();
  if (typeof one !== "object" || typeof other !== "object" || one === null || other === null) return Object.is(one, other);
  const [mine, theirs] = [Object.entries(one), new Map(Object.entries(other))];
  return mine.length === theirs.size && mine.every(([key, value]) => theirs.has(key) && same(value, theirs.get(key)));
}

/** Describes for the log what changes from `before` to `now`. Empty if they are equal. */
export function changesOf<Config extends { readonly machines: readonly { readonly name: string }[] }>(
  before: Config,
  now: Config,
): string[] {
  const { machines: had, ...others } = before;
  const { machines: has, ...rest } = now;
  const [old, fresh] = [byName(had), byName(has)];
  const named = (what: string, names: readonly string[]) => (names.length === 0 ? [] : [`${what} ${listed(names)}`]);
  const keys = [...new Set([...Object.keys(others), ...Object.keys(rest)])];
  const values = [new Map<string, unknown>(Object.entries(others)), new Map<string, unknown>(Object.entries(rest))] as const;
  return [
    ...named(
      "adds",
      [...fresh.keys()].filter((name) => !old.has(name)),
    ),
    ...named(
      "removes",
      [...old.keys()].filter((name) => !fresh.has(name)),
    ),
    ...named(
      "changes",
      [...fresh].filter(([name, machine]) => old.has(name) && !same(machine, old.get(name))).map(([name]) => name),
    ),
    ...named(
      "changes",
      keys.filter((key) => !same(values[0].get(key), values[1].get(key))),
    ),
  ];
}

/** Like `changesOf`, for the site's own functions. */
export function functionChanges(before: readonly FunctionSpec[], now: readonly FunctionSpec[]): string[] {
  const [old, fresh] = [digestsOf(before), digestsOf(now)];
  const added = [...fresh.keys()].filter((id) => !old.has(id));
  const removed = [...old.keys()].filter((id) => !fresh.has(id));
  const changes = {
    "adds the": added.filter((id) => !isRunbookId(id)),
    "replaces the built-in": added.filter(isRunbookId),
    "removes the": removed.filter((id) => !isRunbookId(id)),
    "restores the built-in": removed.filter(isRunbookId),
    "changes the code of the": [...fresh.keys()].filter((id) => old.has(id) && old.get(id) !== fresh.get(id)),
  };
  return Object.entries(changes).flatMap(([what, ids]) =>
    ids.length === 0 ? [] : `${what} ${plural(ids.length, "function")} ${listed(ids)}`,
  );
}

const digestsOf = (functions: readonly FunctionSpec[]): Map<string, string | undefined> =>
  new Map(functions.filter(({ own }) => own).map(({ digest, id }) => [id, digest]));

const byName = <Machine extends { readonly name: string }>(machines: readonly Machine[]) =>
  new Map(machines.map((machine) => [machine.name, machine]));
