import { FileError, orFileError } from "../../../files/error.ts";
import { readTextSync } from "../../../files/read.ts";
import { field, items, text } from "../json.ts";
import { usualJobNamespace } from "../permissions.ts";
import { parseManifest } from "../yaml.ts";

export interface JobTemplate {
  readonly namespace: string;
  readonly manifest: unknown;
}

/** Reads the manifest of one Job. A text says what is wrong with the file. */
export function readJobTemplate(file: string): JobTemplate | string {
  const manifest = orFileError(() => parseManifest(readTextSync(file, "manifest"), file));
  if (manifest instanceof FileError) return manifest.message;
  if (field(manifest, "apiVersion") !== "batch/v1" || field(manifest, "kind") !== "Job") return `${file} is not a Job of batch/v1`;
  if (items(field(manifest, "spec", "template", "spec", "containers")).length === 0) return `${file} has no spec.template.spec.containers`;
  return { namespace: text(field(manifest, "metadata", "namespace")) || usualJobNamespace, manifest };
}
