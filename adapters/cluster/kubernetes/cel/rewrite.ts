import type { ASTNode } from "@marcbachmann/cel-js";

// Some functions of the library differ from those of Kubernetes, and cannot be overridden. So their calls are renamed.

/** The prefix of our functions. */
export const own = "k8s_";
const replaced = new Set(["matches", "timestamp", "duration", "lowerAscii", "upperAscii", "trim"]);
/** Our function of the same name first rejects the values that the library would convert differently. */
const conversions = new Set(["int", "uint", "double", "string"]);
const timeTypes = new Map([
  ["google.protobuf.Timestamp", `type(${own}timestamp(0))`],
  ["google.protobuf.Duration", `type(${own}duration("0"))`],
]);
const byPosition = new Set(["indexOf", "lastIndexOf", "substring"]);

/** Prints a syntax tree as an expression for which the library gives the result of Kubernetes. */
export function rewrite(node: ASTNode): string {
  switch (node.op) {
    case "value":
      return node.input.slice(node.start, node.end);
    case "id":
      return node.args;
    case ".":
    case ".?": {
      const path = `${operand(node.args[0])}${node.op}${node.args[1]}`;
      return timeTypes.get(path) ?? path;
    }
    case "[]":
    case "[?]":
      return `${operand(node.args[0])}${node.op.slice(0, -1)}${rewrite(node.args[1])}]`;
    case "call":
      return call(...node.args);
    case "rcall": {
      const [name, receiver, args] = node.args;
      return `${operand(receiver)}${byPosition.has(name) ? `.${own}indexable()` : ""}.${renamed(name)}(${list(args)})`;
    }
    case "list":
      return `[${list(node.args)}]`;
    case "map":
      return `{${node.args.map((entry) => entry.map(operand).join(": ")).join(", ")}}`;
    case "?:":
      return `${operand(node.args[0])} ? ${operand(node.args[1])} : ${rewrite(node.args[2])}`;
    case "!_":
    case "-_":
      return `${node.op[0]}${operand(node.args)}`;
    default: {
      const [left, right] = node.args;
      // Parentheses around each link of a long chain would exceed the parser's depth.
      return `${left.op === node.op ? rewrite(left) : operand(left)} ${node.op} ${operand(right)}`;
    }
  }
}

const primary = new Set(["value", "id", ".", ".?", "[]", "[?]", "call", "rcall", "list", "map"]);
const operand = (node: ASTNode): string => (primary.has(node.op) ? rewrite(node) : `(${rewrite(node)})`);
const list = (nodes: readonly ASTNode[]): string => nodes.map(rewrite).join(", ");
const renamed = (name: string): string => (replaced.has(name) ? `${own}${name}` : name);
const isPath = (node: ASTNode): boolean => node.op === "id" || ((node.op === "." || node.op === ".?") && isPath(node.args[0]));

function call(name: string, args: readonly ASTNode[]): string {
  const only = args.length === 1 ? args[0] : undefined;
  // The library's `has` accepts no index.
  if (name === "has" && only?.op === "." && !isPath(only)) return `${operand(only.args[0])}.?${only.args[1]}.hasValue()`;
  return conversions.has(name) ? `${name}(${own}${name}(${list(args)}))` : `${renamed(name)}(${list(args)})`;
}
