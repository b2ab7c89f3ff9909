/** The word that fits a count: `plural(2, "machine")` is `machines`, and `plural(2, "is", "are")` is `are`. */
export const plural = (count: number, one: string, many = `${one}s`): string => (count === 1 ? one : many);

/** A count with its noun, such as `2 machines`. */
export const counted = (count: number, one: string, many?: string): string => `${count} ${plural(count, one, many)}`;

/** The first `most` items in their given order, and how many more there are: `a, b and 3 more`, or `a; b; and 3 more`. */
export function abridged(items: readonly string[], most: number, separator: ", " | "; " = ", "): string {
  const shown = items.slice(0, most).join(separator);
  if (items.length <= most) return shown;
  return `${shown}${separator === ", " ? " " : separator}and ${items.length - most} more`;
}

const maxNamed = 5;

/** The first names in alphabetical order, and how many more there are. A single further name is shorter than its count, so it is shown. */
export function listed(names: readonly string[]): string {
  return abridged(names.toSorted(), names.length === maxNamed + 1 ? names.length : maxNamed);
}
