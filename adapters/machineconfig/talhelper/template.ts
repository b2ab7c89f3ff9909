import { unknown } from "./variables.ts";

/** Runs a template of Go that has only fields and conditions on fields. The result of any other action is `unknown`. */
export function runTemplate(template: string, fields: Readonly<Record<string, string | boolean>>): string {
  const fieldOf = (action: string): string | boolean =>
    (action.startsWith(".") && Object.hasOwn(fields, action.slice(1)) ? fields[action.slice(1)] : undefined) ?? unknown;
  const conditions: boolean[] = [];
  const parts = template.split(/\{\{-?([^{}]*?)-?\}\}/).map((part, index) => {
    const action = part.trim();
    if (index % 2 === 0) return conditions.includes(false) ? "" : part;
    if (conditions.length > 10) return unknown;
    if (action.startsWith("if ")) {
      const condition = fieldOf(action.slice(3).trim());
      conditions.push(Boolean(condition));
      return String(condition).includes(unknown) ? unknown : "";
    }
    if (action === "else") conditions.push(!conditions.pop());
    else if (action === "end") conditions.pop();
    else if (!action.startsWith(".")) return unknown;
    else if (!conditions.includes(false)) return String(fieldOf(action));
    return "";
  });
  return parts.join("");
}

/** A text without its templates, whose results are `unknown`. */
export const withoutTemplates = (text: string): string => text.replace(/\{\{[^{}]*\}\}/g, unknown);
