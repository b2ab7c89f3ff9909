// Provides a Node that is new enough for Lightsout as `node_modules/.bin/node`, whichever Node npm itself runs on. npm scripts look there
// first, and the systemd unit starts it. Used after `npm ci`. Plain JavaScript for Node 20 without packages, because it can run before any
// are installed.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
export const link = join(root, "node_modules", ".bin", "node");
const least = /[\d.]+/.exec(JSON.parse(readFileSync(join(root, "package.json"), "utf8")).engines.node)?.[0] ?? "";
export const needed = `Lightsout needs Node ${least} or newer, and ${process.execPath} is ${process.versions.node}`;

/** @param {string} version */
export function isNewEnough(version) {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [leastMajor = 0, leastMinor = 0] = least.split(".").map(Number);
  return major > leastMajor || (major === leastMajor && minor >= leastMinor);
}

/**
 * Installs Node from conda-forge in `node_modules`. Returns its path relative to the link, so that the whole folder can be moved. Returns
 * nothing if no program that can install it from conda-forge is available.
 */
function fromCondaForge() {
  const place = join(root, "node_modules", ".node");
  const wanted = ["--override-channels", "--channel", "conda-forge", "nodejs=24"];
  for (const program of ["micromamba", "mamba", "conda"]) {
    const { status } = spawnSync(program, ["create", "--yes", "--quiet", "--prefix", place, ...wanted], { stdio: ["ignore", 2, 2] });
    if (status === 0) return join("..", ".node", "bin", "node");
  }
  return undefined;
}

/** Makes sure that a new enough Node is linked. Returns a message that says what is missing if there is none. */
export function provideNode() {
  const before = spawnSync(link, ["--version"], { encoding: "utf8" }).stdout?.trim().slice(1);
  if (before && isNewEnough(before)) return undefined;
  const found = isNewEnough(process.versions.node) ? process.execPath : fromCondaForge();
  if (!found) {
    return `${needed}. Install it from https://nodejs.org; or install micromamba or conda: npm then uses it to install a newer Node only for Lightsout. Then run: npm ci`;
  }
  mkdirSync(dirname(link), { recursive: true });
  rmSync(link, { force: true });
  symlinkSync(found, link);
  return undefined;
}
