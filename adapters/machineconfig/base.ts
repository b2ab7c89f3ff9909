import { LightsoutError } from "#events";
import { asDocuments, at, type Document, isMap, parseYaml } from "./documents.ts";
import { fromCluster, parseUsersYaml } from "./foreign.ts";

/**
 * Parses a base as users have it: a machine configuration, or what `talosctl get machineconfig -o yaml` prints. Throws `LO_MACHINE_CONFIG`.
 */
export function parseBase(text: string, name: string): Document[] {
  const values = parseUsersYaml(text, name);
  const resources = values.filter(isResource);
  if (resources.length === 0) return asDocuments(values, name);
  // Talos lists the configuration that runs as v1alpha1, and the one on its disk as persistent.
  const running = resources.filter((one) => at(one, "metadata", "id") === "v1alpha1");
  const [chosen, ...more] = running.length > 0 ? running : resources;
  if (more.length > 0) {
    throw new LightsoutError("LO_MACHINE_CONFIG", `${name} contains talosctl get output for ${more.length + 1} machines`, {
      hint: `Save the configuration of one machine, or ${fromCluster}`,
    });
  }
  const spec = at(chosen, "spec");
  const inner = typeof spec === "string" ? parseYaml(spec, `the spec in ${name}`) : [spec];
  return asDocuments([...inner, ...values.filter((one) => !isResource(one))], name);
}

const isResource = (value: unknown): boolean =>
  isMap(at(value, "metadata")) && at(value, "spec") !== undefined && at(value, "kind") === undefined;
