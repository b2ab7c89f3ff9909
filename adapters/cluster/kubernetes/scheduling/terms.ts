import type { Term, Toleration } from "../../../scheduling/port.ts";
import { field, items, strings, textAt, texts } from "../json.ts";

export const hostname = "kubernetes.io/hostname";

const requirement = (one: unknown): Term[number] => ({
  key: textAt(one, "key"),
  operator: textAt(one, "operator"),
  values: texts(field(one, "values")),
});

/** Converts a NodeSelector from the API into one list of terms, or into no list if there is none. */
export function termsOf(selector: unknown): Term[][] {
  if (selector === undefined || selector === null) return [];
  const term = (one: unknown) => [...items(field(one, "matchExpressions")), ...items(field(one, "matchFields"))].map(requirement);
  return [items(field(selector, "nodeSelectorTerms")).map(term)];
}

/** The term that requires these labels. */
export const termOf = (labels: unknown): Term =>
  Object.entries(strings(labels)).map(([key, value]) => ({ key, operator: "In", values: [value] }));

/** Converts a LabelSelector from the API. */
export const labelTerm = (selector: unknown): Term => [
  ...termOf(field(selector, "matchLabels")),
  ...items(field(selector, "matchExpressions")).map(requirement),
];

/** Whether labels meet a term. */
export const hasLabels = (term: Term, labels: Readonly<Record<string, string>>): boolean =>
  term.every(({ key, operator, values }) => {
    if (operator === "Gt") return Number(labels[key] || Number.NaN) > Number(values[0]);
    if (operator === "Lt") return Number(labels[key] || Number.NaN) < Number(values[0]);
    const has = Object.hasOwn(labels, key) && (!operator.endsWith("In") || values.includes(labels[key] ?? ""));
    return has === (operator === "In" || operator === "Exists");
  });

/** The term that one Node meets. */
export const onNode = (name: string): Term => [{ key: "metadata.name", operator: "In", values: [name] }];
/** The term that every Node meets. */
export const anywhere: Term = [{ key: "metadata.name", operator: "Exists", values: [] }];

/** Joins the terms that only list values of one label, because there may be one for each Node. */
export function merged(terms: readonly Term[]): Term[] {
  const isList = (term: Term) => term.length === 1 && term[0]?.operator === "In";
  const lists = Map.groupBy(terms.filter(isList).flat(), ({ key }) => key);
  const others = new Map(terms.filter((term) => !isList(term)).map((term) => [JSON.stringify(term), term]));
  return [
    ...lists.entries().map(([key, same]) => [{ key, operator: "In", values: [...new Set(same.flatMap(({ values }) => values))].sort() }]),
    ...others.values(),
  ];
}

/** Converts tolerations of a pod, or of a request for devices. */
export const tolerationsOf = (owner: unknown): Toleration[] =>
  items(field(owner, "tolerations")).map((one) => ({
    key: textAt(one, "key"),
    effect: textAt(one, "effect"),
    ...(field(one, "operator") !== "Exists" && { value: textAt(one, "value") }),
  }));
