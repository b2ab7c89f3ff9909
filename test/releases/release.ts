import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { advice, brokenPromises } from "./check.ts";
import { writeInventories } from "./inventories.ts";
import { writeOwnFunction } from "./own-function.ts";
import type { Part } from "./shape.ts";
import { compareVersions, root, storedVersions, writePart } from "./stored.ts";
import { type PartName, parts } from "./surface.ts";

// `npm run release`: stores what the version in package.json offers, and a store that it wrote. Running it again replaces both.

function refuse(...lines: readonly string[]): never {
  console.error(lines.join("\n"));
  process.exit(1);
}

const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string };
const earlier = storedVersions().filter((stored) => stored !== version);
const later = earlier.find((stored) => compareVersions(stored, version) > 0);
if (later) refuse(`package.json has the version ${version}, but ${later} is released. Raise it: npm version --no-git-tag-version minor`);

const described: (readonly [PartName, Part])[] = [];
for (const [name, describe] of Object.entries(parts)) described.push([name as PartName, await describe(root)]);
const broken = described.flatMap(([name, part]) => brokenPromises(earlier, name, part));
if (broken.length > 0) refuse(...broken, `Nothing was stored. ${advice}`);

const script = ["--disable-warning=ExperimentalWarning", join(import.meta.dirname, "write-store.ts")];
if (spawnSync(process.execPath, script, { stdio: "inherit" }).status !== 0) refuse(`The surface of ${version} was not stored.`);
for (const [name, part] of described) writePart(version, name, part);
writeOwnFunction(version, root);
writeInventories(version, earlier.at(-1) ?? version);
console.log(`Wrote the surface of ${version}. Commit test/releases/${version}/`);
