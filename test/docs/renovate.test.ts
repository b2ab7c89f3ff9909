import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse } from "yaml";

const { customManagers } = JSON.parse(/### Renovate\s+```json\n(.*?)```/s.exec(readFileSync("docs/upgrades.md", "utf8"))[1]);

const found = (text: string) =>
  customManagers.map(({ datasourceTemplate, depNameTemplate, matchStrings }) => [
    `${datasourceTemplate} ${depNameTemplate}`,
    ...Array.from(text.matchAll(new RegExp(matchStrings[0], "g")), ({ groups }) => groups.currentValue),
  ]);

test("the rule for Renovate finds the two versions of the example, and nothing else", () => {
  const example = readFileSync("config/example.yaml", "utf8");
  const { kubernetes, version } = parse(example).talos;
  expect(found(example)).toEqual([
    ["github-releases siderolabs/talos", version],
    ["github-releases kubernetes/kubernetes", kubernetes],
  ]);
  for (const { managerFilePatterns } of customManagers)
    expect("site/lightsout.yaml").toMatch(new RegExp(managerFilePatterns[0].slice(1, -1)));
});

test("it finds them in quotes and in one line", () => {
  const versions = found(`talos: {version: "v1.14.0-rc.1", kubernetes: '1.36.3'}`).map(([, value]) => value);
  expect(versions).toEqual(["v1.14.0-rc.1", "1.36.3"]);
});
