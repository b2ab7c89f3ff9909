import { type Alias, type Document, isAlias, isMap, isScalar, isSeq, type Node, type Scalar, visit } from "yaml";
import { isObject } from "#events";
import { type Dialect, parseEachDocument, parseOneDocument, type Refuse } from "../../files/yaml.ts";
import { scalarText } from "../../files/yaml-blocks.ts";
import { flagOf, meaningOf, readScalar } from "../../machineconfig/scalars.ts";

// Reads YAML as kubectl does: `0400` is octal, `yes` is true, and the last of repeated or merged keys wins. There is one exception. In a
// field that must be text, Kubernetes rejects `yes` or `1_000`; earlier releases sent them as text, so they stay text there.

/** The documents of a manifest file; an empty one is `null`. Throws `FileError`. */
export const parseManifests = (text: string, file: string): unknown[] => parseEachDocument(withLineEnd(text), file, manifest);

/** As `parseManifests`, for a file with one object. */
export const parseManifest = (text: string, file: string): unknown => parseOneDocument(withLineEnd(text), file, manifest);

export const parseKubeconfig = (text: string, file: string): unknown => parseOneDocument(text, file, kubeconfig);

/** kubectl completes the last line of a manifest, but not that of a kubeconfig. */
const withLineEnd = (text: string): string => (text.endsWith("\n") ? text : `${text}\n`);

/** The keys that lead to a value, without the indexes of lists. */
type Path = readonly string[];

const textMaps = /^(labels|annotations|matchLabels|nodeSelector|selector|volumeAttributes|options)$/;
const textMapsOfObject = /^(items\.)?(data|stringData|parameters)$/;
const textLists = /^(env|tolerations|httpHeaders|sysctls|matchExpressions|matchFields)$/;
const textKeys = /^(args|command|name|[a-z]\w*Names?|namespaces?|key|image|path|subPath|hostnames?|subdomain)$/;

const manifest = createDialect((path) => {
  const parent = path.at(-2) ?? "";
  if (textMaps.test(parent) || textLists.test(parent) || textKeys.test(path.at(-1) ?? "")) return true;
  return textMapsOfObject.test(path.slice(0, -1).join("."));
});

const kubeconfigFlags = /^(insecure-skip-tls-verify|disable-compression|provideClusterInfo|colors)$/;
const kubeconfig = createDialect((path) => !kubeconfigFlags.test(path.at(-1) ?? "") && !path.includes("extension"));

function createDialect(isText: (path: Path) => boolean): Dialect {
  return {
    options: { schema: "failsafe", resolveKnownTags: false, merge: false, keepSourceTokens: true },
    read: (document, source, refuse) => readDocument(document, source, isText, refuse),
  };
}

const maxDepth = 500;
/** How many values a document may have for each of its characters, once its aliases are expanded. */
const maxExpansion = 100;
const maxAliased = 1_000_000;

function readDocument(document: Document.Parsed, source: string, isText: (path: Path) => boolean, refuse: Refuse): unknown {
  const targets = aliasTargets(document);
  const length = document.range[2] - document.range[0];
  let left = length + Math.min(maxAliased, length * maxExpansion);

  const read = (written: unknown, path: Path, depth: number): unknown => {
    const refused = (message: string, fix: string) => refuse({ offset: (written as Node | null)?.range?.[0] ?? 0, message, fix });
    const node = isAlias(written) ? targets.get(written) : written;
    left -= 1;
    if (node === undefined) throw refused("This alias has no anchor above it", "Put the value in quotes if it begins with *");
    if (left < 0 || depth > maxDepth) throw refused("Values are nested or repeated too often", "Replace each alias (*) with its value");
    if (isScalar(node)) {
      const text = scalarText(node, source);
      const value = resolve(node, text);
      return typeof value !== "string" && !node.tag && !typedInYaml12.test(text) && isText(path) ? text : value;
    }
    if (isSeq(node)) return node.items.map((item) => read(item, path, depth + 1));
    if (!isMap(node)) return null;
    const entries = node.items.flatMap((pair): [string, unknown][] => {
      const key = isAlias(pair.key) ? targets.get(pair.key) : pair.key;
      if (!isScalar(key)) throw refused("A key is not a string", "Put values with {{ }} in quotes, or render the template first");
      if (key.value !== "<<" || key.type !== "PLAIN") {
        const text = scalarText(key, source);
        const name = String(resolve(key, text) ?? "");
        return [[name, read(pair.value, [...path, name], depth + 1)]];
      }
      const maps = [read(pair.value, path, depth + 1)].flat();
      if (!maps.every(isObject)) throw refused("Only maps can be merged", "Write <<: *name, with &name before a map above");
      return maps.toReversed().flatMap((map) => Object.entries(map));
    });
    return Object.fromEntries(entries);
  };
  return read(document.contents, [], 0);
}

/** The library searches the whole document for each alias. */
function aliasTargets(document: Document): ReadonlyMap<Alias, Node | undefined> {
  const anchors = new Map<string, Node>();
  const targets = new Map<Alias, Node | undefined>();
  visit(document, {
    Node(_, node) {
      if (isAlias(node)) targets.set(node, anchors.get(node.source));
      else if (node.anchor) anchors.set(node.anchor, node);
    },
  });
  return targets;
}

/** Of the scalars that kubectl does not read as text, those that YAML 1.2 does not either. */
const typedInYaml12 = /^(|~|null|Null|NULL|true|True|TRUE|false|False|FALSE|0o[0-7]+|0x[\da-fA-F]+|[-+.\deE]+)$/;

function resolve({ tag, type }: Scalar, text: string): unknown {
  if (tag === "tag:yaml.org,2002:binary") return Buffer.from(text, "base64").toString();
  const isTyped = tag === undefined ? type === "PLAIN" : /^tag:yaml\.org,2002:(int|float|bool|null)$/.test(tag);
  if (!isTyped) return text;
  const value = flagOf(text) ?? meaningOf(readScalar(text));
  return value instanceof Date ? text : value;
}
