import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { stringify } from "yaml";
import { ConfigError, parseConfig } from "#config/load.ts";

/** The first message for a text, or `loads`. Anything but a ConfigError with problems fails the test. */
const outcome = (text: string | Uint8Array): string => {
  try {
    parseConfig(text, { file: "x.yaml", folder: "/nowhere", env: {} });
    return "loads";
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    expect(error.problems.length).toBeGreaterThan(0);
    for (const { line, column, message, fix } of error.problems) {
      expect(line).toBeGreaterThan(0);
      expect(column).toBeGreaterThan(0);
      expect(message && fix).not.toBe("");
    }
    return error.problems[0]?.message ?? "";
  }
};

const bomb = [
  "a: &a [x,x,x,x,x,x,x,x,x,x]",
  ..."bcdefghij".split("").map((key, index) => `${key}: &${key} [${Array(10).fill(`*${"abcdefghi"[index]}`).join(",")}]`),
];

describe("hostile YAML", () => {
  it.each<[string, string | Uint8Array, string]>([
    ["an empty file", "", "The file is empty"],
    ["only comments", "# nothing\n\n", "The file is empty"],
    ["null", "~", "The file is empty"],
    ["a byte order mark alone", "\uFEFF", "The file is empty"],
    ["zero bytes", "site: a\0b", "The file is not a text file"],
    ["a picture", Buffer.from("89504e470d0a1a0a0000000d49484452ffd8", "hex"), "The file is not a text file"],
    ["tabs", "http:\n\tlisten: x", "A tab is used to indent"],
    ["two documents", "site: a\n---\nsite: b", "The file contains more than one document"],
    ["a key twice", "site: a\nsite: b", "The key is given twice; the first is in line 1"],
    ["a merge of a text", "site: &d a\npools: {a: {<<: *d}}", "Only maps can be merged"],
    ["a merge of itself", "pools: {a: &d {<<: *d}}", "Only maps can be merged"],
    ["a prototype", "__proto__: {trust: auto}", "This cannot be a key"],
    ["a map as a key", "? {a: b}\n: c", "This cannot be a key"],
    ["an unknown anchor", "site: *nobody", "There is no anchor with this name above"],
    ["a snake that eats its tail", "machines: &m [*m]", "This is nested too deeply"],
    ["a tag", "site: !!js/function 'x'", "YAML tags are not supported"],
    ["too many bytes", "#".repeat(4_194_305), "The file has 4194305 bytes; the limit is 4194304"],
    ["many brackets", "[".repeat(50_000), "This is nested too deeply"],
    ["many dashes", "- ".repeat(5000), "This is nested too deeply"],
    ["an unquoted reference in braces", `a: {password: \${env:X}}`, "YAML does not expect this here"],
  ])("with %s gets an error that says so", (_, text, message) => {
    expect(outcome(text)).toBe(message);
  });

  it("with thirty levels is refused, wherever they are", () => {
    const text = `site: ${"[".repeat(30)}${"]".repeat(30)}`;
    expect(() => parseConfig(text, { file: "x", folder: "/", env: {} })).toThrow("This is nested too deeply");
  });

  it("with aliases that multiply is stopped", () => {
    expect(() => parseConfig(bomb.join("\n"), { file: "x", folder: "/", env: {} })).toThrow("The file contains more than 500000 values");
  });

  it("with very many problems gets an error that lists only the first ones", () => {
    const text = Array.from({ length: 3000 }, (_, index) => `key${index}: x`).join("\n");
    expect(() => parseConfig(text, { file: "x", folder: "/", env: {} })).toThrow(/has many problems.*key0.*… and at least 175 more$/s);
  });

  it("with a reference inside braces gets a hint to quote it", () => {
    expect(() => parseConfig(`a: {password: \${env:X}}`, { file: "x", folder: "/", env: {} })).toThrow(
      `Inside { } a reference needs quotes: "\${env:NAME}"`,
    );
  });

  it("never has a password in the error, even if the password breaks the syntax", () => {
    for (const password of [
      "*hunter2",
      "!hunter2 x",
      "@hunter2",
      "`hunter2",
      '"\\hunter2"',
      "'hunter2",
      "{hunter2",
      "a: hunter2",
      "|hunter2",
      "%hunter2",
      "&hunter2 b c: d",
    ]) {
      const text = `machines:\n  a:\n    bmc:\n      password: ${password}\n`;
      try {
        parseConfig(text, { file: "x.yaml", folder: "/", env: {} });
        throw new Error("it was accepted");
      } catch (error) {
        expect(error, password).toBeInstanceOf(ConfigError);
        expect(JSON.stringify(error) + String(error), password).not.toContain("hunter2");
      }
    }
  });

  it("loads or gives a ConfigError, for any bytes or text", () => {
    fc.assert(
      fc.property(fc.oneof(fc.uint8Array({ maxLength: 200 }), fc.string({ unit: "binary", maxLength: 200 })), (text) => void outcome(text)),
    );
  });

  it("loads or gives a ConfigError, for any YAML punctuation", () => {
    const token = fc.constantFrom(
      ..."-?:,[]{}#&*!|>'\"%@` \n\t~",
      "<<",
      "...",
      "---",
      "machines:",
      "bmc",
      "  ",
      `\${env:`,
      "&a ",
      "*a",
      "\\",
      "\r\n",
      "!!str",
      "%YAML 1.1",
    );
    fc.assert(
      fc.property(fc.array(token, { maxLength: 60 }), (tokens) => void outcome(tokens.join(""))),
      { numRuns: 500 },
    );
  });

  it("loads or gives a ConfigError, for any structure under the known keys", () => {
    const anything = fc.anything({
      withBigInt: false,
      withNullPrototype: false,
      maxDepth: 3,
      key: fc.constantFrom("a", "kind", "bmc", "name", "tls", "nats", "storm", "x y"),
    });
    const keys = ["site", "store", "http", "cluster", "trust", "guards", "defaults", "pools", "machines", "stopFile"] as const;
    const config = fc.record(Object.fromEntries(keys.map((key) => [key, anything])), { requiredKeys: [] });
    fc.assert(
      fc.property(config, (value) => void outcome(stringify(JSON.parse(JSON.stringify(value)), { aliasDuplicateObjects: false }))),
      { numRuns: 300 },
    );
  });

  it("gives the same result for a machine in a list and by name", () => {
    const field = fc.oneof(
      fc.string(),
      fc.integer(),
      fc.boolean(),
      fc.constant(null),
      fc.array(fc.string()),
      fc.dictionary(fc.string(), fc.string()),
    );
    const names = [
      "uuid",
      "serial",
      "macs",
      "role",
      "pool",
      "rack",
      "domains",
      "bmc",
      "node",
      "address",
      "gpus",
      "bootTime",
      "trust",
      "pet",
      "foundOff",
    ] as const;
    const machine = fc.record(Object.fromEntries(names.map((name) => [name, field])), { requiredKeys: [] });
    fc.assert(
      fc.property(machine, (value) => {
        const list = outcome(stringify({ machines: [{ name: "a", ...value }] }));
        expect(outcome(stringify({ machines: { a: value } }))).toBe(list);
      }),
      { numRuns: 300 },
    );
  });
});
