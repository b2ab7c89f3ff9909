import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const root = join(import.meta.dirname, "../..");

/** The imports that the linter rejects in each folder of functions/. */
function rejected(folders, imports) {
  const tree = mkdtempSync(join(tmpdir(), "lightsout-imports-"));
  onTestFinished(() => rmSync(tree, { recursive: true }));
  copyFileSync(join(root, "biome.json"), join(tree, "biome.json"));
  for (const folder of folders) {
    const file = join(tree, "functions", folder, "file.ts");
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, imports.map((path) => `export * from "${path}";\n`).join(""));
  }
  const flags = ["lint", "--vcs-enabled=false", "--reporter=github", "--max-diagnostics=none"];
  const { stdout } = spawnSync(join(root, "node_modules/.bin/biome"), flags, { cwd: tree, encoding: "utf8" });
  const found = [...stdout.matchAll(/noRestrictedImports,file=\S*functions\/(\w+)\/file\.ts,line=(\d+)/g)];
  const importsOf = (folder) => new Set(found.flatMap(([, where, line]) => (where === folder ? imports[line - 1] : [])));
  return Object.fromEntries(folders.map((folder) => [folder, importsOf(folder)]));
}

test("a shared folder imports only the records and rules of a feature, including a new feature", () => {
  const allowed = ["../define.ts", "../rules/acts.ts", "../fleet/fleet.ts", "../future/records.ts", "../future/rules/limit.ts"];
  const ofFeature = ["../future/controller.ts", "../future/steps/act.ts", "#functions/future/controller.ts"];
  // An override replaces the rule's options, so it must repeat these restrictions.
  const general = ["../guards/quiet.ts", "#adapters/power/drivers.ts"];
  const shared = ["compat", "fleet", "fragments", "guards", "probes", "titles"];
  const step = "../fragments/power.ts";

  expect(rejected([...shared, "feature"], [...allowed, ...ofFeature, ...general, step])).toEqual({
    ...Object.fromEntries(shared.map((folder) => [folder, new Set([...ofFeature, ...general, step])])),
    fragments: new Set([...ofFeature, ...general]),
    feature: new Set(["../future/steps/act.ts", ...general, step]),
  });
});
