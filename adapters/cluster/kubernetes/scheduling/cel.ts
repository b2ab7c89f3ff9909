import { createRequire } from "node:module";
import type { Environment } from "@marcbachmann/cel-js";
import type { Device } from "../../../scheduling/port.ts";
import { entries, field, items, text } from "../json.ts";
import { quantity } from "../requests.ts";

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
const slow = new Set(["all", "exists", "exists_one", "filter", "map", "bind", "matches", "matchesGo", "duration"]);
let environment: Environment | undefined;

/**
 * Parses a device selector. `undefined` if it is invalid, or could use much memory.
 * https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/resource-claim-v1/
 */
export function compile(expression: string): Program | undefined {
  if (expression.length > longest) return undefined;
  environment ??= createEnvironment();
  try {
    const parsed = environment.parse(forLibrary(expression));
    const used = operationsOf(parsed.ast);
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

/** The library's `matches` knows no flags such as `(?i)`, and its `has` accepts no index. Neither function can be replaced. */
const forLibrary = (expression: string) =>
  expression.replaceAll(".matches(", ".matchesGo(").replace(/\bhas\(\s*([\w.]+\[[^[\]]*\])\.(\w+)\s*\)/g, '("$2" in $1)');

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

/** The library tells types apart by their classes. */
class Quantity {
  readonly amount: number;
  constructor(value: unknown) {
    const amount = quantity(value);
    if (amount === undefined) throw new Error("not a quantity");
    this.amount = amount;
  }
}

const semver = /^(\d+)\.(\d+)\.(\d+)(?:-([\w.-]+))?(?:\+[\w.-]+)?$/;

class Semver {
  readonly release: readonly string[];
  readonly preRelease: readonly string[];
  constructor(version: string) {
    const match = semver.exec(version);
    if (!match) throw new Error("not a semantic version");
    this.release = match.slice(1, 4);
    this.preRelease = match[4]?.split(".") ?? [];
  }
}

/** https://semver.org/#spec-item-11 */
const compareVersions = (a: Semver, b: Semver) =>
  compareParts(a.release, b.release) ||
  Math.sign(b.preRelease.length) - Math.sign(a.preRelease.length) ||
  compareParts(a.preRelease, b.preRelease);

function compareParts(a: readonly string[], b: readonly string[]): number {
  // Spaces make numbers sort by their value, and before words.
  const sortable = (parts: readonly string[]) => parts.map((part) => (/^\d+$/.test(part) ? part.padStart(21) : part)).join("\0");
  return Number(sortable(a) > sortable(b)) - Number(sortable(a) < sortable(b));
}

/** Loads the library, and adds the functions of Kubernetes: https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-cel-libraries */
function createEnvironment(): Environment {
  const library = createRequire(import.meta.url)("@marcbachmann/cel-js") as { Environment: typeof Environment };
  const cel = new library.Environment({ enableOptionalTypes: true })
    .registerType("Quantity", Quantity)
    .registerType("Semver", Semver)
    .registerVariable("device", "map")
    .registerFunction("quantity(string): Quantity", (value: string) => new Quantity(value))
    .registerFunction("isQuantity(string): bool", (value: string) => quantity(value) !== undefined)
    .registerFunction("Quantity.isInteger(): bool", ({ amount }: Quantity) => Number.isInteger(amount))
    .registerFunction("Quantity.asInteger(): int", ({ amount }: Quantity) => BigInt(amount))
    .registerFunction("Quantity.asApproximateFloat(): double", ({ amount }: Quantity) => amount)
    .registerFunction("semver(string): Semver", (version: string) => new Semver(version))
    .registerFunction("isSemver(string): bool", (version: string) => semver.test(version))
    .registerFunction("string.matchesGo(string): bool", (value: string, pattern: string) => {
      const [prefix = "", flags = ""] = /^\(\?([ims]+)\)/.exec(pattern) ?? [];
      return new RegExp(pattern.slice(prefix.length), flags).test(value);
    });
  for (const [at, part] of ["major", "minor", "patch"].entries()) {
    cel.registerFunction(`Semver.${part}(): int`, ({ release }: Semver) => BigInt(release[at] ?? 0));
  }
  const ordered = <T>(type: string, compare: (a: T, b: T) => number) =>
    cel
      .registerFunction(`${type}.compareTo(${type}): int`, (a: T, b: T) => BigInt(Math.sign(compare(a, b))))
      .registerFunction(`${type}.isGreaterThan(${type}): bool`, (a: T, b: T) => compare(a, b) > 0)
      .registerFunction(`${type}.isLessThan(${type}): bool`, (a: T, b: T) => compare(a, b) < 0)
      .registerOperator(`${type} == ${type}`, (a: T, b: T) => compare(a, b) === 0);
  ordered<Quantity>("Quantity", (a, b) => a.amount - b.amount);
  ordered("Semver", compareVersions);
  return cel;
}
