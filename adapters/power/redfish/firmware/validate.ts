import { runInNewContext } from "node:vm";
import { nearest } from "#events";
import { at, type Fields, list, numeric, text } from "../../fields.ts";
import type { BiosSettings, BiosValue } from "../../firmware/port.ts";
import type { Registry } from "./registry.ts";

/** Passwords, their hashes and iSCSI secrets. Supermicro appends a number to each name. */
export const isSecret = (name: string): boolean => /(password|passphrase|pwd|secret)(salt)?(_[0-9a-f]+|\d+)?$/i.test(name);

/** HPE's RestoreDefaults and RestoreManufacturingDefaults are commands. */
const factoryReset = /(restore|load|reset)\w*defaults?|factoryreset/i;

/** Returns a function that says why an attribute cannot get a value, or `undefined` if it can. */
export function createValidator(
  registry: Registry,
  current: BiosSettings,
  wanted: BiosSettings,
): (name: string, value: BiosValue) => string | undefined {
  const matches = (key: string): number =>
    Object.entries(current).filter(([name, value]) => choicesOf(registry.entries.get(name), key).includes(value)).length;
  // Supermicro's values are the display names of its registry.
  const choiceKey = matches("ValueDisplayName") > matches("ValueName") ? "ValueDisplayName" : "ValueName";

  return (name, value) => {
    const entry = registry.entries.get(name);
    if (isSecret(name) || text(entry, "Type") === "Password") return "is a password, which Lightsout does not set";
    if (!Object.hasOwn(current, name)) return `is not a BIOS setting of this machine${suggestion(name, current)}`;
    if (factoryReset.test(name) && !/^(No|Disabled?)$/.test(String(value))) return "restores factory settings, which Lightsout never does";
    if (!entry) return "is not in the BIOS's attribute registry";
    const expected = expectation(entry, value, choiceKey);
    if (expected !== undefined) return `must be ${expected}, not ${JSON.stringify(value)}`;
    const locks = registry.locks.filter((rule) => text(rule, "MapToAttribute") === name);
    return whyReadOnly(entry, locks, current, { ...current, ...wanted });
  };
}

const choicesOf = (entry: unknown, key: string): unknown[] => list(entry, "Value").map((choice) => at(choice, key));

function suggestion(name: string, current: BiosSettings): string {
  const plain = (words: string): string => words.toLowerCase().replace(/[^a-z0-9]/g, "");
  const containing = Object.keys(current).filter((known) => plain(known).includes(plain(name)));
  const similar = containing.length > 0 ? containing : nearest(name, Object.keys(current));
  return similar.length === 0 ? "" : ` (similar: ${similar.slice(0, 3).join(", ")})`;
}

/** What the value should be; `undefined` if it is valid. */
function expectation(entry: Fields, value: BiosValue, choiceKey: string): string | undefined {
  switch (text(entry, "Type")) {
    case "Enumeration": {
      const choices = choicesOf(entry, choiceKey);
      return choices.includes(value) ? undefined : `one of ${choices.map((choice) => JSON.stringify(choice)).join(", ")}`.slice(0, 500);
    }
    case "Boolean":
      return typeof value === "boolean" ? undefined : "true or false";
    case "Integer": {
      if (typeof value !== "number" || !Number.isInteger(value)) return "a whole number";
      const least = numeric(entry, "LowerBound");
      const step = numeric(entry, "ScalarIncrement") || 1;
      const isOnStep = (value - (least ?? 0)) % step === 0;
      return bound(value, least, numeric(entry, "UpperBound")) ?? (isOnStep ? undefined : `${least ?? 0} plus a multiple of ${step}`);
    }
    case "String": {
      if (typeof value !== "string") return "text in quotes";
      const length = bound(value.length, numeric(entry, "MinLength"), numeric(entry, "MaxLength") || undefined);
      if (length !== undefined) return `${length} characters long`;
      const pattern = at(entry, "ValueExpression");
      return typeof pattern !== "string" || fits(value, pattern) ? undefined : `text that matches ${pattern.slice(0, 200)}`;
    }
    default:
      return undefined;
  }
}

function bound(value: number, least: number | undefined, most: number | undefined): string | undefined {
  if (least !== undefined && value < least) return `at least ${least}`;
  // A GB200 reports the largest 64-bit number as -1.
  const isAbove = most !== undefined && value > most && (least === undefined || most >= least);
  return isAbove ? `at most ${most}` : undefined;
}

/** The pattern is the BMC's, in Perl's dialect. If JavaScript cannot evaluate it, or not quickly, the BMC decides. */
function fits(value: string, pattern: string): boolean {
  if (/\[:\w+:\]|\\[AZzhpQ]/.test(pattern)) return true;
  try {
    return runInNewContext("new RegExp(pattern).test(value)", { pattern, value }, { timeout: 500 }) === true;
  } catch {
    return true;
  }
}

function whyReadOnly(entry: Fields, locks: readonly Fields[], current: BiosSettings, next: BiosSettings): string | undefined {
  const causesOf = (rule: Fields): string[] => list(rule, "MapFrom").flatMap((term) => text(term, "MapFromAttribute") ?? []);
  const lock = locks.find((rule) => at(rule, "MapToValue") === true && holds(rule, next));
  if (lock) {
    const causes = [...new Set(causesOf(lock))].filter((name) => Object.hasOwn(next, name));
    return `is read-only while ${causes.map((name) => `${name} is ${JSON.stringify(next[name])}`).join(" and ")}`;
  }
  // Dell's ReadOnly describes the current settings, so another change in the same request may lift it.
  const isLifted = locks.flatMap(causesOf).some((name) => current[name] !== next[name]);
  return at(entry, "Immutable") === true || (at(entry, "ReadOnly") === true && !isLifted) ? "is read-only" : undefined;
}

/** A term that cannot be evaluated counts as false. */
function holds(rule: Fields, values: BiosSettings): boolean {
  let result: boolean | undefined;
  for (const term of list(rule, "MapFrom")) {
    const value = text(term, "MapFromProperty") === "CurrentValue" ? at(values, text(term, "MapFromAttribute") ?? "") : undefined;
    const isTrue = value !== undefined && text(term, "MapFromCondition") === (value === at(term, "MapFromValue") ? "EQU" : "NEQ");
    result = text(term, "MapTerms") === "OR" ? result === true || isTrue : result !== false && isTrue;
  }
  return result === true;
}
