import { LightsoutError, plural, present } from "#events";
import { parseUsersYaml } from "../foreign.ts";
import { Keys } from "./keys.ts";
import { type ImportedMachine, machinesOf, notTalconfig } from "./machines.ts";
import { createPatchReader } from "./patches.ts";
import { createVariables, shown } from "./variables.ts";

export type { ImportedMachine };

/** A cluster as `talconfig.yaml` declares it. What is not known is absent. */
export interface ImportedCluster {
  readonly clusterName?: string;
  readonly talosVersion?: string;
  readonly kubernetesVersion?: string;
  readonly machines: readonly ImportedMachine[];
  /** Messages for the user about what could not be imported or should be corrected. */
  readonly notes: readonly string[];
}

/** What talhelper reads beside `talconfig.yaml`. */
interface Around {
  /** The file's name in messages. */
  readonly name?: string;
  /** The texts of `talenv.yaml` and its kin, in talhelper's order. */
  readonly talenv?: readonly string[];
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Reads a patch by its path in the file. Throws a `LightsoutError` if it cannot. */
  readonly read?: (file: string) => string;
}

/**
 * Reads the machines of a talhelper `talconfig.yaml`. Each node gets the settings of its group. Secrets are not read. `notes` names every
 * key and every variable that is not carried over. Throws a `LightsoutError` for any other text.
 */
export function importTalhelper(text: string, around: Around = {}): ImportedCluster {
  const { env = {}, name = "talconfig.yaml", read = noFiles, talenv = [] } = around;
  const variables = createVariables(talenv, env);
  const [first, ...more] = parseUsersYaml(variables.fill(text, name), name, "a talconfig.yaml");
  const config = new Keys(first);
  const missing = ["clusterName", "endpoint"].filter((key) => config.in(key).written === undefined);
  if (missing.length > 0) throw notTalconfig(`${missing.join(" and ")} ${plural(missing.length, "is", "are")} missing`);
  if (more.length > 0) throw notTalconfig(`it has ${more.length + 1} documents`);
  const list = config.in("nodes");
  if (!Array.isArray(list.value)) throw notTalconfig(["nodes is not a list", ...variables.notes().slice(0, 1)].join(". "));
  list.take();

  const notes = new Set<string>();
  if (config.in("talosVersion").written === undefined)
    notes.add("talosVersion is not pinned: the version would change with talhelper's own");
  const cluster = present({
    clusterName: config.in("clusterName").takeText(),
    talosVersion: config.in("talosVersion").takeText(),
    kubernetesVersion: config.in("kubernetesVersion").takeText(),
  });
  const readPatches = createPatchReader(read, variables, notes);
  const shared = { config, notes, readPatches, version: cluster.talosVersion?.replace(/^v?/, "v") };
  const nodes = list.value.map((node: unknown) => new Keys(node));
  const machines = nodes.flatMap((node, index) => machinesOf(node, index, shared));
  const twice = [...Map.groupBy(machines, (machine) => machine.name)].find(([, same]) => same.length > 1);
  if (twice) throw notTalconfig(`two nodes are called ${twice[0]}`);
  return { ...cluster, machines: withOwnMacs(machines), notes: [...variables.notes(), ...notes, ...leftOut(config, nodes)] };
}

function noFiles(file: string): never {
  throw new LightsoutError("LO_TALHELPER", `${file} is not read`, { hint: "Import the file from the folder that contains its patches" });
}

/** A group's selectors may list the cards of all its machines. */
function withOwnMacs(machines: readonly ImportedMachine[]): ImportedMachine[] {
  const uses = Map.groupBy(
    machines.flatMap(({ macs }) => macs),
    (mac) => mac,
  );
  return machines.map((machine) => ({ ...machine, macs: machine.macs.filter((mac) => uses.get(mac)?.length === 1) }));
}

/** A note for the keys of the file that nothing took, and one for each set of nodes with the same such keys. */
function leftOut(config: Keys, nodes: readonly Keys[]): string[] {
  const words = "not carried over, and apply only through the files that talhelper generates";
  const ofNodes = [...Map.groupBy(nodes, (node) => node.left().join(", "))].map(
    ([keys, alike]) => [alike.map((node) => shown(node.in("hostname").written ?? "")).join(", "), keys] as const,
  );
  return [["the cluster", config.left().join(", ")] as const, ...ofNodes]
    .filter(([, keys]) => keys !== "")
    .map(([owner, keys]) => `Keys of ${owner} that are ${words}: ${keys}`);
}
