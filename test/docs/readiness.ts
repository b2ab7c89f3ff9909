import { type Reason, reasons } from "#functions/shared/rules/readiness-reasons.ts";
import { code, table } from "./markdown.ts";

const classOf = (reason: Reason): string => (reason.class === "wait" ? `wait (${reason.withinMs / 60_000} min)` : reason.class);

/** The readiness codes in alphabetical order. A code with several causes has a row for each. */
export function readinessCodes(): string {
  const sorted = Object.entries(reasons).toSorted(([one], [other]) => one.localeCompare(other, "en"));
  const rows = sorted.map(([key, reason]) => [code(key.replace(/\/.*/, "")), classOf(reason), reason.cause]);
  return table(["code", "class", "cause"], rows);
}
