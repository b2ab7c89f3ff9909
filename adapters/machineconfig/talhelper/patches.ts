import { LightsoutError } from "#events";
import { at, isDeletion, isMap, maps, parseYaml } from "../documents.ts";
import { textOf } from "../scalars.ts";
import { withoutTemplates } from "./template.ts";
import { isKnown, shown, unknown, type Variables } from "./variables.ts";

/** What patches set, in their order. A document with a kind stands under that kind. */
export type Settings = readonly unknown[];

/**
 * Returns a function that reads a list of talhelper's patches. They stay in the files that talhelper writes, but what lightsout.yaml
 * declares replaces what they set, so the import must know it.
 */
export function createPatchReader(
  read: (file: string) => string,
  variables: Variables,
  notes: Set<string>,
): (patches: unknown, where: string) => Settings {
  const known = new Map<string, Settings>();
  const unread = (why: string): Settings => {
    notes.add(`${shown(why)}. If that patch sets the installer, declare it: lightsout config check shows a difference`);
    return [];
  };
  const readPatch = (patch: string, where: string): Settings => {
    // Talos takes a single word for a path too.
    const file = /^(@|[^\s[{]\S*$)/.test(patch) ? patch.replace(/^@/, "").trim() : undefined;
    try {
      if (!isKnown(file ?? "")) return unread(`The patch ${file} is not known`);
      const text = file === undefined ? withoutTemplates(patch) : variables.fill(withoutTemplates(read(file)), file);
      const values = parseYaml(text, file ?? `A patch in ${where}`);
      return values.every((one) => isMap(one) || Array.isArray(one))
        ? values.flatMap(settingsOf)
        : unread(`A patch in ${where} is not a map`);
    } catch (error) {
      if (error instanceof LightsoutError) return unread(error.message);
      throw error;
    }
  };
  return (patches, where) =>
    [patches ?? []].flat().flatMap((patch: unknown) => {
      if (typeof patch !== "string") return unread(`A patch in ${where} is not a string`);
      const settings = known.get(patch) ?? readPatch(patch, where);
      known.set(patch, settings);
      return settings;
    });
}

function settingsOf(patch: unknown): unknown[] {
  if (!Array.isArray(patch)) return [typeof at(patch, "kind") === "string" ? { [String(at(patch, "kind"))]: patch } : patch];
  return maps(patch)
    .filter(({ op }) => op === "add" || op === "replace" || op === "remove")
    .map(({ path, value = { $patch: "delete" } }) =>
      (textOf(path) ?? "")
        .split("/")
        .slice(1, 10)
        .reduceRight<unknown>((inner, key) => ({ [key.replaceAll("~1", "/").replaceAll("~0", "~")]: inner }), value),
    );
}

/** The text that the last patch sets at one of these paths. It is `unknown` if that patch deletes it, or is encrypted there. */
export function lastSet(settings: Settings, ...paths: readonly (readonly string[])[]): string | undefined {
  const textAt = (patch: unknown, path: readonly string[]): string | undefined => {
    if (path.some((_, index) => isDeletion(at(patch, ...path.slice(0, index + 1))))) return unknown;
    const text = textOf(at(patch, ...path));
    return text?.startsWith("ENC[") ? unknown : text;
  };
  return settings.flatMap((patch) => paths.flatMap((path) => textAt(patch, path) ?? [])).at(-1);
}
