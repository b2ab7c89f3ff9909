/** The last part of a resource's path, which is its Id. */
export const idOf = (path: string): string => path.replace(/\/$/, "").split("/").at(-1) ?? "";

/** Links to one resource differ in their last slash. */
export const isSamePath = (one: string, other: string): boolean => one.replace(/\/$/, "") === other.replace(/\/$/, "");
