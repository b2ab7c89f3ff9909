import { execFile } from "node:child_process";
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { advice, brokenPromises } from "./check.ts";
import { exceptions } from "./exceptions.ts";
import { readOwnFunction } from "./own-function.ts";
import { compareVersions, root, storedVersions } from "./stored.ts";
import { type PartName, parts } from "./surface.ts";

const read = (file: string) => readFileSync(join(root, file), "utf8");

test.each(Object.keys(parts) as PartName[])("the %s of every release are still there", async (part) => {
  expect(brokenPromises(storedVersions(), part, await parts[part](root)), advice).toEqual([]);
});

/** Releases whose manuals teach the same files share one run. */
const versionsByFiles = Map.groupBy(storedVersions(), (version) => JSON.stringify(readOwnFunction(version)));

test.for([...versionsByFiles.values()])("the function in the manual of %s passes its own tests", async ([version]) => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-own-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const files = readOwnFunction(version);
  for (const [name, text] of Object.entries({ ...files, "package.json": '{ "type": "module" }' })) writeFileSync(join(folder, name), text);
  // Loading the folder makes `lightsout` mean this checkout.
  const code = `await (await import("${import.meta.resolve("#config/wire/functions.ts")}")).loadFunctions(".");
    await import("./${Object.keys(files).find((name) => name.endsWith(".test.ts"))}");`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--test-reporter=tap", "--input-type=module", "--eval", code], {
    cwd: folder,
  });
  expect(stdout).toMatch(/# pass [1-9]\d*\n# fail 0\n/);
});

test("the page on upgrading has a step for every exception", () => {
  const page = read("docs/how-to/upgrade-lightsout.md");
  expect(Object.values(exceptions).flatMap((all) => all.filter(({ step }) => !page.includes(step)))).toEqual([]);
});

test("the version is the same everywhere, and not below that of a release", () => {
  const { version } = JSON.parse(read("package.json"));
  expect(JSON.parse(read("package-lock.json"))).toMatchObject({ version, packages: { "": { version } } });
  const packed = [
    "README.md",
    "docs/getting-started/install.md",
    "docs/how-to/upgrade-lightsout.md",
    "docs/how-to/write-a-function.md",
  ].flatMap((page) => read(page).match(/(?<=lightsout-)[\d.]+(?=\.tgz)/g) ?? []);
  expect(packed.filter((named) => named !== version)).toEqual([]);
  expect(storedVersions().filter((stored) => compareVersions(stored, version) > 0)).toEqual([]);
});

test("the entry points list their names, so that a new internal stays internal", () => {
  for (const file of ["functions/mod.ts", "functions/testing/mod.ts"]) expect(read(file)).not.toMatch(/^export (type )?\*/m);
});

test("every name that the manual on functions teaches has an example", () => {
  const page = read("docs/how-to/write-a-function.md");
  const imported = [...page.matchAll(/^import \{(.*)\} from "lightsout[/\w]*";/gm)].flatMap(
    ([, names = ""]) => names.match(/\w+(?=,| $)/g) ?? [],
  );
  const steps = read("docs/reference/function-api.md").match(/(?<=^\| `step\.)\w+(?=\()/gm) ?? [];
  const files = ["events", "functions"].flatMap((folder) => globSync(`${folder}/**/*.ts`, { cwd: root }));
  const declared = /@example\n(?: *\*(?: .*)?\n)+? *\*\/\n(?: *\/\/.*\n)? *(?:export (?:async )?(?:\w+|\{) )?(\w+)/g;
  const shown = files.flatMap((file) => [...read(file).matchAll(declared)].map(([, name]) => name));
  expect(imported.length * steps.length).toBeGreaterThan(0);
  expect([...imported, ...steps].filter((name) => !shown.includes(name))).toEqual([]);
});
