import { readFileSync } from "node:fs";
import jsonata from "jsonata";
import { expect, test } from "vitest";
import { parse } from "yaml";

const { customManagers } = JSON.parse(readFileSync("deploy/renovate.json", "utf8"));

/** Renovate runs the query on the list of the file's YAML documents. */
const found = (text: string) =>
  Promise.all(
    customManagers.map(async ({ datasourceTemplate, depNameTemplate, matchStrings }) => {
      const matches = [(await jsonata(matchStrings[0]).evaluate([parse(text)])) ?? []].flat();
      return [`${datasourceTemplate} ${depNameTemplate}`, ...matches.map(({ currentValue }) => currentValue)];
    }),
  );

test("the rule for Renovate finds the two versions of the example, and nothing else", async () => {
  const example = readFileSync("config/example.yaml", "utf8");
  const { kubernetes, version } = parse(example).talos;
  expect(await found(example)).toEqual([
    ["github-releases siderolabs/talos", version],
    ["github-releases kubernetes/kubernetes", kubernetes],
  ]);
  for (const { managerFilePatterns } of customManagers)
    expect("site/lightsout.yaml").toMatch(new RegExp(managerFilePatterns[0].slice(1, -1)));
});

test("it finds the versions of pools and machines, but none in labels or comments", async () => {
  const text = `
# talos: { version: v1.2.0 }
talos: {version: "v1.14.0-rc.1", kubernetes: '1.36.3'} # version: 1.2.0
pools:
  gpu:
    talos:
      version: v1.13.9
    labels:
      version: 1.2.0
      kubernetes: 1.2.0
machines:
  - { name: a, labels: { version: v1.2.0 }, talos: { version: 1.13.8 } }
`;
  expect((await found(text)).map((versions) => versions.slice(1))).toEqual([["v1.14.0-rc.1", "v1.13.9", "1.13.8"], ["1.36.3"]]);
});
