import { at, type Fields, fields, link, list, pathOf, text } from "../../fields.ts";
import { members } from "../collection.ts";
import { idOf } from "../paths.ts";
import { statusOfError } from "../reply.ts";
import { type Reading, readIfThere } from "./context.ts";

/** What a BIOS says about its attributes (DSP0268, AttributeRegistry). */
export interface Registry {
  readonly entries: ReadonlyMap<string | undefined, Fields>;
  /** The rules by which the values of some attributes make another read-only, or writable. */
  readonly locks: readonly Fields[];
}

/** Registries with help texts for thousands of attributes exceed the limit of other responses. */
const maxBytes = 8 * 1024 * 1024;

const withoutVersion = (name: string): string | undefined => name.split(".")[0];

/** `undefined` if the BMC serves none. It is read each time, because it changes with the BIOS's version and settings. */
export async function readRegistry(reading: Reading, bios: Fields): Promise<Registry | undefined> {
  try {
    const path = await findRegistry(reading, text(bios, "AttributeRegistry") ?? "BiosAttributeRegistry");
    if (path === undefined) return undefined;
    const { body } = await reading.client.get(path, reading.signal, maxBytes);
    // `list` would stop after 1,000 entries.
    const all = (name: string): Fields[] => [at(body, "RegistryEntries", name) ?? []].flat().map((entry) => fields(entry));
    const entries = new Map(all("Attributes").map((entry) => [text(entry, "AttributeName"), entry]));
    const rules = all("Dependencies").map((entry) => fields(entry, "Dependency"));
    return entries.size === 0 ? undefined : { entries, locks: rules.filter((rule) => text(rule, "MapToProperty") === "ReadOnly") };
  } catch (error) {
    if (statusOfError(error) === 404) return undefined;
    throw error;
  }
}

/** Dell and Supermicro list the registry under another version than their BIOS names, and a GB200 names none. */
async function findRegistry(reading: Reading, name: string): Promise<string | undefined> {
  const collection = link(await readIfThere(reading, "/redfish/v1/"), "Registries");
  const files = collection === undefined ? [] : await members(reading.client, collection, reading.signal);
  const ofBios = files.filter((path) => /^BiosAttributeRegistry/i.test(idOf(path)));
  const file =
    files.find((path) => idOf(path) === name) ??
    files.find((path) => withoutVersion(idOf(path)) === withoutVersion(name)) ??
    (ofBios.length === 1 ? ofBios[0] : undefined);
  const locations = list(await readIfThere(reading, file), "Location").filter((one) => text(one, "Uri") !== undefined);
  return pathOf(at(locations.find((one) => text(one, "Language")?.startsWith("en")) ?? locations[0], "Uri"));
}
