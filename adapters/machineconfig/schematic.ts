import { createHash } from "node:crypto";
import { LightsoutError } from "#events";
import { decode } from "./decode.ts";
import { at } from "./documents.ts";
import { factoryYaml } from "./factory-yaml.ts";
import type { Shape } from "./release.ts";
import type { ConfigProblem } from "./rules/rule.ts";

/** The input from which an Image Factory builds boot assets and installers. The keys are those of the Factory's API. */
export interface Schematic {
  readonly owner?: string;
  readonly overlay?: {
    readonly image?: string;
    readonly name?: string;
    readonly options?: Readonly<Record<string, unknown>>;
  };
  readonly customization?: {
    readonly embeddedMachineConfiguration?: string;
    readonly extraKernelArgs?: readonly string[];
    readonly meta?: readonly { readonly key: number; readonly value: string }[];
    readonly systemExtensions?: { readonly officialExtensions?: readonly string[] };
    readonly bootloader?: "dual-boot" | "grub" | "sd-boot";
    readonly secureboot?: { readonly enrollKeys?: "off" | "manual" | "if-safe" | "force"; readonly includeWellKnownCertificates?: boolean };
    readonly diskImage?: { readonly sectorSize?: number };
  };
}

const text: Shape = { is: "string" };
const list = (of: Shape): Shape => ({ is: "slice", of });
const struct = (keys: Readonly<Record<string, Shape>>): Shape => ({ is: "struct", keys });

/** The keys in the Factory's order. The Factory hashes its own serialization, so the order in which keys are sent does not matter. */
const shape = struct({
  owner: text,
  overlay: struct({ image: text, name: text, options: { is: "map", of: { is: "interface" } } }),
  customization: struct({
    embeddedMachineConfiguration: text,
    extraKernelArgs: list(text),
    meta: list(struct({ key: { is: "uint8" }, value: text })),
    systemExtensions: struct({ officialExtensions: list(text) }),
    bootloader: { is: "word", words: ["dual-boot", "grub", "sd-boot"] },
    secureboot: struct({ enrollKeys: text, includeWellKnownCertificates: { is: "bool" } }),
    diskImage: struct({ sectorSize: { is: "uint" } }),
  }),
});

/** The keys that the Factory writes even if they are empty, with what it writes then. */
const alwaysWritten = { customization: {}, image: "", name: "", key: 0, value: "" };

/** Reads parsed YAML as the Image Factory does. Throws `LO_SCHEMATIC` for keys and types that it refuses. */
export function readSchematic(given: object): Schematic {
  const problems: ConfigProblem[] = [];
  const schematic = decode(given, shape, "", { problems }) as Schematic;
  const [problem] = problems;
  if (!problem) return schematic;
  throw new LightsoutError("LO_SCHEMATIC", `The schematic's id cannot be computed: ${problem.path}: ${problem.message}`, {
    hint: problem.fix,
  });
}

/**
 * Computes the id that the Image Factory gives a schematic, without a request: the SHA-256 of the canonical YAML. The order of extensions
 * matters, so sort them to get equal ids for equal sets. Throws `LO_SCHEMATIC` if the Factory would refuse the schematic, or if its
 * spelling of a value is not certain; ask the Factory then.
 */
export const schematicId = (schematic: Schematic): string => createHash("sha256").update(canonicalSchematic(schematic)).digest("hex");

/** The YAML that the Factory makes of a schematic. */
export const canonicalSchematic = (schematic: Schematic): string => factoryYaml(fieldsOf(readSchematic(schematic), shape));

function fieldsOf(value: unknown, { keys = {} }: Shape): Map<string, unknown> {
  const fields = Object.entries(keys).map(([key, inner]) => [key, written(at(value, key), inner) ?? at(alwaysWritten, key)] as const);
  return new Map(fields.filter(([, field]) => field !== undefined));
}

/** What the Factory writes for a value; `undefined` if it counts as empty. */
function written(value: unknown, inner: Shape): unknown {
  const { keys, of, words } = inner;
  if (!value || (of && Object.keys(value).length === 0)) return undefined;
  if (keys) return Object.entries(keys).some(([key, field]) => written(at(value, key), field)) ? fieldsOf(value, inner) : undefined;
  if (Array.isArray(value) && of?.keys) return value.map((item) => fieldsOf(item, of));
  return words ? String(value).toLowerCase() : value;
}

/** The id of the schematic without any customization. */
export const emptySchematic: string = schematicId({});
