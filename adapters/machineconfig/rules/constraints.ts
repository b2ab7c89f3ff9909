import { at, type Document, isMap, pathIn } from "../documents.ts";
import type { Form } from "../forms.ts";
import { type ConfigProblem, error, isSet, type Rule, type Subject } from "./rule.ts";

/** Judges one value that is written in a configuration. */
export type Constraint = (value: unknown, path: string, subject: Subject) => readonly ConfigProblem[];

/**
 * Makes a rule from constraints by place. A place is the kind of a document and keys, or keys of the v1alpha1 document; `*` stands for
 * every item of a list. Spaces separate several places.
 */
export function ruleOf(constraints: Readonly<Record<string, readonly Constraint[]>>): Rule {
  const rows = Object.entries(constraints).flatMap(([places, all]) =>
    places.split(" ").map((place) => {
      const keys = place.split(".");
      return { kind: /^[A-Z]/.test(place) ? keys.shift() : undefined, keys, all };
    }),
  );
  return (subject) =>
    subject.documents.flatMap((document) =>
      rows
        .filter(({ kind }) => kind === document.kind)
        .flatMap(({ all, keys }) =>
          found(document, keys, pathIn(document)).flatMap(([value, path]) => all.flatMap((constraint) => constraint(value, path, subject))),
        ),
    );
}

function found(value: unknown, [key, ...rest]: readonly string[], path: string): [unknown, string][] {
  if (value === undefined || value === null || value === "") return [];
  if (key === undefined) return [[value, path]];
  if (key !== "*") return found(at(value, key), rest, path === "" ? key : `${path}.${key}`);
  return Array.isArray(value) ? value.flatMap((item, index) => found(item, rest, `${path}[${index}]`)) : [];
}

/** The map has a value under one of these keys. Dots separate nested keys. */
export const needs =
  (...keys: readonly string[]): Constraint =>
  (value, path) =>
    !isMap(value) || keys.some((key) => isSet(at(value, ...key.split("."))))
      ? []
      : [error("value-missing", path, `Talos needs ${keys.join(" or ")} here`, "Add the missing key")];

/** The scalar has this form. */
export const is =
  (...[wanted, fits]: Form): Constraint =>
  (value, path) =>
    typeof value === "object" || fits(String(value)) ? [] : [error("value-wrong", path, "Talos refuses this value", `Write ${wanted}`)];

/** The scalar is one of these words. */
export const oneOf = (...words: readonly string[]): Constraint => is(`one of ${words.join(", ")}`, (text) => words.includes(text));

/** Talos refuses a map for which `wrong` holds. */
export const refuses =
  (what: string, fix: string, wrong: (map: Document, subject: Subject) => unknown): Constraint =>
  (value, path, subject) =>
    isMap(value) && wrong(value, subject) ? [error("value-wrong", path, `Talos refuses ${what}`, fix)] : [];

/** The map has at most one of two keys. */
export const notBoth = (one: string, other: string): Constraint =>
  refuses(`${one} together with ${other}`, "Keep one", (map) => isSet(map[one]) && isSet(map[other]));

/** No two items of the list have the same value under this key. */
export const unique =
  (key: string): Constraint =>
  (list, path) =>
    Array.isArray(list) && new Set(list.map((item) => at(item, key) || 0)).size < list.length
      ? [error("value-wrong", path, `Talos refuses two items with the same ${key}`, "Keep one; a patch appends to this list")]
      : [];

/** The constraints apply only where the condition holds. */
export const when =
  (holds: (value: unknown, subject: Subject) => unknown, ...constraints: readonly Constraint[]): Constraint =>
  (value, path, subject) =>
    holds(value, subject) ? constraints.flatMap((constraint) => constraint(value, path, subject)) : [];
