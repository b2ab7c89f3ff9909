import { LightsoutError } from "#events";
import { decodeDocuments } from "./decode.ts";
import { asDocuments, type Document, parseYaml, unpatchable } from "./documents.ts";
import { applyJsonPatch } from "./json-patch.ts";
import { patchDocuments } from "./merge.ts";
import type { Release } from "./release.ts";

/**
 * Applies the text of a strategic merge patch or a JSON patch to decoded documents, as the release does. Throws `LO_MACHINE_CONFIG` if the
 * text cannot be read, and `LO_CONFIG_PATCH` if Talos would refuse the patch; both messages begin with `name`.
 */
export function applyPatch(documents: readonly Document[], text: string, name: string, release: Release): Document[] {
  const values = parseYaml(text, name);
  const [first] = values;
  try {
    if (Array.isArray(first) && values.length === 1) return decodeDocuments(applyJsonPatch(documents, first), release).documents;
    const patch = decodeDocuments(asDocuments(values, name, { repeats: release.minor >= 14 }), release, { patch: true });
    const problem = patch.problems.find(({ level }) => level === "error");
    if (problem) throw unpatchable(`${problem.path}: ${problem.message}`, problem.fix);
    return patchDocuments(documents, patch.documents, release);
  } catch (error) {
    if (!(error instanceof LightsoutError) || error.code !== "LO_CONFIG_PATCH") throw error;
    throw new LightsoutError(error.code, `${name}: ${error.message}`, { hint: error.hint ?? "Correct the patch", cause: error });
  }
}
