import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { missing, namedPeer } from "#test/peers/peer.ts";

export const root = fileURLToPath(new URL("../../", import.meta.url));
export const read = (path: string) => readFileSync(join(root, path), "utf8");

/** The oldest Node that the package promises to run on. */
const oldest = /[\d.]+/.exec(JSON.parse(read("package.json")).engines.node)?.[0];
export const node = namedPeer("NODE_OLDEST") ?? missing(`Node ${oldest}`, "conda-forge has it: name it in NODE_OLDEST") ?? process.execPath;

/** Runs a program with that Node first on the path. Fails with what the program said. */
export async function runIn(cwd: string, file: string, args: readonly string[], more = {}) {
  const env = { ...process.env, PATH: `${dirname(node)}${delimiter}${process.env.PATH}`, NO_COLOR: "1", ...more };
  return promisify(execFile)(file, args, { cwd, env }).catch((error) => {
    throw new Error(`${file} ${args.join(" ")}\n${error.stdout}\n${error.stderr}`);
  });
}
