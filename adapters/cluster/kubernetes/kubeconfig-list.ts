import { existsSync } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { isObject, LightsoutError } from "#events";
import { field, items, text } from "./json.ts";
import { type KubeconfigSource, readDocument } from "./kubeconfig.ts";

/** The files that kubectl would read: those in `$KUBECONFIG`, or `~/.kube/config`. It passes over those that do not exist. */
export const kubeconfigFiles = (env: Readonly<Record<string, string | undefined>>): string[] => [
  ...new Set((env.KUBECONFIG ? env.KUBECONFIG.split(delimiter) : [join(env.HOME ?? "", ".kube/config")]).filter((file) => file !== "")),
];

/** The keys whose values are paths, which begin at the folder of their own file. */
const pathKeys = ["certificate-authority", "client-certificate", "client-key", "tokenFile"];

/**
 * One context of several files, merged as kubectl does: the first file that has a name, or a current context, wins. The result names a
 * file if that one has all of the context, and is a text otherwise. `undefined` if none of the files exists.
 */
export function mergeKubeconfigs(files: readonly string[], context: string | undefined): KubeconfigSource | undefined {
  const read = files.filter((file) => existsSync(file)).map((file) => ({ file: resolve(file), document: readDocument({ file }) }));
  const [first] = read;
  if (!first) return undefined;
  const find = (kind: "context" | "cluster" | "user", name: unknown) =>
    read.flatMap(({ document, file }) =>
      items(field(document, `${kind}s`))
        .filter((entry) => String(field(entry, "name")) === String(name))
        .map((entry) => ({ file, name, value: field(entry, kind) })),
    )[0];
  const name = context ?? read.map(({ document }) => field(document, "current-context")).find(Boolean);
  const chosen = find("context", name);
  if (!chosen) {
    const known = read.flatMap(({ document }) => items(field(document, "contexts")).map((entry) => field(entry, "name")));
    throw new LightsoutError("LO_CONFIG", `${files.join(delimiter)}: has no ${name ? `context ${name}` : "current context"}`, {
      hint: known.length > 0 ? `Specify one with --context: ${[...new Set(known)].join(", ")}` : "Specify a kubeconfig with --kubeconfig",
    });
  }
  const [cluster, user] = [find("cluster", field(chosen.value, "cluster")), find("user", field(chosen.value, "user"))];
  if ([cluster, user].every((part) => !part || part.file === chosen.file)) return { file: chosen.file, context: String(name) };
  const merged = {
    contexts: [{ name, context: chosen.value }],
    clusters: cluster && [{ name: cluster.name, cluster: withWholePaths(cluster) }],
    users: user && [{ name: user.name, user: withWholePaths(user) }],
  };
  return { text: JSON.stringify(merged), context: String(name) };
}

function withWholePaths({ file, value }: { readonly file: string; readonly value: unknown }): unknown {
  if (!isObject(value)) return value;
  const whole = (path: string): string => resolve(dirname(file), path);
  const paths = pathKeys.flatMap((key) => (text(value[key]) ? [[key, whole(String(value[key]))]] : []));
  // A command without a slash is looked up in PATH.
  const command = text(field(value, "exec", "command"));
  const exec = command?.includes("/") && isObject(value.exec) && { exec: { ...value.exec, command: whole(command) } };
  return { ...value, ...Object.fromEntries(paths), ...exec };
}
