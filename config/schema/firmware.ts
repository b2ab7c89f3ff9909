import { z } from "zod";
import type { DeclaredFirmware, DeclaredVersion } from "#adapters/inventory/port.ts";
import { anyWord, isUrl, named, path, Refused, section, shown, text, value, word } from "#adapters/values.ts";
import { present } from "#events";
import { isRawMap, type Raw } from "./document.ts";
import type { ConfigFinding } from "./problem.ts";

const version = text("the version as the BMC reports it", anyWord, (given) =>
  /^(latest|newest|stable)$|^[<>=~^]|\*/i.test(given)
    ? new Refused("is not an exact version", "Write the version as the BMC reports it, such as 2.22.2")
    : given,
);

const digits = /^(sha256:)?[0-9a-fA-F]{64}$/;
const sha256 = value(
  "a SHA-256 checksum",
  (given) =>
    digits.test(given)
      ? given.slice(-64).toLowerCase()
      : new Refused("is not a SHA-256 checksum", "Copy its 64 digits from the vendor's download page"),
  word(digits),
);

const refuse = (context: z.RefinementCtx, at: readonly string[], message: string, fix: string): void =>
  context.addIssue({ code: "custom", path: [...at], message, params: { fix } });

const component = section({
  version: version.describe("The exact target version, as the BMC reports it."),
  image: path.optional().describe("Path to the vendor's update file. Without it, a version mismatch is only reported."),
  sha256: sha256.optional().describe("SHA-256 checksum of the image; required if image is set."),
}).superRefine(({ image, sha256 }, context) => {
  if (image && !sha256) refuse(context, ["image"], "This image has no checksum", "Add sha256, from the vendor's download page");
  if (sha256 && !image) refuse(context, ["sha256"], "This checksum has no image", "Add image, or remove sha256");
});

/** Plans and journals show values, and a reset would undo settings that nobody has declared. */
const refusedSettings: readonly (readonly [names: RegExp, why: string])[] = [
  [/pass(word|phrase)(_\w{4})?$/i, "Lightsout does not set BIOS passwords"],
  [/(restore|load)\w*defaults|factoryreset/i, "Lightsout does not reset a BIOS to its defaults"],
];

const entry = section({
  model: text("the model as the BMC reports it, such as PowerEdge R740")
    .optional()
    .describe("The entry applies only to this model; required with an image."),
  bios: component.optional().describe("The version of the BIOS."),
  bmc: component.optional().describe("The version of the BMC."),
  settings: named(
    // Vendors use any character, so only the BMC's attribute registry judges a name.
    /^\P{Cc}{1,200}$/u,
    value("the value of a BIOS setting", (given) => given),
    "Write the name as the BMC reports it, in one line of up to 200 characters",
  )
    .optional()
    .describe("BIOS settings, by their Redfish attribute names."),
}).superRefine(({ bios, bmc, model, settings = {} }, context) => {
  if (model === undefined && (bios?.image ?? bmc?.image))
    refuse(context, [], "An entry with an image requires a model", "Add model as the BMC reports it, such as model: PowerEdge R740");
  for (const name of Object.keys(settings))
    for (const [names, why] of refusedSettings) if (names.test(name)) refuse(context, ["settings", name], why, "Remove this setting");
});

/** `firmware` of `defaults`, a pool or a machine: one entry, or a list for several models. */
export const firmware = z.union([entry, z.array(entry).min(1)]);

function versionOf(written: z.output<typeof component> | undefined): DeclaredVersion | undefined {
  if (!written) return undefined;
  const { image: file, sha256, version } = written;
  return { version, ...(file && sha256 && { image: { file, sha256 } }) };
}

/** The entries of all levels, the most specific last. Only the BMC knows the model, so they are merged when it is read. */
export function listFirmware(...levels: readonly (z.output<typeof firmware> | undefined)[]): readonly DeclaredFirmware[] | undefined {
  const entries = levels.flatMap((level) => level ?? []).filter(({ bios, bmc, settings }) => bios ?? bmc ?? settings);
  if (entries.length === 0) return undefined;
  return entries.map(({ bios, bmc, model, settings }) => present({ model, bios: versionOf(bios), bmc: versionOf(bmc), settings }));
}

/** Finds the images that are written as URLs, each once. They are no errors, because earlier releases loaded them. */
export function imageUrls({ defaults, machines, pools }: { readonly [key: string]: Raw }): ConfigFinding[] {
  const found = new Map<string, ConfigFinding>();
  const visit = (written: Raw, at: ConfigFinding["path"]): void => {
    if (Array.isArray(written)) for (const [index, item] of written.entries()) visit(item, [...at, index]);
    if (!isRawMap(written)) return;
    for (const part of ["bios", "bmc"]) {
      const { image } = isRawMap(written[part]) ? written[part] : {};
      if (typeof image !== "string" || !isUrl(image) || found.has(image)) continue;
      const message = `${shown(image)} is a URL, and Lightsout does not download images, so this update will be refused`;
      found.set(image, { path: [...at, part, "image"], message, fix: "Download the file, and set image to its path" });
    }
  };
  const levels: (readonly [Raw, ConfigFinding["path"]])[] = [
    [defaults, ["defaults"]],
    ...Object.entries(isRawMap(pools) ? pools : {}).map(([name, pool]) => [pool, ["pools", name]] as const),
    ...(Array.isArray(machines) ? machines : []).map((machine, index) => [machine, ["machines", index]] as const),
  ];
  for (const [level, at] of levels) if (isRawMap(level)) visit(level.firmware, [...at, "firmware"]);
  return [...found.values()].slice(0, 20);
}

/** The entry with absolute paths. A URL stays as it is, so that an update can say why it is refused. */
export function withImagePaths(declared: DeclaredFirmware, absolute: (path: string) => string): DeclaredFirmware {
  const resolved = (one: DeclaredVersion | undefined): DeclaredVersion | undefined =>
    one?.image && !isUrl(one.image.file) ? { ...one, image: { ...one.image, file: absolute(one.image.file) } } : undefined;
  return { ...declared, ...present({ bios: resolved(declared.bios), bmc: resolved(declared.bmc) }) };
}
