import type { Environment } from "@marcbachmann/cel-js";
import type { Device } from "../../../scheduling/port.ts";
import { createEnvironment } from "../cel/environment.ts";
import { Quantity, Semver } from "../cel/quantities.ts";
import { rewrite } from "../cel/rewrite.ts";
import { entries, field, items, text } from "../json.ts";

/** A parsed selector. */
export interface Program {
  /** False if the evaluation fails. */
  run(device: Device): boolean;
  /** It has loops, variables or regular expressions. Other selectors take time in proportion to their length. */
  readonly canBeSlow: boolean;
}

/** The limit of the API. */
const longest = 10 * 1024;
/** Each of these can double a value, and a timeout does not interrupt one huge allocation. */
const growing = new Set(["+", "bytes", "hex", "base64", "map"]);
const maxGrowing = 6;
const slow = new Set(["all", "exists", "exists_one", "filter", "map", "bind", "matches", "duration"]);
let environment: Environment | undefined;

/**
 * Parses a device selector. `undefined` if it is invalid, or could use much memory.
 * https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/resource-claim-v1/
 */
export function compile(expression: string): Program | undefined {
  if (expression.length > longest) return undefined;
  environment ??= createEnvironment().registerVariable("device", "map");
  try {
    const { ast } = environment.parse(expression);
    const parsed = environment.parse(rewrite(ast));
    const used = operationsOf(ast);
    if (used.includes("join") || used.filter((one) => growing.has(one)).length > maxGrowing) return undefined;
    const run = ({ attributes, capacity, driver }: Device) => {
      try {
        const amount = (one: unknown) => new Quantity(field(one, "value"));
        const device = { driver, attributes: byDomain(driver, attributes, attribute), capacity: byDomain(driver, capacity, amount) };
        return parsed({ device }) === true;
      } catch {
        return false;
      }
    };
    return { run, canBeSlow: used.some((one) => slow.has(one)) };
  } catch {
    return undefined;
  }
}

/** The operators and the names of the functions in a syntax tree. */
function operationsOf(node: unknown): string[] {
  if (Array.isArray(node)) return node.flatMap(operationsOf);
  const { op, args } = (node ?? {}) as { op?: string; args?: unknown };
  if (op === undefined) return [];
  return [op === "call" || op === "rcall" ? String(items(args)[0]) : op, ...operationsOf(args)];
}

/** A name without a domain belongs to that of the driver. An unknown domain is empty, not an error. */
function byDomain(driver: string, named: unknown, convert: (value: unknown) => unknown): Map<string, Map<string, unknown>> {
  const domains = new Map<string, Map<string, unknown>>();
  const get = (domain: string) => domains.get(domain) ?? new Map<string, unknown>();
  for (const [key, value] of entries(named)) {
    const [name = "", domain = driver] = key.split("/").reverse();
    domains.set(domain, get(domain).set(name, convert(value)));
  }
  return Object.assign(new Map(domains), { get });
}

function attribute(value: unknown): unknown {
  const [int, version] = [field(value, "int"), text(field(value, "version"))];
  if (typeof int === "number") return BigInt(int);
  return version === undefined ? (field(value, "string") ?? field(value, "bool")) : new Semver(version);
}
