import { readFileSync } from "node:fs";
import { parse } from "yaml";
import { messageOf } from "#events";
import { field, items, text } from "../json.ts";
import { usualJobNamespace } from "../permissions.ts";

export interface JobTemplate {
  readonly namespace: string;
  readonly manifest: unknown;
}

/** Reads the manifest of one Job. A text says what is wrong with the file. */
export function readJobTemplate(file: string): JobTemplate | string {
  let manifest: unknown;
  try {
    manifest = parse(readFileSync(file, "utf8"), { logLevel: "error" });
  } catch (error) {
    return `${file} cannot be read as one YAML document: ${messageOf(error).split("\n", 1)[0]?.replace(/:$/, "")}`;
  }
  if (field(manifest, "apiVersion") !== "batch/v1" || field(manifest, "kind") !== "Job") return `${file} is not a Job of batch/v1`;
  if (items(field(manifest, "spec", "template", "spec", "containers")).length === 0) return `${file} has no spec.template.spec.containers`;
  return { namespace: text(field(manifest, "metadata", "namespace")) || usualJobNamespace, manifest };
}
