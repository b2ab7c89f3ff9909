import { LightsoutError, publicFactory } from "#events";
import { at, isMap, maps, parseDocuments } from "./documents.ts";
import { flagOf, textOf } from "./scalars.ts";
import { readSchematic, type Schematic, schematicId } from "./schematic.ts";

/** A cluster as `talconfig.yaml` declares it. */
export interface ImportedCluster {
  readonly clusterName: string;
  readonly endpoint: string;
  readonly talosVersion?: string;
  readonly kubernetesVersion?: string;
  readonly machines: readonly ImportedMachine[];
  /** Messages for the user about what could not be imported or should be corrected. */
  readonly notes: readonly string[];
}

export interface ImportedMachine {
  readonly name: string;
  readonly role: "worker" | "control-plane";
  readonly addresses: readonly string[];
  /** MAC addresses from device selectors; talhelper has no others. */
  readonly macs: readonly string[];
  readonly installDisk?: string;
  readonly installDiskSelector?: Readonly<Record<string, unknown>>;
  readonly schematic?: Schematic;
  /** Written in the file, or computed from `schematic`. */
  readonly schematicId?: string;
  readonly secureBoot?: true;
  readonly arch?: "arm64";
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: Readonly<Record<string, string>>;
  readonly modules: readonly string[];
  /** Strategic merge patches as written; `@./file` names a file. */
  readonly patches: readonly string[];
  /** Where `talhelper genconfig` writes this machine's configuration. */
  readonly file: string;
}

/**
 * Reads the machines of a talhelper `talconfig.yaml`: names, addresses, roles, schematics and patches. Each node gets the settings of its
 * group. Secrets are not read and templates are not run; `notes` lists what cannot be imported. Throws `LO_TALHELPER` for any other text.
 *
 * @param talenv the text of `talenv.yaml`, which has the values of variables
 */
export function importTalhelper(text: string, talenv = ""): ImportedCluster {
  const [config, ...more] = parseDocuments(withVariables(text, talenv), "talconfig.yaml");
  const clusterName = word(config?.clusterName);
  const endpoint = word(config?.endpoint);
  if (!config || more.length > 0 || clusterName === undefined || endpoint === undefined)
    throw wrong("clusterName and endpoint are missing");
  if (!Array.isArray(config.nodes)) throw wrong("nodes is not a list");
  const notes: string[] = [];
  const talosVersion = word(config.talosVersion);
  if (talosVersion === undefined) notes.push("talosVersion is not pinned: the version would change with talhelper's own");
  const kubernetesVersion = word(config.kubernetesVersion);
  for (const given of [clusterName, talosVersion, kubernetesVersion])
    if (given?.includes("${")) notes.push(`${given} comes from the environment; write it out`);
  const registry = word(at(config, "imageFactory", "registryURL"));
  if (registry !== undefined && registry !== publicFactory) notes.push(`imageFactory.registryURL: write talos.registry: ${registry}`);
  const shared = patchesOf(config.patches, "patches", notes);
  const machines = config.nodes.map((node: unknown, index) => {
    const controls = flagOf(at(node, "controlPlane")) === true;
    const group = at(config, controls ? "controlPlane" : "worker");
    return machineOf(node, { index, controls, group, shared, clusterName, notes });
  });
  const twice = machines.map(({ name }) => name).find((name, index, all) => all.indexOf(name) !== index);
  if (twice !== undefined) throw wrong(`two nodes are called ${twice}`);
  return { clusterName, endpoint, ...(talosVersion && { talosVersion }), ...(kubernetesVersion && { kubernetesVersion }), machines, notes };
}

/** Fills in the variables that have a value. Those that SOPS has encrypted stay as they are. */
function withVariables(text: string, talenv: string): string {
  const [variables] = parseDocuments(talenv, "talenv.yaml");
  return text.replace(/(?<!\$)\$\{(\w+)\}/g, (written, name: string) => {
    const value = textOf(at(variables, name));
    return value === undefined || value.startsWith("ENC[") ? written : value;
  });
}

interface NodeContext {
  readonly index: number;
  readonly controls: boolean;
  readonly group: unknown;
  readonly shared: readonly string[];
  readonly clusterName: string;
  readonly notes: string[];
}

function machineOf(node: unknown, context: NodeContext): ImportedMachine {
  const { clusterName, controls, group, index, notes } = context;
  const name = word(at(node, "hostname"));
  const addresses = (word(at(node, "ipAddress")) ?? "")
    .split(",")
    .map((one) => one.trim())
    .filter((one) => one !== "");
  if (name === undefined || addresses.length === 0) throw wrong(`nodes[${index}] has no hostname or no ipAddress`);
  for (const given of [name, ...addresses])
    if (given.includes("${")) notes.push(`${name}: ${given} comes from the environment; write it out`);
  // A setting of the group applies if the node has none. Patches of both apply, the node's first.
  const of = (key: string) => at(node, key) ?? at(group, key);
  const image = word(of("talosImageURL"));
  const installDisk = word(at(node, "installDisk"));
  const selector = at(node, "installDiskSelector");
  const platform = word(at(of("machineSpec"), "mode")) ?? "metal";
  if (platform !== "metal") notes.push(`${name}: write talos.platform: ${platform}`);
  if (flagOf(at(node, "ignoreHostname")) === true) notes.push(`${name}: ignoreHostname is set; Lightsout names machines itself`);
  return {
    name,
    role: controls ? "control-plane" : "worker",
    addresses,
    macs: macsOf(of("networkInterfaces")),
    ...(installDisk !== undefined && { installDisk }),
    ...(isMap(selector) && { installDiskSelector: texts(selector) }),
    ...(image === undefined ? schematicOf(name, of("schematic"), word(of("imageSchematic")), notes) : schematicIn(name, image, notes)),
    ...((image?.includes("installer-secureboot/") ?? flagOf(at(of("machineSpec"), "secureboot"))) && { secureBoot: true }),
    ...(at(of("machineSpec"), "arch") === "arm64" && { arch: "arm64" }),
    // The file that talhelper writes has the values of templates.
    labels: Object.fromEntries(Object.entries(texts(of("nodeLabels"))).filter(([, value]) => !isTemplate(value))),
    taints: texts(of("nodeTaints")),
    modules: maps(of("kernelModules"))
      .map((one) => word(one.name))
      .filter((one) => one !== undefined),
    patches: [
      ...context.shared,
      ...patchesOf(at(node, "patches"), `${name}: patches`, notes),
      ...(flagOf(at(node, "overridePatches")) === true ? [] : patchesOf(at(group, "patches"), `${name}: the group's patches`, notes)),
    ],
    file: `clusterconfig/${clusterName}-${name}.yaml`,
  };
}

/** talhelper installs `talosImageURL`, whatever `schematic` says. */
function schematicIn(name: string, image: string, notes: string[]): Pick<ImportedMachine, "schematicId"> {
  const [, registry, id] = /^(.+)\/(?:metal-)?installer(?:-secureboot)?\/([\da-f]{64})$/.exec(image) ?? [];
  if (id === undefined) notes.push(`${name}: ${image} is not an Image Factory's installer for bare metal`);
  else if (registry !== "factory.talos.dev") notes.push(`${name}: write talos.registry: ${registry}`);
  return id === undefined ? {} : { schematicId: id };
}

function schematicOf(
  name: string,
  given: unknown,
  id: string | undefined,
  notes: string[],
): Pick<ImportedMachine, "schematic" | "schematicId"> {
  if (id !== undefined && /^[0-9a-f]{64}$/.test(id)) return { schematicId: id };
  if (id !== undefined) notes.push(`${name}: imageSchematic is not a schematic id`);
  if (!isMap(given)) return {};
  try {
    const schematic = readSchematic(given);
    return { schematic, schematicId: schematicId(schematic) };
  } catch (error) {
    if (!(error instanceof LightsoutError)) throw error;
    notes.push(`${name}: ${error.message}; ask the Image Factory for it`);
    return {};
  }
}

/** MAC addresses that selectors contain in full, not as a pattern. */
function macsOf(interfaces: unknown): string[] {
  const selectors = maps(interfaces).flatMap((one) => [one.deviceSelector, ...maps(at(one, "bond", "deviceSelectors"))]);
  const macs = selectors.flatMap((one) => [word(at(one, "hardwareAddr")), word(at(one, "permanentAddr"))]);
  return [...new Set(macs.filter((one) => one !== undefined).map((one) => one.toLowerCase()))].filter((one) =>
    /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(one),
  );
}

function patchesOf(given: unknown, where: string, notes: string[]): string[] {
  if (given === undefined || given === null) return [];
  const list = Array.isArray(given) ? given.filter((one): one is string => typeof one === "string") : [];
  if (!Array.isArray(given) || list.length !== given.length) notes.push(`${where}: every patch must be a text`);
  if (list.some(isTemplate)) notes.push(`${where}: templates and variables are not filled in; write the values out`);
  return list;
}

const isTemplate = (text: string) => /\{\{|\$\{/.test(text);
const texts = (value: unknown): Record<string, string> =>
  Object.fromEntries(
    Object.entries(isMap(value) ? value : {}).flatMap(([key, one]) => (isMap(one) || Array.isArray(one) ? [] : [[key, String(one ?? "")]])),
  );
const word = (value: unknown): string | undefined => textOf(value)?.trim() || undefined;
const wrong = (what: string) =>
  new LightsoutError("LO_TALHELPER", `This is not a talconfig.yaml: ${what}`, { hint: "Give the file that `talhelper genconfig` reads" });
