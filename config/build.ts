import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { readPage } from "#adapters/dashboard/assets.ts";
import { bundle } from "./bundle.ts";
import { licencesOf } from "./bundled-licences.ts";

// Runs before `npm pack`, and when npm installs from a git URL. Writes to dist/ what the package runs, because Node refuses TypeScript files below node_modules.
rmSync("dist", { recursive: true, force: true });
const { digest, libraries } = await bundle();
writeFileSync("dist/THIRD-PARTY-LICENSES.txt", licencesOf(libraries));
for (const read of ["config/lightsout.schema.json", "deploy/kubernetes"]) cpSync(read, `dist/${read}`, { recursive: true });
for (const [name, bytes] of await readPage()) {
  const file = `dist/adapters/dashboard/page/${name}`;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, bytes);
}

// Only what the package exports needs types. The others would take megabytes, and most of the time of the build.
execFileSync("tsc", ["--project", "tsconfig.types.json", "--singleThreaded"], { stdio: "inherit" });

// The tables of Talos's keys are read as files, when they are first needed.
cpSync("adapters/machineconfig/gen", "dist/adapters/machineconfig/gen", { recursive: true });

// The type declarations and `import.meta.resolve` still name `#functions/mod.ts`. The nearest package.json maps that to the JavaScript.
const { imports, type, version } = JSON.parse(readFileSync("package.json", "utf8")) as Readonly<Record<string, unknown>>;
const compiled = (_: string, value: unknown) => (typeof value === "string" ? value.replace(/\.ts$/, ".js") : value);
writeFileSync("dist/package.json", JSON.stringify({ type, version, digest, imports }, compiled, 2));
