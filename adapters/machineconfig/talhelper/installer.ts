import { factoryInstallerIn, LightsoutError, present, publicFactory, repositoryOf, versionPlaceholder } from "#events";
import { isMap } from "../documents.ts";
import { flagOf } from "../scalars.ts";
import { emptySchematic, readSchematic, type Schematic, schematicId } from "../schematic.ts";
import type { Keys } from "./keys.ts";
import { lastSet, type Settings } from "./patches.ts";
import { runTemplate } from "./template.ts";
import { isKnown, shown, unknown } from "./variables.ts";

/** What a machine installs: an Image Factory's installer, by its parts, or another one. What is not known is absent. */
export interface ImportedInstaller {
  readonly schematicId?: string;
  /** The content of that schematic, if the file has it. */
  readonly schematic?: Schematic;
  readonly registry?: string;
  /** Absent for `metal`. */
  readonly platform?: string;
  readonly secureBoot?: true;
  /** The whole name of an installer that is not a Factory's, with `{version}` in its tag. */
  readonly installer?: string;
}

interface Sources {
  /** A key of the node, or else of its group. */
  readonly of: (key: string) => Keys;
  readonly factory: Keys;
  readonly patches: Settings;
  readonly version: string | undefined;
  readonly note: (text: string) => void;
}

const defaultTemplate = "{{.RegistryURL}}/{{.Mode}}-installer{{if .Secureboot}}-secureboot{{end}}/{{.ID}}:{{.Version}}";
/** Takes the place of an unknown id, so that the other parts of the name can be read. */
const noId = "0".repeat(64);

/** The installer as talhelper chooses it: that of a patch, else `talosImageURL`, else that of the schematic, which may be the empty one. */
export function installerOf(sources: Sources): ImportedInstaller {
  const { note, of, patches, version } = sources;
  const own = schematicOf(of("schematic"), note);
  const patched = lastSet(patches, ["machine", "install", "image"], ["UnattendedInstallConfig", "installer", "image"]);
  const image = patched || imageOf(sources, own?.id ?? unknown);
  const repository = repositoryOf(image);
  const tag = image.slice(repository.length).slice(0, 256);
  const [, before, tagged, after] = /^(:[\w.-]*?)(\{version\}|v\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.\d+)?)([\w.-]*)$/.exec(tag) ?? [];
  if (tagged !== undefined && tagged !== versionPlaceholder && tagged !== version)
    note(`its installer has the version ${tagged}; Lightsout installs the version in talos.version`);
  const named = factoryInstallerIn(repository.replace(/(?<=\/)[^/]*$/, (last) => (isKnown(last) ? last : noId)));
  const spec = of("machineSpec");
  const secureBoot = named?.secureBoot ?? (image.includes("secureboot") || flagOf(spec.in("secureboot").value) === true);
  const platform = named?.platform ?? spec.in("mode").takeText();
  if (flagOf(spec.in("secureboot").value) === secureBoot) spec.in("secureboot").take();
  if (spec.in("mode").written === platform) spec.in("mode").take();
  const boot = present({ platform: platform === "metal" ? undefined : platform, secureBoot: secureBoot || undefined });
  if (!named && before !== undefined && isKnown(image))
    return { ...boot, installer: `${repository}${before}${versionPlaceholder}${after}` };
  const registry = named && isKnown(named.registry) ? named.registry : undefined;
  if (!named || named.schematic === noId || registry === undefined) {
    note(`its installer ${shown(image)} is not carried over: set talos.schematic, or talos.installer with {version} in its tag`);
    return { ...boot, ...present({ registry }) };
  }
  if (tag.includes("@")) note("the digest of its installer is not carried over");
  if (own?.id === named.schematic) of("schematic").take();
  return { ...boot, registry, schematicId: named.schematic, ...(own?.id === named.schematic && { schematic: own.schematic }) };
}

/** The name of the installer before any patch. */
function imageOf({ factory, of }: Sources, id: string): string {
  const written = (keys: Keys) => keys.takeText() ?? keys.written;
  const url = written(of("talosImageURL"));
  if (url !== undefined) return repositoryOf(url) === url ? `${url}:${versionPlaceholder}` : url;
  const secureBoot = of("machineSpec").in("secureboot");
  return runTemplate(written(factory.in("installerURLTmpl")) ?? defaultTemplate, {
    RegistryURL: written(factory.in("registryURL")) ?? publicFactory,
    Mode: of("machineSpec").in("mode").written ?? "metal",
    Secureboot: secureBoot.isUnknown ? unknown : flagOf(secureBoot.value) === true,
    ID: id,
    Version: versionPlaceholder,
  });
}

function schematicOf({ value }: Keys, note: (text: string) => void): { readonly id: string; readonly schematic: Schematic } | undefined {
  if (value === undefined) return { id: emptySchematic, schematic: {} };
  if (!isMap(value) || hasUnknown(value)) return undefined;
  try {
    const schematic = readSchematic(value);
    return { id: schematicId(schematic), schematic };
  } catch (error) {
    if (!(error instanceof LightsoutError)) throw error;
    note(`${error.message}; ask the Image Factory for it`);
    return undefined;
  }
}

const hasUnknown = (value: unknown): boolean =>
  isMap(value) || Array.isArray(value) ? Object.entries(value).flat().some(hasUnknown) : typeof value === "string" && !isKnown(value);
