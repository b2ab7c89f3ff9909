// JSON of any depth. `JSON.parse` reads it, but `JSON.stringify` overflows the stack at a few thousand levels.

/** Whether a value has more than `levels` levels of objects and arrays. A circular value has. */
export function isDeeper(value: unknown, levels: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (levels === 0) return true;
  for (const item of Object.values(value)) if (isDeeper(item, levels - 1)) return true;
  return false;
}

/** `JSON.stringify` for stored or parsed JSON, which may be nested to any depth. */
export function jsonText(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch (error) {
    if (error instanceof RangeError) return withoutRecursion(value);
    throw error;
  }
}

type Pending = { readonly text: string } | { readonly value: unknown };

function withoutRecursion(root: unknown): string {
  let text = "";
  const pending: Pending[] = [{ value: root }];
  for (let next = pending.pop(); next; next = pending.pop()) {
    if ("text" in next) text += next.text;
    else for (const part of partsOf(next.value).reverse()) pending.push(part);
  }
  return text;
}

/** The outermost level of a value. */
function partsOf(value: unknown): Pending[] {
  if (typeof value !== "object" || value === null) return [{ text: JSON.stringify(value) ?? "null" }];
  const isList = Array.isArray(value);
  const members = Object.entries(value).filter(([, item]) => isList || item !== undefined);
  const inner = members.flatMap(([key, item], index): Pending[] => [
    { text: (index > 0 ? "," : "") + (isList ? "" : `${JSON.stringify(key)}:`) },
    { value: item },
  ]);
  return [{ text: isList ? "[" : "{" }, ...inner, { text: isList ? "]" : "}" }];
}
