// npm runs this after `npm ci` in a checkout, and in the clone that it makes to install from a git URL. Only that clone needs dist/, and npm
// runs no `prepack` there. Plain JavaScript for Node 20 without packages, because it can run before any are installed.
import { spawnSync } from "node:child_process";
import { provideNode } from "./node.js";

// npm sets this variable only while it prepares such a clone. Its last line is the URL.
const { _PACOTE_NO_PREPARE_: cloned, ...env } = process.env;

/** Returns what has gone wrong, or nothing. */
function prepare() {
  if (!cloned) return provideNode();
  // npm passes --global on to its work in the clone. It would then install a link to the clone, which it deletes afterwards.
  if (env.npm_config_global === "true" || env.npm_config_location === "global") {
    const url = cloned.split("\n").at(-1);
    return `npm cannot install Lightsout globally from a git URL. Run: npm install --global "./$(npm pack --silent '${url}')"`;
  }
  const { status } = spawnSync("npm run --silent build", { env, shell: true, stdio: ["ignore", 2, 2] });
  return status === 0 ? undefined : "Lightsout could not be built; see the output above";
}

const trouble = prepare();
if (trouble) process.stderr.write(`${trouble}\n`);
process.exitCode = trouble ? 1 : 0;
