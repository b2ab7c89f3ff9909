// @module-tag peer

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { parseManifest } from "#adapters/cluster/kubernetes/yaml.ts";
import { at, parseDocuments, printDocuments } from "#adapters/machineconfig/documents.ts";
import { diffConfig } from "#adapters/machineconfig/mod.ts";
import { namedPeer, peer } from "./peer.ts";

const kubectl = peer("kubectl", "kubernetes-client");
const talosctl = namedPeer("TALOSCTL") ?? peer("talosctl", "conda-forge: talosctl, and name it in TALOSCTL");

const oneOf = (words: string): fc.Arbitrary<string> => fc.constantFrom(...words.split(","));
const joined = (...parts: fc.Arbitrary<string>[]): fc.Arbitrary<string> => fc.tuple(...parts).map((all) => all.join(""));

const number = joined(
  oneOf(",,-,+"),
  oneOf(",0,0,00,0o,0x,0X,0b,."),
  fc.stringMatching(/^[1478][01479_]{0,3}$/),
  oneOf(",,,,.,.50,e2,:30"),
);
const flag = oneOf("y,Y,yes,Yes,YES,on,On,ON,true,True,TRUE,n,N,no,No,NO,off,Off,OFF,false,False,FALSE");
const plain = fc.oneof(number, flag, oneOf("yEs,oFF,tRUE,=,v1,1.2.3"));
const scalar = fc.oneof(plain, plain, joined(oneOf("!!str "), plain), joined(oneOf("'"), plain, oneOf("'")));

const pairs = fc.uniqueArray(joined(oneOf("a: ,b: ,c: "), scalar), { selector: (pair) => pair[0], maxLength: 3 });
const merge = fc.tuple(pairs, pairs, pairs, oneOf("*p,*q,[*p; *q],[*q; *p]"), fc.nat(3)).map(([first, second, own, source, place]) => {
  const merging = own.toSpliced(place, 0, `<<: ${source.replace(";", ",")}`);
  return `[&p { ${first.join(", ")} }, &q { ${second.join(", ")} }, { ${merging.join(", ")} }]`;
});

const line = oneOf("\n,\n ,\n  ,\n    ,\n  a=1,\n  b ,\n    deeper,\n  # text");
const lines = fc.array(line, { maxLength: 4 }).map((all) => all.join(""));
const block = joined(oneOf("|,>"), oneOf(",-,+,2,2-,+2"), oneOf(", # note"), fc.oneof(oneOf(",\n"), joined(oneOf("\n  first"), lines)));
const nestedBlock = fc.tuple(block, oneOf("\n  - ,\n  a: ")).map(([text, start]) => start + text.replaceAll("\n", "\n  "));
const value = fc.oneof(scalar, merge, block, nestedBlock);

/** The ends of files, from a value to the last byte. */
const endings = fc.sample(joined(value, oneOf(",,\n,\n\n,\n# end")), { seed: 1, numRuns: 400 });

/** Runs a program once on all texts, each in a file of its own. */
async function runOn(program: string, command: string, option: string, texts: readonly string[]): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "lightsout-yaml-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, "base.yaml"), "version: v1alpha1\nmachine: {}\n");
  for (const [index, text] of texts.entries()) writeFileSync(join(cwd, `${index}.yaml`), text);
  const args = [...command.split(" "), ...texts.map((_, index) => `${option}${index}.yaml`)];
  return (await promisify(execFile)(program, args, { cwd, env: { HOME: cwd, PATH: process.env.PATH } })).stdout;
}

test.skipIf(!kubectl)("kubectl reads the same values from manifests", async () => {
  const others = ["{ on: 1, 010: 2, a: 3, a: 4 }", "[~, Null, 2027-01-02, !!int '010', !!binary aGk=]", "|\r\n  a\r\n  b"];
  const texts = [...endings, ...others].map((ending) => `apiVersion: example.com/v1\nkind: Sample\nmetadata: { name: a }\nspec: ${ending}`);
  const output = await runOn(kubectl ?? "", "annotate --local --output=json seen=yes", "--filename=", texts);
  const theirs = output.split(/^(?=\{)/m).map((object) => JSON.parse(object).spec);
  for (const [index, text] of texts.entries()) expect(at(parseManifest(text, "sample"), "spec"), text).toEqual(theirs[index]);
});

/** Checks that talosctl makes the same list of the items as Lightsout, both from the patches and from what Lightsout sends. */
async function compareItems(key: string, items: readonly string[]): Promise<void> {
  const patches = items.map((item) => `machine:\n  ${key}:\n    - ${item.replace(/\n(?=.)/g, "\n      ")}`);
  const ours = patches.map((patch) => parseDocuments(patch));
  for (const texts of [patches, ours.map(printDocuments)]) {
    const [theirs] = parseDocuments(await runOn(talosctl ?? "", "machineconfig patch base.yaml", "--patch=@", texts));
    const different = texts.filter((_, index) => {
      const item = at(theirs, "machine", key, index);
      return diffConfig(ours[index] ?? [], [{ machine: { [key]: [item] } }]).length > 0;
    });
    expect(different).toEqual([]);
  }
}

test.skipIf(!talosctl)("talosctl reads the same values from patches", async () => {
  const sample = (item: fc.Arbitrary<string>) => fc.sample(item, { seed: 1, numRuns: 40 });
  const mode = joined(oneOf(",0,0o,0x"), fc.stringMatching(/^[1-7][0-7]{2}$/));
  await compareItems(
    "pods",
    endings.slice(0, 150).map((ending) => `spec: ${ending}`),
  );
  await compareItems("files", sample(joined(oneOf("permissions: "), mode, oneOf("\ncontent: "), fc.oneof(scalar, block))));
});
