const maxNamed = 5;
/** The first names in alphabetical order, and how many more there are. */
export function listed(names: readonly string[]): string {
  const more = names.length - maxNamed;
  const sorted = names.toSorted();
  return more <= 1 ? sorted.join(", ") : `${sorted.slice(0, maxNamed).join(", ")} and ${more} more`;
}
