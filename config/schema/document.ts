import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, type Pair, parseDocument, type YAMLError } from "yaml";
import { decodeText } from "#adapters/files/decode.ts";
import { FileError, orFileError } from "#adapters/files/error.ts";
import { fileKinds } from "#adapters/files/kinds.ts";
import { findPasted, type Mistake } from "#adapters/files/yaml.ts";
import { explainSyntax } from "#adapters/files/yaml-errors.ts";
import type { ConfigFinding, FileProblem } from "./problem.ts";
import { changedToNumber, isSerialKey, isSheetNumber, unquoted, visible } from "./spellings.ts";

/**
 * The content of a file as maps, lists and texts only. Numbers and booleans stay the text that was written, so that a serial of `0012`
 * keeps its zeros. A key without a value holds `undefined`.
 */
export type Raw = string | Raw[] | { [key: string]: Raw } | undefined;

export const isRawMap = (raw: Raw): raw is { [key: string]: Raw } => typeof raw === "object" && !Array.isArray(raw);

export interface Document {
  readonly value: Raw;
  readonly problems: readonly FileProblem[];
  /** Adds the position in the file to a finding: that of its value or key, or of the nearest parent that was written. */
  locate(finding: ConfigFinding): FileProblem;
}

type Path = readonly (string | number)[];
type Refuse = (offset: number, path: Path, message: string, fix: string) => undefined;

const limits = { depth: 20, nodes: 500_000 };
const example = fileKinds.configuration.fix;

/** Parses YAML. Never throws: all errors are in `problems`. Their messages do not quote the text, which may contain secrets. */
export function readDocument(file: string, bytes: Uint8Array): Document {
  const lines = new LineCounter();
  const problems: FileProblem[] = [];
  const at = (offset: number, path: Path, message: string, fix: string): FileProblem => {
    const { line, col } = lines.linePos(offset);
    return { file, line: Math.max(1, line), column: Math.max(1, col), path: path.join("."), message, fix };
  };
  const refuse: Refuse = (...problem) => {
    problems.push(at(...problem));
    return undefined;
  };
  const nothing = { value: undefined, problems, locate: ({ path, message, fix }: ConfigFinding) => at(0, path, message, fix) };

  const decoded = orFileError(() => decodeText(bytes, "configuration"));
  if (decoded instanceof FileError) {
    problems.push({ file, line: decoded.line ?? 1, column: 1, path: "", message: decoded.message, fix: decoded.hint });
    return nothing;
  }
  const { text } = decoded;
  try {
    const { contents, errors } = parseDocument(text, {
      schema: "failsafe",
      uniqueKeys: false,
      prettyErrors: false,
      logLevel: "error",
      lineCounter: lines,
    });
    const pasted = findPasted(text);
    // A tab causes other errors in the lines around it.
    const tabs = errors.filter(({ code }) => code === "TAB_AS_INDENT");
    const mistakes = pasted ? [pasted] : (tabs.length > 0 ? tabs : errors).slice(0, 10).map((error) => mistakeOf(error, text));
    for (const { fix, message, offset } of mistakes) refuse(offset, [], message, fix);
    if (problems.length > 0) return nothing;
    const targets = new Map<Node, Node>();
    const value = contents === null ? undefined : readNodes(contents, targets, refuse, (offset) => lines.linePos(offset).line);
    if (contents === null || (value === undefined && problems.length === 0)) {
      refuse(0, [], "The file is empty", "Start with the machines, as in the example: lightsout file example.yaml");
      return nothing;
    }
    return { value, problems, locate: (finding) => at(offsetOf(contents, finding, targets), finding.path, finding.message, finding.fix) };
  } catch {
    refuse(0, [], "The file cannot be read as YAML", example);
    return nothing;
  }
}

function mistakeOf({ code, pos: [offset] }: YAMLError, text: string): Mistake {
  const end = text.indexOf("\n", offset);
  const line = text.slice(text.lastIndexOf("\n", offset - 1) + 1, end < 0 ? undefined : end);
  const bare = code !== "TAB_AS_INDENT" && /\$\{(env|file):/.test(line) && !/["']\$\{/.test(line);
  return { offset, ...explainSyntax(code), ...(bare && { fix: `Inside { } a reference needs quotes: "\${env:NAME}"` }) };
}

/** Reads the nodes in order. Fills `targets` with the node that each alias refers to. */
function readNodes(root: Node, targets: Map<Node, Node>, refuse: Refuse, lineOf: (offset: number) => number): Raw {
  const anchors = new Map<string, Node>();
  let count = 0;

  const read = (written: Node | null, path: Path, open: readonly Node[], offset: number): Raw => {
    count += 1;
    if (count > limits.nodes) {
      return count === limits.nodes + 1 ? refuse(offset, path, `The file contains more than ${limits.nodes} values`, example) : undefined;
    }
    const node = isAlias(written) ? anchors.get(written.source) : (written ?? undefined);
    if (isAlias(written)) {
      if (!node) return refuse(offset, path, "There is no anchor with this name above", "Put the value in quotes if it begins with *");
      targets.set(written, node);
    }
    if (!node) return undefined;
    if (open.length > limits.depth || open.includes(node)) return refuse(offset, path, "This is nested too deeply", example);
    if (node.tag !== undefined && !/^tag:yaml\.org,2002:(str|map|seq)$/.test(node.tag)) {
      return refuse(offset, path, "YAML tags are not supported", "Put the value in quotes if it begins with !");
    }
    if ("anchor" in node && node.anchor) anchors.set(node.anchor, node);
    if (isMap(node)) return readMap(node.items, path, [...open, node], offset);
    if (isSeq(node))
      return node.items.map((item, index) => read(item as Node | null, [...path, index], [...open, node], startOf(item) ?? offset));
    if (!isScalar(node)) return undefined;
    const text = visible(String(node.value));
    if (node.type !== "PLAIN") return text;
    if (path[0] === "machines" && !node.tag && isSheetNumber(text) && isSerialKey(path.slice(2).join(".")))
      refuse(
        offset,
        path,
        `"${text}" ${changedToNumber}`,
        "Digits may have been lost. Enter the serial again, or put it in quotes if it is correct",
      );
    return /^(~|null)?$/i.test(text) ? undefined : unquoted(text);
  };

  const readMap = (items: readonly { key: unknown; value: unknown }[], path: Path, open: readonly Node[], offset: number): Raw => {
    const map: { [key: string]: Raw } = {};
    const seen = new Map<string, number>();
    for (const { key, value } of items) {
      const name = isScalar(key) ? String(key.value) : "";
      const where = startOf(key) ?? offset;
      const earlier = seen.get(name);
      if (name === "" || name === "__proto__") refuse(where, path, "This cannot be a key", "Write a word, a colon and a space");
      else if (earlier !== undefined) {
        refuse(where, [...path, name], `The key is given twice; the first is in line ${lineOf(earlier)}`, "Remove one of them");
      } else {
        seen.set(name, where);
        map[name] = read(value as Node | null, name === "<<" ? path : [...path, name], open, startOf(value) ?? where);
      }
    }
    const mergeAt = seen.get("<<");
    if (mergeAt === undefined) return map;
    // A map's own keys win over merged ones, and earlier maps over later ones.
    const { "<<": merged, ...own } = map;
    const sources = [merged].flat();
    if (!sources.every(isRawMap)) refuse(mergeAt, path, "Only maps can be merged", "Write <<: *name, with &name before a map above");
    return Object.assign({}, ...sources.filter(isRawMap).toReversed(), own);
  };

  const value = read(root, [], [], 0);
  return count > limits.nodes ? undefined : value;
}

const startOf = (node: unknown): number | undefined => (node as Node | null)?.range?.[0];

/** A key of a map, or of a map that `<<` merges into it. */
function pairOf(node: unknown, name: string | number, targets: ReadonlyMap<Node, Node>, open: readonly unknown[] = []): Pair | undefined {
  const map = targets.get(node as Node) ?? node;
  if (!isMap(map) || open.includes(map)) return undefined;
  const find = (wanted: string | number) => map.items.find(({ key }) => isScalar(key) && key.value === wanted);
  const own = find(name);
  if (own) return own;
  const merged = find("<<")?.value;
  for (const source of isSeq(merged) ? merged.items : [merged]) {
    const pair = pairOf(source, name, targets, [...open, map]);
    if (pair) return pair;
  }
  return undefined;
}

function offsetOf(root: Node, { path, on }: ConfigFinding, targets: ReadonlyMap<Node, Node>): number {
  let node: Node | undefined = root;
  let offset = startOf(root) ?? 0;
  for (const [index, segment] of path.entries()) {
    const open: Node | undefined = node && (targets.get(node) ?? node);
    const pair = pairOf(open, segment, targets);
    const item: unknown = isSeq(open) && typeof segment === "number" ? open.items[segment] : pair?.value;
    if (pair === undefined && item === undefined) return offset;
    node = (item as Node | null) ?? undefined;
    const key = startOf(pair?.key);
    const wantsKey = key !== undefined && (!isScalar(node) || (on === "key" && index === path.length - 1));
    offset = (wantsKey ? key : startOf(node)) ?? offset;
  }
  return offset;
}
