import type { Environment } from "@marcbachmann/cel-js";
import { quantity } from "../requests.ts";

function signedAmount(written: string): number | undefined {
  const size = quantity(written.replace(/^-/, "+"));
  if (size === undefined) return undefined;
  // Without rounding, 700m would be more than 0.7.
  return (written.startsWith("-") ? -1 : 1) * (Number.isInteger(size) ? size : Number(size.toPrecision(15)));
}

/** The library tells types apart by their classes. */
export class Quantity {
  readonly amount: number;
  readonly written: string;
  constructor(value: unknown) {
    this.written = String(value);
    const amount = signedAmount(this.written);
    if (amount === undefined) throw new Error(`${JSON.stringify(value)} is not a quantity`);
    this.amount = amount;
  }
}

/** For a whole number such as 1000m or 1.5Gi, the answer of Kubernetes depends on its internal representation. */
function isInteger({ amount, written }: Quantity): boolean {
  if (!Number.isInteger(amount)) return false;
  if (Number.isSafeInteger(amount) && !/\.|[mun]$|[eE]-/.test(written)) return true;
  throw new Error(`isInteger and asInteger are not supported for ${written}: use compareTo`);
}

function asInteger(value: Quantity): bigint {
  if (!isInteger(value)) throw new Error(`${value.written} is not an integer`);
  return BigInt(value.amount);
}

const semver = /^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(?:-([\da-z.-]+))?(?:\+[\da-z.-]+)?$/i;

export class Semver {
  readonly release: readonly string[];
  readonly preRelease: readonly string[];
  constructor(version: string) {
    const match = semver.exec(version);
    if (!match) throw new Error(`${JSON.stringify(version)} is not a semantic version`);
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

/** Adds quantities and semantic versions. */
export function registerQuantities(cel: Environment): void {
  cel
    .registerType("Quantity", Quantity)
    .registerType("Semver", Semver)
    .registerFunction("quantity(string): Quantity", (value: string) => new Quantity(value))
    .registerFunction("isQuantity(string): bool", (value: string) => signedAmount(value) !== undefined)
    .registerFunction("Quantity.isInteger(): bool", isInteger)
    .registerFunction("Quantity.asInteger(): int", asInteger)
    .registerFunction("Quantity.asApproximateFloat(): double", ({ amount }: Quantity) => amount)
    .registerFunction("semver(string): Semver", (version: string) => new Semver(version))
    .registerFunction("isSemver(string): bool", (version: string) => semver.test(version));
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
}
