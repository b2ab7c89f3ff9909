import type { z } from "zod";
import { shown } from "#adapters/values.ts";
import { nearest } from "#events";
import { machineDefaults } from "./machine.ts";
import type { ConfigFinding } from "./problem.ts";

const forms: Readonly<Record<string, string>> = {
  object: "a map (indented keys with values)",
  record: "a map",
  array: "a list (lines that begin with -)",
};

/** Converts zod's issues to messages for the person who writes the file. */
export function findings(error: Pick<z.ZodError, "issues">): readonly ConfigFinding[] {
  return error.issues.flatMap((issue): readonly ConfigFinding[] => {
    const path = issue.path.filter((segment) => typeof segment !== "symbol");
    switch (issue.code) {
      case "unrecognized_keys":
        return issue.keys.map((key) => ({
          path: [...path, key],
          on: "key",
          message: `${shown(key)} is not a known key`,
          fix: fixOfKey(key, issue.message.split(" ")),
        }));
      case "invalid_type":
        return [
          {
            path,
            message: `This is not ${forms[issue.expected] ?? issue.expected}`,
            fix: `Write ${forms[issue.expected] ?? issue.expected}`,
          },
        ];
      case "invalid_union": {
        // Of a map and a list, only the form that was written is judged.
        const isOtherForm = ([first]: z.core.$ZodIssue[]) => first?.code === "invalid_type" && first.path.length === 0;
        const issues = issue.errors.find((form) => !isOtherForm(form)) ?? issue.errors[0] ?? [];
        return findings({ issues }).map((finding) => ({ ...finding, path: [...path, ...finding.path] }));
      }
      case "invalid_key":
        return [{ path, on: "key", message: "The name cannot be used", fix: issue.issues[0]?.message ?? "Use another name" }];
      case "too_small":
        return [{ path, message: "The list is empty", fix: "Add at least one item, or remove the key" }];
      case "custom":
        return [{ path, message: issue.message, fix: String(issue.params?.fix) }];
      default:
        return [{ path, message: issue.message, fix: "Compare it with the example: lightsout file example.yaml" }];
    }
  });
}

function fixOfKey(key: string, known: readonly string[]): string {
  if (known.includes("defaults") && Object.hasOwn(machineDefaults.shape, key)) return "Move this key to defaults, a pool or a machine";
  const near = nearest(key, known, 1)[0];
  return near === undefined ? `Valid keys: ${known.join(", ")}` : `Did you mean ${near}?`;
}
